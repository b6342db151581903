# Builds upstream's commands and the images of its tests into CACHE. What comes from
# upstream's modules follows from go.mod and go.sum alone: a stamp carries their sum, so
# that neither a fresh clone nor a touched file builds anything again.
SHELL := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
GO ?= go
CACHE ?= $(CURDIR)/../../.cache
VERSION := v1.37.2
TAGS := selinux,notest,grpcnotrace
LDFLAGS := -s -w -X k8s.io/component-base/version.gitVersion=$(VERSION) -X k8s.io/component-base/version.gitMajor=1 -X k8s.io/component-base/version.gitMinor=37
export CGO_ENABLED := 0
export GOFLAGS := -buildvcs=false -trimpath

STAMP := $(CACHE)/stamps/upstream-$(shell cat go.mod go.sum Makefile | sha256sum | cut -c1-16)
ETCD_STAMP := $(CACHE)/stamps/etcd-$(shell cat images/go.mod images/go.sum Makefile | sha256sum | cut -c1-16)
PROGRAMS := $(addprefix $(CACHE)/,agnhost nnp sample-apiserver resource-consumer consume-cpu etcd etcdctl)

.PHONY: tools
tools: $(CACHE)/e2e.test $(CACHE)/ginkgo images own ## all that a run of the suite needs

$(STAMP) $(ETCD_STAMP):
	@mkdir -p $(CACHE)/stamps
	@touch $@

$(CACHE)/e2e.test: $(STAMP)
	@echo "building upstream's e2e.test $(VERSION) (minutes when cold)"
	@$(GO) test -c -vet=off -tags $(TAGS) -ldflags '$(LDFLAGS)' -o $@ k8s.io/kubernetes/test/e2e
	@touch $@
$(CACHE)/ginkgo: $(STAMP)
	@echo "building ginkgo"
	@$(GO) build -o $@ github.com/onsi/ginkgo/v2/ginkgo
	@touch $@

define program
@echo "building $(notdir $@)"
@$(GO) build -tags $(TAGS) -ldflags '$(LDFLAGS)' -o $@ $1
@touch $@
endef
$(CACHE)/agnhost: $(STAMP)
	$(call program,k8s.io/kubernetes/test/images/agnhost)
$(CACHE)/nnp: $(STAMP)
	$(call program,k8s.io/kubernetes/test/images/nonewprivs)
$(CACHE)/resource-consumer: $(STAMP)
	$(call program,k8s.io/kubernetes/test/images/resource-consumer)
$(CACHE)/consume-cpu: $(STAMP)
	$(call program,k8s.io/kubernetes/test/images/resource-consumer/consume-cpu)
$(CACHE)/sample-apiserver: $(STAMP)
	$(call program,k8s.io/sample-apiserver)
$(CACHE)/etcd: $(ETCD_STAMP)
	@echo "building etcd"
	@cd images && $(GO) build -tags grpcnotrace -ldflags '-s -w' -o $@ go.etcd.io/etcd/server/v3
	@touch $@
$(CACHE)/etcdctl: $(ETCD_STAMP)
	@echo "building etcdctl"
	@cd images && $(GO) build -tags grpcnotrace -ldflags '-s -w' -o $@ go.etcd.io/etcd/etcdctl/v3
	@touch $@

# Small programs of this tree: Go decides what is out of date.
.PHONY: own
own:
	@$(GO) build -ldflags '-s -w' -o $(CACHE)/pause ./pause
	@$(GO) build -o $(CACHE)/conformance ./conformance
	@$(GO) build -o $(CACHE)/registry ./registry

.PHONY: images
images: $(PROGRAMS) own ## the OCI layout CACHE/images
	@cd images && $(GO) build -o $(CACHE)/assemble .
	@$(CACHE)/assemble -out $(CACHE)/images -cache $(CACHE)/debian -programs $(CACHE)

.PHONY: scheduler
scheduler: ## the same random clusters to upstream's scheduler and to ours; SKIFF_ROUNDS, SKIFF_SEED
	@$(MAKE) -C twins CACHE=$(CACHE) kube-scheduler
	@cd ../.. && SKIFF_UPSTREAM_SCHEDULER=$(CACHE)/twins/kube-scheduler $(GO) test -count=1 -v -run '^TestUpstreamAgrees$$' ./scheduler

.PHONY: autoscaler
autoscaler: ## the same random autoscalers and metrics to upstream's controller and to ours; SKIFF_ROUNDS, SKIFF_SEED
	@cd autoscaler && $(GO) test -c -vet=off -tags $(TAGS) -o $(CACHE)/twins/autoscaler.test .
	@cd ../.. && SKIFF_UPSTREAM_AUTOSCALER=$(CACHE)/twins/autoscaler.test $(GO) test -count=1 -v -run '^TestUpstreamAgrees$$' ./controllers/podautoscaler

.PHONY: check
check: ## tests of the runner and of the registry
	@$(GO) test ./conformance ./registry ./swap
	@cd images && $(GO) test .
	@cd critest && $(GO) test .
