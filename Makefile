# Targets a user calls: up, down, test, build. The rest is for developers: see CONTRIBUTING.md.
SHELL := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
.DEFAULT_GOAL := build

GO      ?= go
TAGS    := grpcnotrace
COMMIT  := $(shell git rev-parse --short=12 HEAD 2>/dev/null || echo unknown)
MODULE  := github.com/skiff-k8s/skiff
KUBERNETES := v1.37.2
# Cached builds that are not part of the tree: upstream's suite and the images of its tests.
CACHE   ?= $(CURDIR)/.cache
# The last release: its Go API, commands, flags and stored data keep working.
RELEASE := 49e8af0
RELEASE_DIR = $(CACHE)/release-$(RELEASE)

# Everything but the small C program and the libcontainer launcher is pure Go.
export CGO_ENABLED := 0
export GOFLAGS := -buildvcs=false -trimpath

# Under sudo, only make up adds its cluster to the user's kubeconfig.
ifeq ($(filter up,$(MAKECMDGOALS)),)
unexport SUDO_UID
endif

SKIFF_LDFLAGS   := -s -w -X $(MODULE)/version.Commit=$(COMMIT)
KUBECTL_LDFLAGS := -s -w -X k8s.io/component-base/version.gitVersion=$(KUBERNETES) \
	-X k8s.io/component-base/version.gitMajor=1 -X k8s.io/component-base/version.gitMinor=37 \
	-X k8s.io/component-base/version.gitTreeState=clean

include containers/build.mk

.PHONY: build
build: bin/skiff bin/kubectl ## build bin/skiff and bin/kubectl

# Go decides itself what is out of date.
.PHONY: bin/skiff bin/kubectl
bin/skiff: embedded
	@echo "building bin/skiff"
	@$(GO) build -tags $(TAGS) -ldflags '$(SKIFF_LDFLAGS)' -o $@ ./cmd/skiff
bin/kubectl:
	@echo "building bin/kubectl"
	@$(GO) build -ldflags '$(KUBECTL_LDFLAGS)' -o $@ ./cmd/kubectl

.PHONY: host
host: ## install the packages needed to build and test (Debian, root)
	@.ci/host

.PHONY: build-host
build-host:
	@.ci/host build

.PHONY: up
up: build-host build ## build and start a one-node cluster on this host
	@bin/skiff up --detach

.PHONY: down
down: ## stop the cluster and keep its data (skiff down --purge deletes it)
	@bin/skiff down

.PHONY: vet
vet:
	@echo "go vet"
	@$(GO) vet -tags $(TAGS) ./...

.PHONY: lint
lint: format vet staticcheck ## run gofmt, go vet and staticcheck

.PHONY: staticcheck
staticcheck: ## run staticcheck on the files that .ci/staticcheck-exempt does not list (DIR=path)
	@$(GO) build -C tools/lint -o $(CACHE)/staticcheck honnef.co/go/tools/cmd/staticcheck
	@.ci/staticcheck $(CACHE)/staticcheck $(TAGS) $(LAUNCHER_TAGS) $(DIR)

.PHONY: docs
docs: ## regenerate the command, settings and component references
	@SKIFF_WRITE_DOCS=1 $(GO) test -count=1 -vet=off -tags $(TAGS) -run 'Reference$$|^TestComponentsDoc$$' ./cmd/internal/cli ./cmd/internal/components ./cluster/internal/settings

.PHONY: format
format:
	@test -z "$$(gofmt -l $$(git ls-files '*.go'))" || { echo "run gofmt -w on:"; gofmt -l $$(git ls-files '*.go'); exit 1; }

# Version 2, for tests of the kubelet on it; 1.6 is Debian's.
.PHONY: containerd
containerd: ## build containerd 2 into .cache/twins
	@$(MAKE) --no-print-directory -C test/upstream/twins CACHE=$(CACHE) $(CACHE)/twins/containerd $(CACHE)/twins/containerd-shim-runc-v2

HAVE_RELEASE = git cat-file -e '$(RELEASE)^{commit}' 2>/dev/null
NO_RELEASE   = commit $(RELEASE) is not in this clone; fetch it with git fetch --unshallow
$(RELEASE_DIR)/bin/skiff:
	@$(HAVE_RELEASE) || { echo "cannot build the last release: $(NO_RELEASE)" >&2; exit 1; }
	@echo "building release $(RELEASE)"
	@mkdir -p $(RELEASE_DIR) && git archive $(RELEASE) | tar -x -C $(RELEASE_DIR)
	@$(MAKE) -s -C $(RELEASE_DIR) GOFLAGS='$(GOFLAGS)' COMMIT=$(RELEASE) bin/skiff

