# Castellan: every task a person or CI runs. `make help` lists them.
SHELL := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help

ROOT  := $(CURDIR)
CACHE ?= $(or $(XDG_CACHE_HOME),$(HOME)/.cache)
export CASTELLAN_LAB_CACHE ?= $(CACHE)/castellan-lab

# Go caches a package separately for each set of flags, tags and cgo setting, so
# all targets use the same ones. Only binaries that must be static disable cgo.
# -trimpath also lets several checkouts share the cache. The linker drops all debug
# information here, and not generating it saves a tenth of the compiler's time.
BUILD_FLAGS := -trimpath -gcflags=all=-dwarf=false
export GOFLAGS := $(filter-out $(BUILD_FLAGS),$(shell go env GOFLAGS)) $(BUILD_FLAGS)

# Tools are cached by the files that pin their versions.
TOOLS_KEY := $(shell sha256sum tools/go.mod tools/go.sum | sha256sum | cut -c1-16)
TOOLS     := $(CACHE)/castellan-tools/$(TOOLS_KEY)
LAB       := $(ROOT)/bin/castellan-lab

# envtest uses KUBEBUILDER_ASSETS if it is set, otherwise the lab's Kubernetes.
ASSETS = $(or $(KUBEBUILDER_ASSETS),$$($(LAB) assets))

# make help prints these first. Any other target with a "##" comment is printed under the "## ---" heading above it.
EVERYDAY := up down test test-all lint verify generate docs

help:
	@awk -v everyday='$(EVERYDAY)' -f hack/help.awk $(MAKEFILE_LIST)

## --- The lab: a real cluster on this machine (needs root)

# Other images than the lab's own: a reference to a registry, or oci-archive:FILE. See docs/development/lab.md.
ifdef CEPH_IMAGE
export CASTELLAN_LAB_CEPH_IMAGE := $(CEPH_IMAGE)
endif
ifdef CSI_IMAGE
export CASTELLAN_LAB_CSI_IMAGE := $(CSI_IMAGE)
endif
ifdef CSI_ADDONS_IMAGE
export CASTELLAN_LAB_CSI_ADDONS_IMAGE := $(CSI_ADDONS_IMAGE)
export CASTELLAN_LAB_CSI_ADDONS_CONTROLLER_IMAGE := $(or $(CSI_ADDONS_CONTROLLER_IMAGE),$(subst k8s-sidecar,k8s-controller,$(CSI_ADDONS_IMAGE)))
export CASTELLAN_LAB_CSI_ADDONS_MANIFESTS := $(abspath $(CSI_ADDONS_MANIFESTS))
endif

# The lab's parts may come from a cache, so what its nodes and tests run on the host is installed separately.
LAB_PACKAGES = nftables iproute2 libnfs-utils rclone $(if $(CASTELLAN_LAB_CEPH_IMAGE)$(CASTELLAN_LAB_CSI_IMAGE),skopeo)

$(LAB): FORCE
	@test -x $@ || echo "compiling castellan-lab (a few minutes with an empty Go build cache)"
	@cd lab && go build -ldflags '-s -w' -o $(LAB) ./cmd/castellan-lab

lab: $(LAB) ## build bin/castellan-lab and install Kubernetes, containerd and the Ceph image
	@hack/packages $(LAB_PACKAGES)
	$(LAB) build

# GOGC trades memory for CPU in the compiler. The stand-in is compiled while the new API server discovers
# the CRDs: for up to 30 seconds, it refuses the operator's owner references.
up: export GOGC ?= 300
up: ## start three Kubernetes nodes and Ceph on this machine, and verify that volumes work (CEPH_IMAGE, CSI_IMAGE)
	@hack/preflight
	@hack/progress "checking Debian packages" hack/packages $(LAB_PACKAGES)
	@hack/progress "compiling castellan-lab; downloading Helm and Go modules" $(MAKE) -s -j2 $(LAB) downloads
	$(LAB) build
	@hack/progress "compiling the operator" $(MAKE) -s binaries
	$(LAB) up --quiet --nodes 3 --disks 2 --disk-size 10Gi --bin bin --deploy deploy
	@hack/progress "compiling the CSI stand-in and the kubectl plugin" $(MAKE) -s csi-standin kubectl-plugin
	$(LAB) ceph up --volume --bin bin --deploy deploy

.PHONY: downloads
downloads:
	hack/helm version >/dev/null
	go list -deps ./cmd/castellan ./cmd/castellan-node >/dev/null

