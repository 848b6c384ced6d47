##@ Benchmark

.PHONY: bench
bench: ## Benchmark the limiter, the memory per key, and all load scenarios
	$(GO) test -run '^$$' -bench . -cpu 1 ./limiter
	cd bench && $(GO) run ./cmd/bench $(ARGS)

# Compare with Gubernator, envoyproxy/ratelimit and redis_rate, which it builds and installs. A peer that can't be built is left
# out, and named in the report and at the end.
PEERS := gubernator ratelimit
.PHONY: bench-peers
bench-peers: ## Compare with Gubernator, envoyproxy/ratelimit and redis_rate
	command -v redis-server >/dev/null || $(call install,redis-server)
	for peer in $(PEERS); do rm -f bench/bin/$$peer; $(GO) build -C bench/peers/$$peer -o ../../bin/$$peer tool || true; done
	cd bench && $(GO) run ./cmd/bench $(ARGS)
	@for peer in $(PEERS); do [ -x bench/bin/$$peer ] || \
		echo "Left out $$peer: bench/peers/$$peer could not be built. The error is at the start of this output." >&2; done

# Ask envoyproxy/ratelimit with Redis, and a node with the same files, the same: no answer may differ beyond docs/envoy-gateway.md.
.PHONY: compare-ratelimit
compare-ratelimit: ## Compare decisions with those of envoyproxy/ratelimit
	command -v redis-server >/dev/null || $(call install,redis-server)
	cd bench/peers/ratelimit && $(GO) build -o ../../bin/ratelimit github.com/envoyproxy/ratelimit/src/service_cmd
	cd bench/peers/ratelimit && $(GO) build -o ../../bin/ratelimit-client github.com/envoyproxy/ratelimit/src/client_cmd
	cd bench && $(GO) test -count 1 -tags ratelimit ./ratelimit $(ARGS)

# Run all scenarios, and write the report into bin/bench (50 minutes; after make bench-peers).
.PHONY: bench-report
bench-report: ## Write a report of all scenarios into bin/bench (50 minutes)
	mkdir -p bin/bench
	$(GO) test -run '^$$' -bench BesideBulkWork -benchtime 1x ./limiter > bin/bench/engine.txt
	cd bench && $(GO) run ./cmd/bench $(ARGS) > ../bin/bench/report.md

.PHONY: bench-clients
bench-clients: ## Compare the Python and Node.js clients with Redis libraries
	command -v redis-server >/dev/null || $(call install,redis-server)
	set -e; TEST_DIR=$$(mktemp -d); export TEST_DIR; trap 'rm -rf "$$TEST_DIR"' EXIT; \
		$(MAKE) test-client-python test-client-typescript ARGS=--prepare; \
		"$$TEST_DIR/python/venv/bin/python" -m pip install -q --disable-pip-version-check redis==8.2.1; \
		npm install --silent --no-audit --no-fund --prefix "$$TEST_DIR/typescript" ioredis@6.2.0 rate-limiter-flexible@11.10.0; \
		cd bench && $(GO) run ./cmd/clients -clients "$$TEST_DIR" $(ARGS)

.PHONY: bench-gateways
bench-gateways: install-gateways ## Measure Sluice's overhead in each of six gateways
	cd bench && $(GO) run ./cmd/gateways speed $(ARGS)

.PHONY: bench-lookup
bench-lookup: install-gateways ## Measure key lookups through nginx, Envoy and sluice gateway (20 minutes)
	cd bench && $(GO) run ./cmd/gateways lookup $(ARGS)

.PHONY: bench-usage
bench-usage: ## Import and read the usage of 100,000 organizations under load (4 minutes)
	cd bench && $(GO) run ./cmd/gateways usage $(ARGS)