.PHONY: test-tools
test-tools: containerd
	@$(GO) build -o $(CACHE)/tally ./test/tally
	@$(MAKE) -s -C test/upstream CACHE=$(CACHE) $(CACHE)/etcdctl
	@$(GO) build -C test/upstream/images -tags $(TAGS) -ldflags '-s -w' -o $(CACHE)/etcdutl go.etcd.io/etcd/etcdutl/v3
	@if $(HAVE_RELEASE); then $(MAKE) -s $(RELEASE_DIR)/bin/skiff; else echo "the upgrade test will be skipped: $(NO_RELEASE)" >&2; fi

# Each step keeps its results in LOGS, from which make test prints the totals.
LOGS     = $(CACHE)/results/test
KEEP     = { mkdir -p $(LOGS); tee $(LOGS)/$@.log; }
TALLY    = $(KEEP) | $(CACHE)/tally
GO_TEST  = $(GO) test -json -count=1 -vet=off -timeout 30m -tags $(TAGS)
PROGRAMS = SKIFF_BIN=$(CURDIR)/bin/skiff KUBECTL_BIN=$(CURDIR)/bin/kubectl ETCDCTL_BIN=$(CACHE)/etcdctl ETCDUTL_BIN=$(CACHE)/etcdutl \
	SKIFF_RELEASE_BIN=$(shell ls $(RELEASE_DIR)/bin/skiff 2>/dev/null)

# Most tests wait rather than compute, so more packages than cores run at a time, the longest first.
JOBS     ?= $(shell echo $$(($$(nproc) + 3)))
PACKAGES ?= ./kubelet ./proxy ./network/policy ./containers $(shell $(GO) list ./... | grep -v /test/e2e)
.PHONY: unit
unit: build test-tools ## run the package tests, including those that need root (PACKAGES=list, RUN=regex)
	@$(PROGRAMS) $(GO_TEST) -p $(JOBS) -run '$(value RUN)' $(PACKAGES) | $(TALLY)

.PHONY: e2e
e2e: build test-tools ## run the end-to-end tests on real clusters (root; RUN=regex)
	@$(PROGRAMS) $(GO_TEST) -exec $(CURDIR)/.ci/isolate -run '$(value RUN)' ./test/e2e | $(TALLY)

RACE_PACKAGES ?= ./internal/... ./component/... ./store/mem ./apiserver/cacher ./apiserver/flowcontrol ./apiserver/watch \
	./controllers/controller ./controllers/expectations ./controllers/garbagecollector ./scheduler ./scheduler/queue ./kubelet/pods ./kubelet/probes
# -race compiles every dependency again; omitting debug information and inlining there shortens that.
RACE_FLAGS := -race -gcflags='k8s.io/...=-l -dwarf=false'
.PHONY: race race-build
race: test-tools ## test the concurrent core with the race detector (RACE_PACKAGES=list)
	@CGO_ENABLED=1 $(GO_TEST) $(RACE_FLAGS) -p $(JOBS) $(RACE_PACKAGES) | $(TALLY)
race-build:
	@CGO_ENABLED=1 $(GO) list -tags $(TAGS) $(RACE_FLAGS) -test -export $(RACE_PACKAGES) >/dev/null

.PHONY: runner-tests
runner-tests: test-tools
	@{ cd test/upstream; $(GO_TEST) ./conformance ./critest ./outcome ./registry ./swap; cd images; $(GO_TEST) .; } | $(TALLY)

DURATION ?= 30m
SEED     ?= $(shell date +%s)
.PHONY: property
property: ## feed generated objects to all components (root; DURATION=30m, SEED=n; DURATION=0 runs one seed)
	@SKIFF_PROPERTY_DURATION=$(DURATION) SKIFF_PROPERTY_SEED=$(SEED) \
		$(GO) test -v -count=1 -vet=off -timeout 0 -p 2 -parallel 4 -tags $(TAGS) -run '^TestProperty' ./test/property ./kubelet

FUZZTIME ?= 2m
FUZZ     ?= .
.PHONY: fuzz
fuzz: embedded ## run every fuzz target (FUZZTIME=2m, FUZZ=regex)
	@GO=$(GO) .ci/fuzz '$(value FUZZ)' $(FUZZTIME) -vet=off -tags $(TAGS)

.PHONY: compat-record
compat-record: $(RELEASE_DIR)/bin/skiff ## record the Go API, commands and flags of RELEASE in test/compat/testdata
	@cp test/compat/testdata/record_commands.go.txt $(RELEASE_DIR)/cmd/skiff/record_test.go
	@RECORD=$(CURDIR)/test/compat/testdata/commands.txt $(GO) test -C $(RELEASE_DIR) -count=1 -vet=off -tags $(TAGS) -run TestRecordCommands ./cmd/skiff
	@$(GO) test -count=1 -vet=off ./test/compat -run TestGoAPI -record $(RELEASE_DIR)