down: $(LAB) ## stop the lab and delete its data
	$(LAB) down

.PHONY: gate qualify-deps
qualify-deps: test-packages lab binaries csi-standin kubectl-plugin $(TOOLS)/gotestsum
	@hack/packages jq skopeo

QUALIFY = hack/qualify $(TOOLS)/gotestsum
SHARDS  = $(shell grep -oE '^[0-9]+' hack/suites.txt | uniq)

gate: qualify-deps ## the release gate: race, a sample of crashes, and the main paths on real Ceph; resumes (SINCE=commit, CEPH_IMAGE)
	@$(QUALIFY) gate

qualify: qualify-deps ## the other lab tests: all, one SHARD of hack/suites.txt, or TESTS; resumes
	@$(QUALIFY) $(or $(TESTS),$(SHARD),$(SHARDS))

.PHONY: test-csi
test-csi: ## the volume tests with the real ceph-csi (CSI_IMAGE), and disaster recovery with csi-addons (CSI_ADDONS_IMAGE, CSI_ADDONS_MANIFESTS)
	@test -n "$(CSI_IMAGE)" || { echo "set CSI_IMAGE to ceph-csi, such as quay.io/cephcsi/cephcsi:v3.18.1 or oci-archive:FILE"; exit 2; }
ifdef CSI_ADDONS_IMAGE
	@test -f "$(CSI_ADDONS_MANIFESTS)/crds.yaml" || \
		{ echo "set CSI_ADDONS_MANIFESTS to a directory with crds.yaml, rbac.yaml and setup-controller.yaml of that csi-addons release"; exit 2; }
	@test "$$CASTELLAN_LAB_CSI_ADDONS_CONTROLLER_IMAGE" != "$(CSI_ADDONS_IMAGE)" || \
		{ echo "CSI_ADDONS_IMAGE is the sidecar: set CSI_ADDONS_CONTROLLER_IMAGE to the controller's image"; exit 2; }
else
	@echo "skipping disaster recovery, which needs CSI_ADDONS_IMAGE"
endif
	@$(MAKE) -s qualify TESTS="$(or $(TESTS),csi $(if $(CSI_ADDONS_IMAGE),csi-addons))"

.PHONY: record
record: ## add the results of make gate, qualify and soak, or FILES, to docs/results.tsv and docs/status.md
	go run ./hack/status $(or $(FILES),qualify/results.tsv)

MINUTES ?= 20
.PHONY: soak
soak: qualify-deps ## search: overlapping faults on real Ceph under block, file and S3 writes (MINUTES=20, SEED=random)
	@seed=$(or $(SEED),$$SRANDOM); \
		CASTELLAN_SOAK=$(MINUTES)m CASTELLAN_E2E_SEED=$$seed \
		RERUN=1 TIMEOUT=$$(($(MINUTES) + 45))m NOTE="MINUTES=$(MINUTES) SEED=$$seed" $(QUALIFY) soak

UPGRADE_TEST_helm     := TestSelfUpgrade
UPGRADE_TEST_template := TestSelfUpgradeFromTemplates
UPGRADE_TEST_flux     := TestSelfUpgradeWithFlux
INSTALL ?= helm
.PHONY: test-upgrade
test-upgrade: ## upgrade from the commit FROM (the first release) under writes, go back, and restore (INSTALL=helm, template or flux; KEEP=1)
	@test -n "$(UPGRADE_TEST_$(INSTALL))" || { echo "set INSTALL to helm, template or flux"; exit 2; }
	@CASTELLAN_E2E_PREVIOUS=$(FROM) $(MAKE) -s qualify RERUN=1 TESTS=$(UPGRADE_TEST_$(INSTALL))

.PHONY: test-switch
test-switch: ## migrate from a real Rook, operate the cluster and go back (ROOK_IMAGE, CSI_OPERATOR_IMAGE, ROOK_CHARTS, CSI_IMAGE, COMPARE=1, KEEP=1)
	@hack/test-switch $(TOOLS)/gotestsum

.PHONY: demo-dr
demo-dr: packages lab binaries csi-standin kubectl-plugin ## mirror a volume to a second Ceph cluster, fail over and fail back
	cd lab && CASTELLAN_LAB_REQUIRE=1 go test -tags lab -vet=off -count=1 -timeout 40m -v -run '^TestDisasterRecovery$$/^failover$$' ./e2e

