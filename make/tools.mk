# How the other files get their tools. Debian's packages are installed on the system. The rest is
# kept outside the checkout by the script make/cached, and bin/ has links to it.

# $(call install,PACKAGES) installs packages of Debian, and starts no service. Targets that run side by side take turns.
install = flock $(CURDIR)/Makefile sh -c 'apt-get update -qq && RUNLEVEL=1 apt-get -o DPkg::Lock::Timeout=300 install -y -qq --no-install-recommends $(1)'

# Chromium shows the page of a node; tmux, for the pictures, what a command writes to a terminal.
CHROMIUM = command -v chromium >/dev/null && command -v tmux >/dev/null || $(call install,chromium tmux fonts-dejavu-core)

PYTHON = @python3 -c 'import sys; sys.exit(0 if sys.version_info >= (3, 15) else "python3 is too old: put Python 3.15 first in PATH")'

# $(call cached,COMMAND,FILES) makes the target a link to what COMMAND writes to "$$out". FILES pin
# the versions. The script knows whether the link is current, so such targets depend on FORCE.
cached = @GO=$(GO) make/cached $@ '$(1)' $(2)
.PHONY: FORCE

bin/tools/%: FORCE
	$(call cached,$(GO) build -modfile=tools.mod -o "$$out" $$(grep "/$*$$" tools.mod),tools.mod tools.sum)

bin/tools/helm: FORCE
	$(call cached,$(GO) build -C deploy/check -o "$$out" helm.sh/helm/v4/cmd/helm,deploy/check/go.mod deploy/check/go.sum)

# The binary of the release BASE, for the tests of upgrades.
bin/tools/sluice-base: FORCE
	$(call cached,deploy/check/oldsource $(BASE) "$$out.src"; $(GO) build -C "$$out.src" -o "$$out" ./cmd/sluice; rm -r "$$out.src",\
		go.mod go.sum deploy/check/oldsource)

# What the tests of deploy/ai and deploy/lookup need from PyPI.
bin/ai bin/lookup: FORCE
	$(PYTHON)
	$(call cached,python3 -m venv "$$out"; "$$out/bin/pip" install -q --disable-pip-version-check -r deploy/$(@F)/requirements.txt,\
		deploy/$(@F)/requirements.txt $(INCLUDED_REQUIREMENTS))
bin/ai: INCLUDED_REQUIREMENTS := deploy/lookup/requirements.txt clients/python/tests/requirements.txt

bin/gateways: FORCE | system-gateways
	$(PYTHON)
	$(call cached,deploy/gateways/install "$$out",deploy/gateways/install deploy/gateways/requirements.txt)

CONDA := micromamba create --quiet --yes --override-channels --channel conda-forge --prefix
bin/kubernetes: FORCE
	$(call cached,$(CONDA) "$$out/helm3" kubernetes-helm=3.19; $(CONDA) "$$out/helm4" kubernetes-helm=4 kubernetes-server kubernetes-client etcd)
