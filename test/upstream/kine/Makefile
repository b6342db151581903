# Builds kine with its SQLite driver in pure Go, and runs the store's contract on it.
GO ?= go
CACHE ?= $(CURDIR)/../../../.cache
export CGO_ENABLED := 0
export GOFLAGS := -buildvcs=false -trimpath

.PHONY: test
test: $(CACHE)/kine
	@echo "the store's contract on kine with SQLite"
	@cd ../../.. && KINE_BIN=$(CACHE)/kine $(GO) test -count=1 -tags grpcnotrace,kine -run Kine ./store/etcd

$(CACHE)/kine: go.mod
	@mkdir -p $(CACHE)
	@echo "building kine (a minute when cold)"
	@$(GO) build -ldflags '-s -w' -o $@ github.com/k3s-io/kine
