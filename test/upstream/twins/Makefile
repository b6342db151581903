# Builds upstream's components, which skiff takes turns with, into CACHE/twins. A stamp carries
# the sum of go.mod and go.sum, so that what is built stays until versions change.
SHELL := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
.DEFAULT_GOAL := twins
GO ?= go
CACHE ?= $(CURDIR)/../../../.cache
OUT := $(CACHE)/twins
VERSION := v1.37.2
ETCD_VERSION := v3.7.3
# The tags of upstream's other builds: one set of compiled packages for all.
TAGS := selinux,notest,grpcnotrace
LDFLAGS := -s -w -X k8s.io/component-base/version.gitVersion=$(VERSION) -X k8s.io/component-base/version.gitMajor=1 -X k8s.io/component-base/version.gitMinor=37
export CGO_ENABLED := 0
export GOFLAGS := -buildvcs=false -trimpath

sum = $(shell cat $(1)/go.mod $(1)/go.sum Makefile | sha256sum | cut -c1-16)
KUBERNETES := kube-apiserver kube-scheduler kube-controller-manager kubelet kube-proxy
ETCD := etcd etcdctl
CONTAINERD := containerd containerd-shim-runc-v2
ALL := $(KUBERNETES) $(ETCD) $(CONTAINERD)

.PHONY: twins
twins: $(addprefix $(OUT)/,$(ALL)) ## all of them; minutes each when cold
	@echo "twins: $(words $(ALL)) in $(OUT)"

# build(PACKAGE, VERSION, FOLDER OF THE MODULE, FLAGS)
define build
@n=$$(echo '$(ALL)' | tr ' ' '\n' | grep -nx '$(notdir $@)' | cut -d: -f1); \
	echo "building $(notdir $@) $2 ($$n of $(words $(ALL)); minutes when cold)"; start=$$SECONDS; \
	cd $3 && $(GO) build $4 -o $@ $1 && touch $@ && echo "  took $$((SECONDS - start)) s"
endef

.SECONDARY:
$(OUT)/.stamp-%:
	@mkdir -p $(OUT)
	@touch $@

$(addprefix $(OUT)/,$(KUBERNETES)): $(OUT)/.stamp-kubernetes-$(call sum,.)
	$(call build,k8s.io/kubernetes/cmd/$(notdir $@),$(VERSION),.,-tags $(TAGS) -ldflags '$(LDFLAGS)')
$(OUT)/etcd: $(OUT)/.stamp-etcd-$(call sum,../images)
	$(call build,go.etcd.io/etcd/server/v3,$(ETCD_VERSION),../images,-tags grpcnotrace -ldflags '-s -w')
$(OUT)/etcdctl: $(OUT)/.stamp-etcd-$(call sum,../images)
	$(call build,go.etcd.io/etcd/etcdctl/v3,$(ETCD_VERSION),../images,-tags grpcnotrace -ldflags '-s -w')
$(addprefix $(OUT)/,$(CONTAINERD)): $(OUT)/.stamp-containerd-$(call sum,../containerd)
	$(call build,github.com/containerd/containerd/v2/cmd/$(notdir $@),v2.4.2,../containerd,-tags 'no_btrfs no_devmapper no_zfs' -ldflags '-s -w')
