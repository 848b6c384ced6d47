##@ Generate files

.PHONY: proto
proto: $(addprefix bin/tools/,buf protoc-gen-go protoc-gen-go-grpc protoc-gen-go-vtproto) ## Generate Go code from the protos
	bin/tools/buf generate
	$(GO) run ./proto/internal/reasons

.PHONY: proto-clients
proto-clients: proto-client-python ## Generate the clients' code from the protos

.PHONY: proto-client-python
proto-client-python:
	$(PYTHON)
	clients/python/generate

.PHONY: reference
reference: bin/tools/buf bin/tools/protoc-gen-doc ## Generate docs/reference from the protos, the commands' help, the metrics and the problem codes
	bin/tools/buf generate --template buf.gen.reference.yaml
	$(GO) test -vet=off ./cmd/sluice ./docs/check ./cluster/diagnosis -run '^Test(Command|Metric|Problem)Reference$$' -update-reference

# Who applies them has no Helm, which their labels must not name.
.PHONY: manifests
manifests: bin/tools/helm ## Render the Helm chart with its default values to deploy/manifests
	@$(CHECK) ../../bin/tools/helm template sluice --namespace sluice $(HELM_ARGS) > ../manifests/sluice.yaml.new
	@cd deploy/manifests && { echo '# Generated from deploy/chart. To change this file, edit the chart and run make manifests.'; \
		sed -e '/helm.sh\/chart:/d' -e '/managed-by:/d' -e '/^# Source:/d' sluice.yaml.new; } > sluice.yaml && rm sluice.yaml.new

.PHONY: nginx-conf
nginx-conf: ## Generate deploy/gateways/sluice-server.conf from its parts
	deploy/gateways/build-server-conf > deploy/gateways/sluice-server.conf

.PHONY: stale
stale: proto proto-clients reference manifests nginx-conf ## Fail if generated files or module files are out of date
	$(GO) mod tidy -diff
	cd bench && $(GO) mod tidy -diff
	cd deploy/check && $(GO) mod tidy -diff
	cd deploy/image && $(GO) mod tidy -diff
	cd $(ROUTERS) && $(GO) mod tidy -diff
	@git diff --exit-code -- proto limiter client clients server && test -z "$$(git ls-files --others --exclude-standard proto clients)" || \
		{ echo 'generated code is stale: run make proto proto-clients and commit'; exit 1; }
	@git diff --exit-code -- docs/reference && test -z "$$(git ls-files --others --exclude-standard docs/reference)" || \
		{ echo 'docs/reference is stale: run make reference and commit'; exit 1; }
	@git diff --exit-code -- deploy/manifests || \
		{ echo 'the manifests are not what the chart makes: run make manifests and commit'; exit 1; }
	@git diff --exit-code -- deploy/gateways/sluice-server.conf || \
		{ echo 'sluice-server.conf differs from its parts: run make nginx-conf and commit'; exit 1; }

.PHONY: alerts-healthy
alerts-healthy: bin/clients/sluice ## Record the metrics of healthy nodes, on which no alert may fire (2 minutes)
	$(GO) run ./deploy/alerts $< > bin/healthy.yaml && mv bin/healthy.yaml deploy/alerts/testdata/healthy.yaml

LOADED ?= 11m
# Take the pictures of docs/captures anew, of three nodes that had LOADED (11m) of load.
.PHONY: captures
captures: ## Take the screenshots in docs/captures
	$(CHROMIUM)
	cd bench && $(GO) test -count 1 -tags 'browser captures' -timeout 1h -run '^TestCaptures$$' ./browser -captures ../../docs/captures -for $(LOADED)