# go-ceph needs the pacific tag to compile against Debian 12's librbd headers.
csi-standin: ## bin/csi-standin, the lab's stand-in for ceph-csi
	cd test/csidriver && CGO_ENABLED=1 go build -tags pacific -ldflags '-s -w' -o $(ROOT)/bin/csi-standin .

smoke-ceph: packages lab binaries csi-standin kubectl-plugin ## real Ceph: from blank disks to data on a PVC, and the contract suites of the fakes
	cd lab && CASTELLAN_LAB_REQUIRE=1 ../hack/test-named ./e2e 'TestSmoke TestContract' -tags lab -vet=off -count=1 -parallel 3 -timeout 25m

# The oldest version that README.md and the operator chart allow.
.PHONY: test-oldest
test-oldest: export CASTELLAN_LAB_KUBERNETES = 1.32.3
test-oldest: packages lab binaries csi-standin kubectl-plugin ## the API tests and TestSmoke on the oldest supported Kubernetes
	"$$($(LAB) assets)/kube-apiserver" --version | grep -F "v$$CASTELLAN_LAB_KUBERNETES"
	KUBEBUILDER_ASSETS="$$($(LAB) assets)" go test -vet=off -count=1 -timeout 20m ./test/api ./test/integration
	cd lab && CASTELLAN_LAB_REQUIRE=1 ../hack/test-named ./e2e TestSmoke -tags lab -vet=off -count=1 -timeout 25m

## --- An existing cluster

deploy: ## install the operator into kubectl's current context (IMAGE=name:tag)
	@hack/deploy

## --- Build

VERSION ?= $(shell git describe --tags --always --dirty 2>/dev/null || echo unknown)
LDFLAGS := -s -w -X main.version=$(VERSION)

packages: ## install the C compiler and Ceph's headers from Debian
	@hack/packages

.PHONY: test-packages
test-packages: ## also install the programs without which some tests are skipped
	@hack/packages cpio cryptsetup-bin python3 python3-pykmip python3-yaml

binaries: ## bin/castellan (links librados) and bin/castellan-node (static)
	CGO_ENABLED=1 go build -ldflags '$(LDFLAGS)' -o bin/castellan ./cmd/castellan
	CGO_ENABLED=0 go build -ldflags '$(LDFLAGS)' -o bin/castellan-node ./cmd/castellan-node

kubectl-plugin: ## bin/kubectl-castellan, the kubectl plugin
	go build -ldflags '$(LDFLAGS)' -o bin/kubectl-castellan ./cmd/kubectl-castellan

generate: $(TOOLS)/controller-gen $(TOOLS)/crd-ref-docs ## generate deepcopy code, CRDs, manifests and the references
	go run ./hack/generate -controller-gen $(TOOLS)/controller-gen -crd-ref-docs $(TOOLS)/crd-ref-docs
	go run ./hack/status
	go run ./hack/examples
	@$(MAKE) -s manifests dashboards

.PHONY: dashboards
dashboards: ## generate the Grafana dashboards in deploy/monitoring
	cd tools && go run ./dashboards ../deploy/monitoring/dashboards

.PHONY: manifests
manifests: ## generate the charts' value types, and the manifests in deploy/ from the charts
	go run ./hack/chartschema
	hack/manifests

.PHONY: release
release: ## build the images, charts, manifests, plugin, SBOMs and notes of the checked-out tag into dist/, if govulncheck passes (publishes nothing)
	hack/release $(VERSION)

.PHONY: docs
docs: ## build the documentation into site/; fails on a broken link, a commit hash or a seed (needs micromamba)
	hack/check-pages *.md $$(find docs -name '*.md')
	hack/mkdocs build

tools: $(TOOLS)/golangci-lint $(TOOLS)/controller-gen $(TOOLS)/crd-ref-docs $(TOOLS)/gotestsum ## install the pinned tools into the cache

$(TOOLS)/golangci-lint:
	cd tools && go build -ldflags '-s -w' -o $@ github.com/golangci/golangci-lint/v2/cmd/golangci-lint
$(TOOLS)/controller-gen:
	cd tools && go build -o $@ sigs.k8s.io/controller-tools/cmd/controller-gen
$(TOOLS)/gotestsum:
	cd tools && go build -o $@ gotest.tools/gotestsum
$(TOOLS)/crd-ref-docs:
	cd tools && go build -o $@ github.com/elastic/crd-ref-docs

