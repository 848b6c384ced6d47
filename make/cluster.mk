##@ Test clusters and upgrades

SEEDS ?= 200000
FIRST ?= 1
SIM   ?= TestSeeds|TestZones|TestRestarts|TestCleanStops|TestCalendars|TestSetUsage|TestBilling|TestSameSeedSameRun
SIMULATE = -timeout 0 -run '^($(SIM))$$' ./cluster/sim -v -seeds $(SEEDS) -first $(FIRST) $(ARGS)
.PHONY: sim
sim: ## Simulate failures in SEEDS clusters (default 200000), including mixed-version clusters
	$(GO) test $(SIMULATE)
	$(MAKE) sim-versions

# Simulate clusters in which nodes of the commit BASE run beside today's, are upgraded and go back.
# Then BASE opens a data directory of today's. Both versions register the same protos, and neither looks them up.
BOTH_VERSIONS := -vet=off -ldflags '-X google.golang.org/protobuf/reflect/protoregistry.conflictPolicy=ignore'
.PHONY: sim-versions
sim-versions: ## Simulate only mixed-version clusters
	cluster/sim/testdata/base/prepare $(BASE)
	$(GO) test $(BOTH_VERSIONS) -overlay bin/testdata/base/overlay.json $(SIMULATE)
	$(GO) test $(BOTH_VERSIONS) ./cluster/testdata/rollback

.PHONY: chaos
chaos: bin/clients/sluice ## Add, remove, kill and pause real nodes under load (ARGS=-short takes a minute)
	cd bench && $(GO) run ./cmd/siege chaos -binary $(CURDIR)/$< $(ARGS)

.PHONY: rehearse
rehearse: bin/clients/sluice bin/tools/sluice-base ## Upgrade, scale and evict real nodes under load (ARGS=-short takes a minute)
	cd bench && $(GO) run ./cmd/siege rehearse -binary $(CURDIR)/$< -previous $(CURDIR)/bin/tools/sluice-base $(ARGS)

.PHONY: compatible
compatible: bin/tools/buf ## Check backward compatibility with the latest release
	cd deploy/check && PATH="$(CURDIR)/bin/tools:$$PATH" $(GO) run ./compatible $(BASE)
	$(MAKE) sim-versions SEEDS=200

# List what the binary of BASE has, for make compatible. Run it, and commit the list, when BASE changes.
.PHONY: compatible-list
compatible-list: ## Record what the release BASE offers, for make compatible
	cd deploy/check && $(GO) run ./compatible -record $(BASE)

.PHONY: save-data
save-data: ## Add a data directory that the release BINARY writes to server/testdata/releases
	$(GO) test -count 1 -run '^TestDataDirectoriesOfReleasesOpen$$' ./server -save-release $(abspath $(or $(BINARY),$(error BINARY is not set)))

.PHONY: breaking
breaking: bin/tools/buf ## Check that the protos are compatible with those of BASE
	$< breaking --against ".git#ref=$$(git rev-parse $(BASE))"
