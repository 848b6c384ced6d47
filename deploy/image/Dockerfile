# The image of a node: the static binary, and nothing else but the authorities that a collector's
# certificate may need. `make image` writes the same without Docker. From the repository's root (the build
# arguments are optional: with them `sluice status` tells builds of one version apart):
#
#   docker build --pull -f deploy/image/Dockerfile -t sluice --build-arg COMMIT="$(git rev-parse HEAD)" \
#     --build-arg DATE="$(TZ=UTC git show -s --date=format-local:%Y-%m-%dT%H:%M:%SZ --format=%cd)" .
#
# The version of Go names no patch release, so that each build with --pull has the latest security fixes.
ARG GO_VERSION=1.27

# Only BuildKit sets BUILDPLATFORM.
FROM --platform=${BUILDPLATFORM:-linux} golang:${GO_VERSION} AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
ARG COMMIT
ARG DATE
ARG TARGETOS
ARG TARGETARCH
RUN GOOS=$TARGETOS GOARCH=$TARGETARCH deploy/image/build /sluice
RUN cd deploy/image && go run ./authorities > /ca-certificates.crt
# Envoy Gateway runs /bin/ratelimit, and kubectl exec looks for sluice in PATH. COPY keeps the links in a folder.
RUN mkdir /links && ln -s ../sluice /links/ratelimit && ln -s ../sluice /links/sluice
RUN mkdir /empty

FROM scratch
COPY --from=build /ca-certificates.crt /etc/ssl/certs/ca-certificates.crt
COPY --from=build /sluice /sluice
COPY --from=build /links/ /bin/
# Docker gives a new volume the owner of the directory that it is mounted on.
COPY --from=build /empty/ /var/lib/
COPY --from=build --chown=65532:65532 /empty/ /var/lib/sluice/
# By number, so that Kubernetes can tell that it is not root.
USER 65532:65532
EXPOSE 7070 7071 7080 7090 7946 7946/udp
ENTRYPOINT ["/sluice"]
CMD ["serve"]
