version: v2
inputs:
  - directory: proto
    exclude_paths:
      - proto/google
plugins:
  - local: [go, tool, -modfile=tools.mod, protoc-gen-go]
    out: proto
    opt: paths=source_relative
  - local: [go, tool, -modfile=tools.mod, protoc-gen-go-grpc]
    out: proto
    opt: paths=source_relative
  # Encoding and decoding without reflection, for the packages whose messages are on the way of each call.
  - local: [go, tool, -modfile=tools.mod, protoc-gen-go-vtproto]
    out: proto
    types:
      - sluice.envoy.v1
    opt:
      - paths=source_relative
      - features=size+marshal+unmarshal_unsafe+pool
      - pool=github.com/overten/sluice/proto/sluice/envoy/v1.RateLimitRequest
      - pool=github.com/overten/sluice/proto/sluice/envoy/v1.Descriptor
