# Row 10 of the swap matrix: each API server on what the other wrote.
GO ?= go
CACHE ?= $(CURDIR)/../../../.cache
TWINS ?= $(CACHE)/twins
SKIFF ?= $(CURDIR)/../../../bin/skiff
RESULTS ?= $(CURDIR)/../results/kinds.jsonl
export CGO_ENABLED := 0
export GOFLAGS := -buildvcs=false -trimpath

.PHONY: test
test: build
	@mkdir -p $(dir $(RESULTS))
	@$(CACHE)/kinds -etcd $(TWINS)/etcd -upstream $(TWINS)/kube-apiserver -skiff $(SKIFF) -deviations deviations.txt -out $(RESULTS)

.PHONY: build
build:
	@mkdir -p $(CACHE)
	@$(GO) build -tags selinux,notest,grpcnotrace -o $(CACHE)/kinds .
