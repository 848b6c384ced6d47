##@ Test the files in deploy

# Install an old and a current version of nginx, Caddy, HAProxy, Envoy and Traefik, and ip for network namespaces.
.PHONY: install-gateways system-gateways
install-gateways: bin/gateways ## Install an old and a current version of each gateway
system-gateways:
	for p in nginx caddy haproxy ip patchelf; do command -v $$p; done | wc -l | grep -qx 5 || \
		$(call install,nginx-light caddy haproxy iproute2 patchelf debian-archive-keyring)

.PHONY: test-gateways
test-gateways: install-gateways bin/clients/sluice ## Test the sample configurations in deploy/gateways with real gateways
	$(GO) test -count 1 -tags gateways ./deploy/gateways $(ARGS)

# The clients are installed as for their tests: into TEST_DIR unless it already has them, or else into a temporary folder.
.PHONY: test-flood
test-flood: install-gateways bin/clients/sluice ## Flood each gateway and middleware from one customer (ARGS=-short takes 45 s)
	set -e; if [ -z "$$TEST_DIR" ]; then TEST_DIR=$$(mktemp -d); export TEST_DIR; trap 'rm -rf "$$TEST_DIR"' EXIT; fi; \
		$(MAKE) --assume-old=bin/clients/sluice test-client-python test-client-typescript ARGS=--prepare; \
		cd bench && $(GO) run ./cmd/gateways flood -binary ../bin/clients/sluice -clients "$$TEST_DIR" $(ARGS)

.PHONY: install-postgresql test-databases
install-postgresql:
	command -v initdb >/dev/null || ls /usr/lib/postgresql/*/bin/initdb >/dev/null 2>&1 || $(call install,postgresql)
	PATH=$$PATH:/usr/sbin command -v pgbouncer >/dev/null || $(call install,pgbouncer)
test-databases: install-postgresql bin/lookup ## Test deploy/lookup with SQLite, PostgreSQL and PgBouncer
	$(GO) test -count 1 -tags databases ./deploy/lookup -skip 'Guide$$' $(ARGS)

# Follow docs/plans.md with PostgreSQL, nginx and a node, and export usage as docs/support.md says.
# It needs spare CPU time, because a starved node rejects calls.
.PHONY: test-guide
test-guide: install-postgresql bin/lookup bin/clients/sluice ## Follow docs/plans.md with PostgreSQL, nginx and a node
	for p in nginx curl jq openssl; do PATH=$$PATH:/usr/sbin command -v $$p; done | wc -l | grep -qx 4 || \
		$(call install,nginx-light curl jq openssl)
	$(GO) test -count 1 -tags databases ./deploy/lookup -run 'Guide$$' $(ARGS)

# Try the chart with IMAGE on the cluster of KUBECONFIG, in a namespace of its own (ARGS="-from IMAGE" upgrades from another one).
.PHONY: test-kubernetes
test-kubernetes: ## Try the chart on the cluster of KUBECONFIG
	$(GO) build -C bench -o ../bin/siege ./cmd/siege
	bin/siege kubernetes -image $(IMAGE) -load-image $(LOAD_IMAGE) $(ARGS)

.PHONY: test-image
test-image: ## Test the code that writes the container image
	cd deploy/image && $(GO) vet ./... && $(GO) test -vet=off ./...

# Follow the manual's Docker steps with a daemon in network and mount namespaces of its own. It needs root, and
# micromamba to install Compose.
.PHONY: test-docker
test-docker: bin/image/ca-certificates.crt ## Follow the manual's Docker steps (needs root)
	for p in dockerd ip iptables nginx curl jq openssl; do PATH=$$PATH:/usr/sbin command -v $$p; done | wc -l | grep -qx 7 || \
		$(call install,docker.io iproute2 iptables nginx-light curl jq openssl)
	[ -x bin/docker/compose/bin/docker-compose ] || micromamba create -qy -p $(CURDIR)/bin/docker/compose -c conda-forge docker-compose
	CGO_ENABLED=0 $(GO) build -o bin/docker/sluice ./cmd/sluice
	cd deploy/image && $(GO) run ./archive -arch "$$($(GO) env GOARCH)" -name sluice:devel -created 1 \
		-binary ../../bin/docker/sluice -authorities ../../$< -o ../../bin/docker/sluice.tar
	$(GO) test -count 1 -tags docker ./deploy/docker $(ARGS)

# Helm is pinned in deploy/check, a module for checking only; kubectl-validate, which is of an older
# Kubernetes, in a file of its own there.
CHECK     := cd deploy/check &&
KUBE      := $(shell sed -n 's/^kubeVersion: ">=\(.*\)\.0-0"$$/\1/p' deploy/chart/Chart.yaml)
HELM_ARGS := --kube-version $(KUBE) ../chart

.PHONY: test-deploy
test-deploy: bin/tools/buf test-alerts test-image test-chart test-helm test-schemas test-databases test-guide ## Test the Helm chart, manifests, image, dashboard, alerts and SQL
	$(CHECK) PATH="$(CURDIR)/bin/tools:$$PATH" $(GO) test -vet=off -count 1 ./compatible

# Lint and render the chart with each sample of values, into bin/deploy, and run real nodes as its pods. Test what make dist packs,
# and follow the manual's upgrade, rollback and restore with real packages. The tests with real nodes mostly wait, so five run at a time.
.PHONY: test-chart
test-chart: bin/tools/helm bin/tools/sluice-base ## Test the Helm chart, the packages, and the manual's upgrade and restore
	@rm -rf bin/deploy && mkdir -p bin/deploy/all bin/deploy/builtin
	@set -e; cd deploy/check; for values in ../chart/ci/*-values.yaml; do \
		name=$$(basename $$values); echo "helm lint, helm template: $$name"; \
		../../bin/tools/helm lint --strict --quiet $(HELM_ARGS) --values $$values; \
		../../bin/tools/helm template sluice --namespace limits $(HELM_ARGS) --values $$values > ../../bin/deploy/all/$$name; \
		../chart/ci/builtin ../../bin/deploy/all/$$name > ../../bin/deploy/builtin/$$name; \
	done
	$(CHECK) $(GO) vet -tags schemas,apiserver ./... && $(GO) test -vet=off -count 1 -parallel 5 . $(ARGS)

# Run the manual's Helm commands with Helm 3 and Helm 4 against a real API server. micromamba installs those.
.PHONY: test-helm
test-helm: bin/kubernetes ## Run the manual's Helm commands against a real API server
	$(CHECK) $(GO) test -vet=off -count 1 -tags apiserver -run '^TestHelmCommandsOfTheManual$$' . $(ARGS)

# Validate chart and manifests by the schemas of the oldest Kubernetes that the chart supports. The tool takes minutes to build.
.PHONY: test-schemas
test-schemas: test-chart ## Validate the chart and manifests against the Kubernetes schemas
	$(CHECK) $(GO) tool -modfile=validate.mod kubectl-validate --version $(KUBE) ../../bin/deploy/builtin ../manifests
	$(CHECK) $(GO) test -vet=off -count 1 -tags schemas -run '^TestEnvoyGatewayObjectsAreValid$$' .

.PHONY: test-alerts
test-alerts: ## Test the alerts and the dashboard with promtool
	command -v promtool >/dev/null || $(call install,prometheus)
	$(GO) test -count 1 -tags promtool ./deploy
