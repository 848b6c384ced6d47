##@ Run and build

.PHONY: run
run: ## Run a node on 127.0.0.1:7070 (pass flags with ARGS="--policy FILE")
	$(GO) run ./cmd/sluice serve $(ARGS)

.PHONY: demo
demo: ## Run a node, a gateway on 127.0.0.1:8080 and a sample API to try with curl
	$(GO) run ./cmd/sluice demo $(ARGS)

.PHONY: build
build: ## Build bin/sluice
	$(GO) build -trimpath -o bin/sluice ./cmd/sluice

# Record anew the profile that the compiler optimises by, cmd/sluice/default.pgo.
# A build with a profile takes a minute longer, so what is only tried or tested has none.
.PHONY: profile
profile: ## Record cmd/sluice/default.pgo, the profile that guides the compiler
	cd bench && rm -rf bin/profiles && mkdir -p bin/profiles && \
		$(GO) run ./cmd/bench -scenarios profile -profiles bin/profiles && \
		$(GO) tool pprof -proto -output=../cmd/sluice/default.pgo bin/profiles/*.cpu.prof

# The test suites that start real nodes share this binary. Go links it again only if the source has changed.
.PHONY: bin/clients/sluice
bin/clients/sluice:
	$(GO) build -o $@ ./cmd/sluice
