# Builds CNI plugins newer than Debian's, and one of other people's, and has pods connected by them (root).
GO ?= go
CACHE ?= $(CURDIR)/../../../.cache
export CGO_ENABLED := 0
export GOFLAGS := -buildvcs=false -trimpath

PLUGINS := $(addprefix $(CACHE)/cni/,bridge ptp loopback host-local portmap whereabouts)
WHEREABOUTS = $(shell $(GO) list -m -f '{{.Dir}}' github.com/k8snetworkplumbingwg/whereabouts)

.PHONY: test
test: $(PLUGINS) ## CNI 1.1 with the reference plugins; an IPAM that keeps its addresses in custom resources
	@cd ../../.. && SKIFF_CNI_PLUGINS=$(CACHE)/cni $(GO) test -count=1 -tags grpcnotrace -run 'Plugins' ./network/cni
	@cd ../../.. && SKIFF_CNI_PLUGINS=$(CACHE)/cni SKIFF_CRDS=$(WHEREABOUTS)/doc/crds \
		SKIFF_BIN=$${SKIFF_BIN:-$(CURDIR)/../../../bin/skiff} KUBECTL_BIN=$${KUBECTL_BIN:-$(CURDIR)/../../../bin/kubectl} \
		$(GO) test -count=1 -tags grpcnotrace -run '^TestWhereabouts$$' ./test/e2e

.PHONY: plugins
plugins: $(PLUGINS)

$(CACHE)/cni/%: go.mod
	@mkdir -p $(CACHE)/cni
	@echo "building CNI plugin $* (whereabouts: minutes when cold)"
	@$(GO) build -ldflags '-s -w' -o $@ $(call source,$*)
	@touch $@

main := bridge ptp loopback
source = $(if $(filter whereabouts,$1),github.com/k8snetworkplumbingwg/whereabouts/cmd,github.com/containernetworking/plugins/plugins/$(if $(filter $(main),$1),main,$(if $(filter portmap,$1),meta,ipam))/$1)
