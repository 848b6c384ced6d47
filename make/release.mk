##@ Package a release

ARCH       ?= amd64 arm64
IMAGE      ?= sluice:devel
LOAD_IMAGE ?= sluice-load:devel
# $(call archive,NAME,FILE) makes the image NAME of the program bin/image/FILE, as the archive bin/image/FILE.tar.
archive = (cd deploy/image && $(GO) run ./archive -arch $$arch -name $(1) -created "$$(git log -1 --format=%ct)" \
	-binary ../../bin/image/$(2) -authorities ../../bin/image/ca-certificates.crt -o ../../bin/image/$(2).tar)

bin/image/ca-certificates.crt: deploy/image/go.mod
	mkdir -p bin/image && cd deploy/image && $(GO) run ./authorities > ../../$@

.PHONY: image
image: bin/image/ca-certificates.crt ## Build the container image for each ARCH in bin/image, without Docker
	set -e; for arch in $(ARCH); do GO=$(GO) GOOS=linux GOARCH=$$arch deploy/image/build bin/image/sluice-$$arch; \
		$(call archive,$(IMAGE),sluice-$$arch); done

# Write the image of the load of make test-kubernetes: bin/image/load-amd64.tar, load-arm64.tar.
# Its program is where the node's is in the other image, and is told what to do by the pod.
.PHONY: load-image
load-image: bin/image/ca-certificates.crt ## Build the load generator's image for make test-kubernetes
	set -e; for arch in $(ARCH); do CGO_ENABLED=0 GOOS=linux GOARCH=$$arch $(GO) build -C bench -trimpath -o ../bin/image/load-$$arch ./cmd/siege; \
		$(call archive,$(LOAD_IMAGE),load-$$arch); done

PLATFORMS ?= $(foreach os,linux darwin windows,$(addprefix $(os)/,$(ARCH)))
# Each of PLATFORMS takes minutes, as it is built with the compiler's profile.
.PHONY: dist
dist: ## Build archives, Debian packages, images and the Helm chart in bin/dist
	rm -rf bin/dist
	GO=$(GO) deploy/dist bin/dist $(PLATFORMS)

DEB_ARCH ?= $(shell $(GO) env GOHOSTARCH)
# Packages of other releases stay, because a rollback needs them. The checksums of make dist would be outdated.
.PHONY: deb
deb: ## Build only the Debian package for this machine (or for DEB_ARCH) in bin/dist
	@command -v dpkg-deb >/dev/null || { echo 'the Debian package needs dpkg-deb: install dpkg' >&2; exit 1; }
	GO=$(GO) GOOS=linux GOARCH=$(DEB_ARCH) deploy/image/build bin/image/sluice-$(DEB_ARCH)
	mkdir -p bin/dist && rm -f bin/dist/SHA256SUMS
	deploy/debian/build bin/image/sluice-$(DEB_ARCH) $(DEB_ARCH) bin/dist

# Build bin/image/sluice, the binary of deploy/image/Dockerfile, as that does.
.PHONY: image-binary
image-binary: ## Build only the binary of deploy/image/Dockerfile
	GO=$(GO) deploy/image/build bin/image/sluice

# Build the image of HEAD twice, apart from each other, and compare the bytes.
# Each build starts from nothing, with the compiler's profile: minutes.
.PHONY: reproducible
reproducible: ## Build the image twice and compare the bytes
	GO=$(GO) deploy/image/reproducible