## --- Checks and tests without a lab

# The modules of our own code. Those in tools and lab/modules only pin other projects' programs.
OWN_MODULES := . lab test/csidriver

verify: generate ## check formatting, and that generated files and go.mod are up to date
	@hack/qualify --check
	@for module in $(OWN_MODULES); do \
		go -C $$module mod tidy -diff || { echo "$$module/go.mod is not tidy: run 'go -C $$module mod tidy' and commit the result"; exit 1; }; \
	done
	@git diff --exit-code --stat -- api deploy docs internal/names/zz_generated.go || \
		{ echo "generated files differ: run 'make generate' and commit the result"; exit 1; }
	@test -z "$$(gofmt -l $$(git ls-files '*.go'))" || { echo "gofmt:"; gofmt -l $$(git ls-files '*.go'); exit 1; }

# Cached findings carry the paths of their checkout, so checkouts cannot share them.
lint: export GOLANGCI_LINT_CACHE = $(ROOT)/bin/lint-cache
lint: packages $(TOOLS)/golangci-lint ## golangci-lint, including go vet, on all modules, and actionlint
	@if command -v micromamba >/dev/null; then "$$(hack/conda-env actionlint=1.7.12)/actionlint"; else echo "skipping actionlint, which needs micromamba"; fi
	$(TOOLS)/golangci-lint run ./...
	cd lab && $(TOOLS)/golangci-lint run --config ../.golangci.yml ./...
	cd tools && $(TOOLS)/golangci-lint run --config ../.golangci.yml ./...
	cd test/csidriver && $(TOOLS)/golangci-lint run --build-tags pacific --config ../../.golangci.yml ./...

VULNDB ?= https://vuln.go.dev
.PHONY: govulncheck
govulncheck: ## fail if the released programs call code with a known vulnerability (VULNDB=file:///DIR for a local copy)
	go run golang.org/x/vuln/cmd/govulncheck@v1.11.0 -db $(VULNDB) ./cmd/...

assets: packages $(if $(KUBEBUILDER_ASSETS),,$(LAB)) ## install etcd and kube-apiserver for envtest, unless KUBEBUILDER_ASSETS is set (needs micromamba)
	@test -x "$(ASSETS)/kube-apiserver" || { echo "no kube-apiserver for envtest: check KUBEBUILDER_ASSETS"; exit 1; }

# go vet runs with the linter. GOGC trades memory for CPU in the linker, the tests
# and their API servers.
TEST_ENV   = GOGC=$(or $(GOGC),300) KUBEBUILDER_ASSETS=
SERVER_ENV = GOGC=$(or $(GOGC),300) KUBEBUILDER_ASSETS="$(ASSETS)"
GO_TEST    = $(TEST_ENV) go test -vet=off
# This limit for each package only ends a test that hangs. A slow or busy machine must stay far below it.
TEST_TIMEOUT ?= 3h

test: ## the packages' own tests, and three scenarios of the whole operator; needs only Go, and lists what it had to skip
	@$(TEST_ENV) hack/test packages -vet=off -timeout $(TEST_TIMEOUT)

# No test runs in two of these parts, and each part can be run alone.
.PHONY: test-all test-suites test-integration test-past test-mons
test-all: test-packages test test-suites test-integration test-past ## make test, test-suites, test-integration and test-past; needs micromamba, but no lab

test-suites: ## the in-memory suites of test/, and the tests of the lab's code and the CSI stand-in; needs only Go
	@$(TEST_ENV) hack/test suites -vet=off -timeout $(TEST_TIMEOUT)

# Only make test and make test-suites may skip a test because a program is missing.
test-integration test-sample: export CASTELLAN_TEST_REQUIRE = 1

# Two packages more than cores, because tests with an API server often wait.
test-integration: assets ## the tests that need a real API server
	$(SERVER_ENV) hack/test-integration -vet=off -p $$(($$(nproc) + 2)) -timeout 30m

PAST := TestPastFailures TestBackupsFollowChanges TestDrainAllNodesDuringARollout TestBlockedDeletionStillReplacesMons
test-past: packages ## the past failures of the simulation, and three long scenarios
	CASTELLAN_CRASH=sample $(TEST_ENV) hack/test-named ./test/crash '$(PAST)' -vet=off -timeout 20m

