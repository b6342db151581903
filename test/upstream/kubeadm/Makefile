# Builds upstream's kubeadm, with what the twins are built with.
GO ?= go
CACHE ?= $(CURDIR)/../../../.cache
VERSION := v1.37.2
TAGS := selinux,notest,grpcnotrace
LDFLAGS := -s -w -X k8s.io/component-base/version.gitVersion=$(VERSION) -X k8s.io/component-base/version.gitMajor=1 -X k8s.io/component-base/version.gitMinor=37
export CGO_ENABLED := 0
export GOFLAGS := -buildvcs=false -trimpath

$(CACHE)/twins/kubeadm: go.mod
	@mkdir -p $(CACHE)/twins
	@echo "building kubeadm $(VERSION) (minutes when cold)"
	@$(GO) build -tags $(TAGS) -ldflags '$(LDFLAGS)' -o $@ k8s.io/kubernetes/cmd/kubeadm
