##@ Test the Go code

# The packages that take longest start first, so that none runs alone at the end. Many tests wait, so
# one more package runs at a time than there are processors.
PACKAGES ?= ./server ./cluster/sim ./cmd/sluice/internal/stories ./cmd/sluice/internal/sites ./cmd/sluice ./limiter ./gateway ./client ./cluster/internal/sickness ./...
.PHONY: test
test: ## Run all tests (ARGS=-short leaves out the slow ones, and ARGS=-count=1 ignores cached results)
	$(GO) test -p $$(($$(getconf _NPROCESSORS_ONLN) + 1)) $(PACKAGES) $(ARGS)

# Fill the build cache for all test suites, so that no compiler runs next to the tests. Also check that make build can read the
# compiler's profile.
.PHONY: compile
compile: bin/clients/sluice ## Compile all test suites without running them
	$(GO) list -test -export ./... >/dev/null
	@$(GO) list -race -test -export $(RACE_PACKAGES) >/dev/null
	$(GO) list -test -export -tags gateways,promtool,python,java,databases ./... >/dev/null
	set -e; for module in bench deploy/check deploy/image $(ROUTERS); do $(GO) list -C $$module -test -export ./... >/dev/null; done
	$(GO) list -C bench/peers/ratelimit -export github.com/envoyproxy/ratelimit/src/client_cmd >/dev/null
	$(GO) tool preprofile -i cmd/sluice/default.pgo -o bin/default.preprofile

.PHONY: check
check: lint race stale test-bench test-routers test-python ## Run the linters, the race detector, the generated-code check, and the bench, router and Python tests

# Each of these needs a long build or a large download of its own.
.PHONY: check-release
check-release: vuln build test-all-hosts test-deploy test-docker test-browser compare-ratelimit ## Run the pre-release checks that CI doesn't run

.PHONY: lint
lint: bin/tools/golangci-lint bin/tools/buf deadcode ## Lint the Go code and the protos
	bin/tools/golangci-lint run --build-tags gateways,databases,docker,rack ./...
	cd $(ROUTERS) && $(CURDIR)/bin/tools/golangci-lint run ./...
	cd bench && $(GO) vet ./...
	bin/tools/buf lint

# A function that only another module calls needs a test here.
.PHONY: deadcode
deadcode: bin/tools/deadcode ## Fail if no program and no test reaches a function
	$< -test -tags gateways,promtool,python,java,databases ./... > bin/deadcode.txt
	@! grep . bin/deadcode.txt

# The detector finds nothing in what one goroutine does alone: the machine of cluster/ownership, and each simulation of
# cluster/sim. Tests of other packages run the same code in many goroutines.
RACE_PACKAGES = $(or $(filter-out %/cluster/ownership %/cluster/sim,$(shell $(GO) list -e $(PACKAGES))),$(error no packages to test))

# Only two tests run at a time, each in its own process. With less CPU time, the slowed nodes would take each other for dead.
# By default the detector sleeps for a second at the end of each process, also of each that a test starts. Vet is for make test
# and make lint.
RACE = GORACE=atexit_sleep_ms=0 $(GO) test -race -vet=off -p 2 -parallel 1
.PHONY: race
race: ## Run the tests under the race detector
	@$(RACE) -timeout 20m $(RACE_PACKAGES) $(ARGS)

# The next two targets together run the same tests as make race. Most of its CPU time goes to the
# tests in virtual time of RACE_SPLIT. A busy machine can't fail those, so .ci/run gives them the
# time that other suites leave idle.
RACE_SPLIT   := server cmd/sluice/internal/stories cmd/sluice/internal/sites
RACE_VIRTUAL := $(addprefix race-virtual-,$(RACE_SPLIT))
.PHONY: race-real race-virtual $(RACE_VIRTUAL)
race-real:
	@$(RACE) -timeout 20m $(filter-out $(addprefix $(shell $(GO) list -m)/,$(RACE_SPLIT)),$(RACE_PACKAGES))
	@set -e; for dir in $(RACE_SPLIT); do \
		virtual=$$($(GO) run -C deploy/check ./bubbletests $(CURDIR)/$$dir); $(RACE) -timeout 20m -skip "$$virtual" ./$$dir; \
	done
race-virtual: $(RACE_VIRTUAL)
$(RACE_VIRTUAL): race-virtual-%:
	@virtual=$$($(GO) run -C deploy/check ./bubbletests $(CURDIR)/$*) && $(RACE) -timeout 60m -run "$$virtual" ./$*

.PHONY: fuzz
fuzz: ## Run each fuzz target for FUZZ (default 30s)
	@set -e; $(GO) list ./... | while read -r package; do \
		for target in $$($(GO) test -list '^Fuzz' $$package | grep '^Fuzz' || true); do \
			echo "== $$package $$target"; \
			$(GO) test -run '^$$' -fuzz "^$$target$$" -fuzztime $(FUZZ) $$package; \
		done; \
	done

.PHONY: test-bench
test-bench: ## Test the bench module
	cd bench && $(GO) test ./...

.PHONY: test-routers
test-routers: ## Test the Go middleware in net/http, chi, Gin, Echo and Fiber
	cd $(ROUTERS) && $(GO) test ./... $(ARGS)

.PHONY: test-python
test-python: ## Run the Python code of the docs and the Go tests
	$(GO) test -tags python -run Python ./docs/check ./limiter/contract ./client/httplimit ./gateway

.PHONY: install-rack test-rack
install-rack:
	ruby -rrack -rwebrick -e '' 2>/dev/null || $(call install,ruby ruby-rack ruby-webrick)
test-rack: install-rack ## Compare how the gateway and a Rack application read ambiguous requests
	$(GO) test -count 1 -tags rack -run Rack ./gateway $(ARGS)

.PHONY: platforms
platforms: ## Type-check for 32-bit Linux, arm, macOS and Windows
	cd deploy/check && $(GO) run ./platforms

.PHONY: vuln
vuln: bin/tools/govulncheck ## Look for known vulnerabilities in the libraries and in Go (needs the network)
	bin/tools/govulncheck ./...

.PHONY: test-browser
test-browser: ## Open a node's status page in Chromium
	$(CHROMIUM)
	cd bench && $(GO) test -count 1 -tags browser ./browser