# make test runs the same search with two events.
test-mons: ## every history of three events against the mons' planner (EVENTS=3, EDITS=1)
	EVENTS=$(or $(EVENTS),3) $(GO_TEST) -count=1 -timeout 60m -v -run '^TestEveryHistory$$' ./internal/controller/mon/plan

SLOW_PACKAGES = $(shell grep -rlE --include='*_test.go' 'testlevel\.(Slow|Quick)' ./api ./cmd ./internal ./test | xargs dirname | sort -ru)

# The commit's code chooses the sample, so that a run before a push or a rebase predicts that of the gate.
# Quick scenarios run again: here they get other crashes, and the checks for modified inputs.
SAMPLE ?= $(shell git ls-tree HEAD api cmd internal 2>/dev/null | sha256sum | cut -c1-7)
test-sample: test-packages ## the slow in-memory tests, with crashes and 10 histories chosen by the commit (SAMPLE=hex)
	@echo "to repeat this sample: make test-sample SAMPLE=$(SAMPLE)"
	CASTELLAN_CRASH=sample CASTELLAN_SAMPLE=$(SAMPLE) SEEDS=10 $(GO_TEST) -count=1 -timeout 90m -skip '^TestPastFailures$$' $(SLOW_PACKAGES)

# Packages that start goroutines or share state between reconciles.
RACE := $(addprefix ./internal/,operator kit kube ceph ceph/conn ceph/tool controller/mgr) \
	$(addprefix ./internal/node/,pod/discover disk/inspect disk/watch osd/provision osd/rawosd run sanitize)
RACE_LAB := ./guest/agent ./command ./progress ./load ./node/proc
RACE_FLAGS := -race -count=1 -short -vet=off -timeout 20m
RACE_NAMED = $(SERVER_ENV) hack/test-named

race: assets ## concurrent packages, the operator's process and a few lifecycles under the race detector
	$(TEST_ENV) go test $(RACE_FLAGS) $(RACE)
	$(RACE_NAMED) ./internal/kit 'TestManagerLifecycle TestManagerDrivesAKeyedController TestManagerOutcomes' $(RACE_FLAGS)
	$(RACE_NAMED) ./internal/operator 'TestOperator TestScopeChanges TestWiderScopeIsFollowedWithoutARestart' $(RACE_FLAGS)
	$(RACE_NAMED) ./test/integration 'TestClusterLifecycle TestHandlersShareAListener TestDriverLifecycle TestConcurrentCSIConfigWritesLoseNothing' $(RACE_FLAGS)
	$(RACE_NAMED) ./test/replace TestKilledAgainAndAgain $(RACE_FLAGS)
	cd lab && go test $(RACE_FLAGS) $(RACE_LAB)

.PHONY: test-arm64
test-arm64: ## build the three programs for arm64, and start them under qemu-user (installs Debian's cross-compiler)
	hack/test-arm64

## --- Searches for new defects

# A search takes MINUTES. With SEED, it only replays that seed.
SEARCH_TIME = $(if $(SEED),0,$(shell awk 'BEGIN { print int($(MINUTES) * 60) }'))
FIRST_SEED  = $(or $(SEED),$$((RANDOM << 15 | RANDOM)))

.PHONY: simulate crash
simulate: packages ## search random histories of overlapping faults for MINUTES (20); SEED=n replays one
	@echo "to replay a history: make simulate SEED=n"
	SEED=$(FIRST_SEED) SEEDS=$(or $(SEEDS),1) SEARCH_SECONDS=$(SEARCH_TIME) $(GO_TEST) -count=1 -timeout 0 -v -run '^TestSimulate$$' ./test/crash

crash: assets ## search the crash matrices for MINUTES (20); SEED=n replays one slice
	$(SERVER_ENV) hack/crash $(SEARCH_TIME) $(SEED)

# Go's fuzzer has no seed: it saves a failing input, and prints the command that replays it.
FUZZ ?= api internal
fuzz: assets ## search for MINUTES (20) with objects generated from each CRD and the fuzz tests in FUZZ; SEED=n replays objects
	seed=$(FIRST_SEED); echo "to replay the first objects: make fuzz SEED=$$seed"; \
	$(SERVER_ENV) go test -vet=off -timeout 0 -count=1 -run '^TestAcceptedObjectsDoNotPanic$$' ./test/integration \
		-seed $$seed -seeds 1 -search $$(($(SEARCH_TIME) / 4))s; \
	$(if $(SEED),,go run ./hack/fuzz -time $$(($(SEARCH_TIME) - SECONDS))s $(FUZZ))

