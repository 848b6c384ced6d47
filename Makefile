# This file has the settings that all targets share. The targets are in make/, one file for each
# subject. `make help` prints the headings (##@) and the descriptions (##) of those files.
GO    ?= go
FUZZ  ?= 30s
ARGS  ?=
# The module that tests the Go middleware in web frameworks.
ROUTERS := client/httplimit/internal/routers

# Tests draw the same random numbers in every run. make test TEST_SEED=7 tries others.
export TEST_SEED  ?= 1
export RAPID_SEED ?= $(TEST_SEED)

# Everything that is only tested or tried is compiled with the same flags, so that no target compiles again what another has
# compiled. Without debug information, and with fewer garbage collections, the compiler takes a third less time. -toolexec keeps
# GOGC away from the tests. Releases and benchmarks must not get these flags, because they need the compiler's profile.
QUICK_TARGETS := run demo compile test lint race race-real race-virtual fuzz sim sim-versions chaos rehearse proto reference manifests stale \
	compatible compatible-list save-data platforms breaking vuln alerts-healthy bin/clients/sluice
# Helm and buf have twice as much source as the product with its libraries, and run for seconds, so they aren't optimized.
UNOPTIMIZED := k8s.io sigs.k8s.io helm.sh buf.build cel.dev/cel-go $(addprefix github.com/,bufbuild tetratelabs quic-go google/gnostic-models)
QUICK_FLAGS := -pgo=off -trimpath -gcflags=all=-dwarf=false '-toolexec=env GOGC=400' \
	$(foreach prefix,$(UNOPTIMIZED),'-gcflags=$(prefix)/...=-N -l -dwarf=false') $(GOFLAGS)
$(QUICK_TARGETS): export GOFLAGS := $(QUICK_FLAGS)
test-%: export GOFLAGS := $(QUICK_FLAGS)
bin/tools/%: export GOFLAGS := $(QUICK_FLAGS)

# BASE is the latest release, 0.6.0. A program that follows its manual must keep working.
BASE ?= 5c8858a6

.DEFAULT_GOAL := help

.PHONY: help
help:
	@awk -F ':.*## ' '/^##@/ {printf "%s%s\n", gap, substr($$0, 5); gap = "\n"} \
		/^[a-z-]+:.*## / {printf "  make %-23s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

include $(patsubst %,make/%.mk,tools build test cluster clients deploy generate release bench)
