##@ Test the client libraries

.PHONY: test-clients
test-clients: test-client-python test-client-typescript test-client-java ## Lint the clients in clients/ and test them against real nodes

.PHONY: test-client-java
test-client-java: ## Run deploy/clients/Limiter.java (needs Java 25)
	$(GO) test -count 1 -tags java -run Java ./docs/check

.PHONY: test-client-python
test-client-python: bin/clients/sluice ## Lint and test the Python client
	$(PYTHON)
	SLUICE_BINARY=$(CURDIR)/$< clients/python/test $(ARGS)

.PHONY: test-client-typescript
test-client-typescript: bin/clients/sluice ## Lint and test the Node.js client
	SLUICE_BINARY=$(CURDIR)/$< clients/typescript/test/run $(ARGS)

# The clients are installed as for test-flood. ARGS are for pytest, as in ARGS='-k celery'.
.PHONY: test-hosts test-all-hosts
test-hosts: bin/clients/sluice ## Run the clients inside Gunicorn, uWSGI and node:cluster
	set -e; if [ -z "$$TEST_DIR" ]; then TEST_DIR=$$(mktemp -d); export TEST_DIR; trap 'rm -rf "$$TEST_DIR"' EXIT; fi; \
		$(MAKE) --assume-old=bin/clients/sluice test-client-python test-client-typescript ARGS=--prepare; \
		SLUICE_BINARY=$(CURDIR)/$< "$$TEST_DIR/python/venv/bin/python" -P -m pytest -p no:cacheprovider clients/hosts $(ARGS)

test-all-hosts: ## Run the clients in every host, including job queues and Next.js
	command -v redis-server >/dev/null || $(call install,redis-server)
	$(MAKE) test-hosts ARGS='--all $(ARGS)'

# The clients are installed as for test-flood.
.PHONY: compatible-clients
compatible-clients: bin/clients/sluice ## Run the Python and Node.js examples of the release BASE with today's clients
	set -e; if [ -z "$$TEST_DIR" ]; then TEST_DIR=$$(mktemp -d); export TEST_DIR; trap 'rm -rf "$$TEST_DIR"' EXIT; fi; \
		$(MAKE) --assume-old=bin/clients/sluice test-client-python test-client-typescript ARGS=--prepare; \
		SLUICE_BINARY=$(CURDIR)/$< deploy/check/compatible/clients $(BASE)

# Call sluice gateway with OpenAI's and Anthropic's clients, which it installs, before a fake model server.
.PHONY: test-ai
test-ai: bin/ai bin/clients/sluice ## Call sluice gateway with OpenAI's and Anthropic's clients
	SLUICE_BINARY=$(CURDIR)/bin/clients/sluice deploy/ai/test $(ARGS)