.PHONY: mutate
mutate: ## disable each guard in the code that stops, deletes or wipes; the tests must notice 95 % (PACKAGES=all)
	GOGC=$(or $(GOGC),300) go run ./hack/mutate $(PACKAGES)

## --- Benchmarks

OSDS  ?= 300
RACKS ?= 0
PER_NODE ?= 3
FOREIGN ?= 0
PGS_PER_OSD ?= 32
STEPS ?= noop,idle,restart,down,plugin,roll,replace
.PHONY: bench
bench: assets ## operator CPU, memory and requests with OSDS (300) simulated OSDs; PROFILES=dir keeps profiles
	KUBEBUILDER_ASSETS="$(ASSETS)" go test -vet=off -timeout 0 -run '^$$' -bench '^BenchmarkScale$$' -benchtime 1x ./internal/operator \
		-osds $(OSDS) -racks $(RACKS) -steps '$(STEPS)' -profiles '$(abspath $(PROFILES))' \
		-per-node $(PER_NODE) -pgs-per-osd $(PGS_PER_OSD) -foreign $(FOREIGN) -results '$(abspath $(RESULTS))'

SIZES ?= 300 1000 3000 10000
.PHONY: bench-sizes
bench-sizes: ## run bench for each of SIZES with ten OSDs per node, plot the results and print the sizing table
	mkdir -p bin && rm -f bin/bench.tsv
	for n in $(SIZES); do $(MAKE) -s bench OSDS=$$n PER_NODE=10 STEPS=noop,restart,down,batch RESULTS=bin/bench.tsv || break; done
	go run ./hack/benchplot bin/bench.tsv docs/development/benchmarks.svg

USERS ?= 200
CLAIMS ?= 100
IDLE ?= 0
ALL_NAMESPACES ?= false
CLUSTERS ?= 4
FLOOD ?= 0
.PHONY: bench-tenants bench-clusters bench-flood
bench-tenants: assets ## USERS (200) users and CLAIMS (100) claims against a baseline, IDLE (0) minutes, a restart and a slow API server
	KUBEBUILDER_ASSETS="$(ASSETS)" go test -vet=off -timeout 0 -run '^$$' -bench '^BenchmarkManyTenants$$' -benchtime 1x ./internal/operator \
		-users $(USERS) -claims $(CLAIMS) -idle $(IDLE) -all-namespaces=$(ALL_NAMESPACES) -profiles '$(abspath $(PROFILES))'

bench-clusters: assets ## time to edit one of CLUSTERS (4) small clusters, before and while another hangs
	KUBEBUILDER_ASSETS="$(ASSETS)" go test -vet=off -timeout 0 -run '^$$' -bench '^BenchmarkClusters$$' -benchtime 1x ./internal/operator \
		-clusters $(CLUSTERS) -profiles '$(abspath $(PROFILES))'

bench-flood: assets ## time to bind a claim beside broken and hanging objects, and then beside FLOOD (0) failing claims
	KUBEBUILDER_ASSETS="$(ASSETS)" go test -vet=off -timeout 0 -run '^$$' -bench '^BenchmarkTenants$$' -benchtime 1x ./internal/operator -flood $(FLOOD)

VOLUMES ?= 300,3000
BUCKETS ?= 1000
.PHONY: bench-volumes
bench-volumes: FOREIGN = 10000
bench-volumes: assets ## cost of the plugin's commands and the idle operator with VOLUMES (300,3000), BUCKETS (1000) and FOREIGN (10000) pods and Secrets
	KUBEBUILDER_ASSETS="$(ASSETS)" go test -vet=off -timeout 0 -run '^$$' -bench '^BenchmarkVolumes$$' -benchtime 1x ./internal/operator \
		-volumes $(VOLUMES) -claims $(BUCKETS) -foreign $(FOREIGN) -profiles '$(abspath $(PROFILES))'

.PHONY: bench-csi
bench-csi: assets ## time to publish a change of a CSI replication, and 1,000 profiles
	$(SERVER_ENV) go test -vet=off -timeout 0 -run '^$$' -bench '^BenchmarkCSI' -benchtime 1x ./test/integration

FORCE:
.PHONY: help packages lab up down deploy qualify csi-standin binaries kubectl-plugin generate verify assets test test-sample race smoke-ceph fuzz lint tools FORCE