# Under cgroup v2, in a virtual machine: what touches control groups, and whole clusters.
GUEST_PACKAGES := host/cgroup host/mount containers containers/cgroup containers/monitor kubelet proxy test/e2e
.PHONY: guest
guest: build ## run the runtime and cluster tests in a cgroup v2 virtual machine (needs qemu-system-x86)
	@rm -rf $(CACHE)/guest/tests && mkdir -p $(CACHE)/guest/tests
	@$(GO) build -o $(CACHE)/guest/run ./test/guest
	@$(GO) build -o $(CACHE)/guest/init ./test/guest/init
	@for p in $(GUEST_PACKAGES); do $(GO) test -c -vet=off -tags $(TAGS) -o $(CACHE)/guest/tests/$${p//\//_}.test ./$$p; done
	@$(CACHE)/guest/run -cache $(CACHE)/guest -init $(CACHE)/guest/init -tests $(CACHE)/guest/tests

.PHONY: ipvs-guest
ipvs-guest: ## run the proxy tests in a virtual machine whose kernel has IPVS
	@$(MAKE) --no-print-directory guest GUEST_PACKAGES=proxy

# What a run of upstream's suite needs, and where its results are kept.
CONFORMANCE = $(CACHE)/conformance run -skiff bin/skiff -kubectl bin/kubectl -cache $(CACHE)
RESULTS     = -results test/upstream/results/conformance.xml -causes test/upstream/results/causes.txt -page docs/conformance.md
CHANGED     = $(shell git diff --quiet HEAD -- . ':!test' ':!docs' 2>/dev/null || echo ' with changes')
PARALLEL   ?= 4
NODES      ?= 2

.PHONY: conformance-tools
conformance-tools: build
	@$(MAKE) --no-print-directory -C test/upstream CACHE=$(CACHE) tools

.PHONY: conformance
conformance: conformance-tools ## run the Conformance tests and update docs/conformance.md (root; FOCUS=regex, SIG=name, PARALLEL=n, NODES=n)
	@$(CONFORMANCE) -out $(CACHE)/results/conformance -sig '$(SIG)' -focus '$(value FOCUS)' -parallel '$(PARALLEL)' -nodes '$(NODES)' $(RESULTS) -commit '$(COMMIT)$(CHANGED)'

.PHONY: conformance-page
conformance-page: ## regenerate docs/conformance.md from the stored results
	@cd test/upstream && $(GO) run ./conformance page $(subst test/upstream/,,$(subst docs/,../../docs/,$(RESULTS)))

.PHONY: conformance-first-light
conformance-first-light: conformance-tools ## run the upstream tests listed in test/upstream/first-light.txt, ci.txt and regressions.txt (root)
	@$(CONFORMANCE) -out $(CACHE)/results/first-light -parallel '$(PARALLEL)' -list test/upstream/first-light.txt -list test/upstream/ci.txt \
		-labels 'Conformance || sig-cli' -list test/upstream/regressions.txt | $(KEEP)

.PHONY: critest
critest: build ## run critest on the container runtime and update docs/critest.md (root; FOCUS=regex, PARALLEL=n)
	@$(MAKE) --no-print-directory -C test/upstream/critest CACHE=$(CACHE) check tools
	@$(CACHE)/critest run -skiff bin/skiff -cache $(CACHE) -out $(CACHE)/results/critest -focus '$(value FOCUS)' -parallel '$(PARALLEL)' -commit '$(COMMIT)$(CHANGED)' \
		-results test/upstream/results/critest.xml -causes test/upstream/results/critest-causes.txt -page docs/critest.md

.PHONY: test
test: ## run all checks and tests, and print the totals (root)
	@.ci/test $(CACHE)/tally $(LOGS)

.PHONY: twins
twins: ## build the upstream components, etcd and containerd into .cache/twins (an hour the first time)
	@$(MAKE) --no-print-directory -C test/upstream/twins CACHE=$(CACHE)
	@$(MAKE) --no-print-directory -C test/upstream/kine CACHE=$(CACHE) $(CACHE)/kine
	@cp -u $(CACHE)/kine $(CACHE)/twins/kine

.PHONY: swap
swap: conformance-tools twins ## test clusters that mix upstream and skiff components and update docs/interop.md (root; ROW=n,m)
	@cd test/upstream && $(GO) build -o $(CACHE)/swaprows ./swap
	@$(MAKE) --no-print-directory -C test/upstream/kinds CACHE=$(CACHE) build
	@code=0; $(CACHE)/swaprows run -row '$(ROW)' -cache $(CACHE) -skiff bin/skiff -kubectl bin/kubectl \
		-results test/upstream/results -lists test/upstream/swap -commit '$(COMMIT)$(CHANGED)' || code=$$?; \
	$(CACHE)/swaprows page -results test/upstream/results -out docs/interop.md; exit $$code

.PHONY: kubeadm
kubeadm: build ## test kubeadm join against a skiff server, with both kubelets (root)
	@$(MAKE) --no-print-directory -C test/upstream/kubeadm CACHE=$(CACHE) $(CACHE)/twins/kubeadm
	@$(MAKE) --no-print-directory -C test/upstream/twins CACHE=$(CACHE) $(CACHE)/twins/kubelet
	@KUBEADM_BIN=$(CACHE)/twins/kubeadm KUBELET_BIN=$(CACHE)/twins/kubelet SKIFF_BIN=$(CURDIR)/bin/skiff KUBECTL_BIN=$(CURDIR)/bin/kubectl \
		$(GO) test -count=1 -timeout 15m -v -tags $(TAGS) -run TestKubeadmJoin ./test/e2e

.PHONY: kubeadm-guest
kubeadm-guest: build containerd ## test kubeadm join from a Debian virtual machine (root; needs qemu-system-x86, debootstrap)
	@$(MAKE) --no-print-directory -C test/upstream/kubeadm CACHE=$(CACHE) $(CACHE)/twins/kubeadm
	@$(MAKE) --no-print-directory -C test/upstream/twins CACHE=$(CACHE) $(CACHE)/twins/kubelet $(CACHE)/twins/kube-proxy
	@mkdir -p $(CACHE)/guest
	@$(GO) build -tags $(TAGS) -o $(CACHE)/guest/run ./test/guest
	@run="$(CACHE)/guest/run kubeadm -cache $(CACHE)/guest -out $(CACHE)/results/kubeadm-guest -skiff bin/skiff -kubectl bin/kubectl -twins $(CACHE)/twins"; \
	$$run -fetch && unshare -n -m --propagation private bash -c "ip link set lo up; mount --make-rshared /; exec $$run"

# Folder of upstream's binaries, made by make twins; what it lacks is reported as not run.
TWINS ?= $(CACHE)/twins
CASE ?=
ROUNDS ?= 2
.PHONY: record
record: ## record the upstream API server's responses to the scripts in test/api (root; TWINS=dir)
	@test/upstream/record $(TWINS)

.PHONY: bench
bench: build ## benchmark skiff against upstream and update docs/benchmarks.md (root; under 40 minutes; CASE=regex, ROUNDS=n, TWINS=dir)
	@$(GO) build -tags $(TAGS) -o $(CACHE)/bench ./test/bench
	@$(GO) build -tags $(TAGS) -o $(CACHE)/apibench ./test/bench/apibench
	@$(CACHE)/bench run --skiff bin/skiff --apibench $(CACHE)/apibench --twins '$(TWINS)' --case '$(value CASE)' --rounds $(ROUNDS) || { $(CACHE)/bench report; exit 1; }
	@$(CACHE)/bench report

# Hot paths, those of root included. The baseline is kept with the tree: see docs/benchmarks.md.
MICRO ?= .
MICRO_PACKAGES := ./api/core ./apiserver ./apiserver/apply ./apiserver/audit ./apiserver/authz ./apiserver/cacher ./store/etcd ./scheduler ./proxy ./proxy/nftables ./containers
MICRO_BASELINE := test/bench/results/baseline.txt
.PHONY: bench-micro
bench-micro: embedded ## compare the Go benchmarks with the stored baseline (MICRO=regex)
	@mkdir -p $(CACHE)
	@cd tools/benchstat && $(GO) build -o $(CACHE)/benchstat golang.org/x/perf/cmd/benchstat
	@$(GO) test -tags $(TAGS) -run '^$$' -bench '$(MICRO)' -benchmem -benchtime 200ms -count 6 -timeout 30m -p 1 $(MICRO_PACKAGES) > $(CACHE)/micro.txt || { cat $(CACHE)/micro.txt; exit 1; }
	@$(CACHE)/benchstat baseline=$(MICRO_BASELINE) now=$(CACHE)/micro.txt

.PHONY: bench-micro-baseline
bench-micro-baseline: embedded ## store the current Go benchmark results as the baseline
	@mkdir -p $(CACHE)
	@$(GO) test -tags $(TAGS) -run '^$$' -bench . -benchmem -benchtime 200ms -count 6 -timeout 30m -p 1 $(MICRO_PACKAGES) > $(CACHE)/micro.txt || { cat $(CACHE)/micro.txt; exit 1; }
	@grep -E '^(goos|goarch|pkg|cpu|Benchmark)' $(CACHE)/micro.txt > $(MICRO_BASELINE)

.PHONY: clean
clean:
	rm -rf bin .cache

.PHONY: help
help:
	@grep -hE '^[a-z0-9-]+:.*##' $(MAKEFILE_LIST) | sed -E 's/:.*## /\t/' | expand -t 28
