# Builds critest, its images and its runner into CACHE.
GO ?= go
CACHE ?= $(CURDIR)/../../../.cache
export CGO_ENABLED := 0
export GOFLAGS := -buildvcs=false -trimpath

.PHONY: tools
tools: images
	@$(GO) build -o $(CACHE)/critest .
	@cd ../critools && $(GO) test -c -vet=off -ldflags '-s -w' -o $(CACHE)/critest.test sigs.k8s.io/cri-tools/cmd/critest
	@$(CACHE)/critest pin -images $(CACHE)/critest-images -suite $(CACHE)/critest.test
	@cd ../critools && $(GO) build -ldflags '-s -w' -o $(CACHE)/critest-ginkgo github.com/onsi/ginkgo/v2/ginkgo

.PHONY: images
images:
	@$(MAKE) --no-print-directory -C .. CACHE=$(CACHE) own $(CACHE)/nnp
	@cd ../images && $(GO) build -o $(CACHE)/assemble .
	@$(CACHE)/assemble -suite critest -out $(CACHE)/critest-images -cache $(CACHE)/debian -programs $(CACHE)

.PHONY: check
check: ## tests of the runner
	@$(GO) vet . && $(GO) test .
