version: v2
inputs:
  - directory: proto
    exclude_paths:
      - proto/google
plugins:
  - local: bin/tools/protoc-gen-go
    out: .
    opt: module=github.com/overten/sluice
  - local: bin/tools/protoc-gen-go-grpc
    out: .
    opt: module=github.com/overten/sluice
  # Encoding and decoding without reflection, for the packages whose messages are on the way of each call.
  - local: bin/tools/protoc-gen-go-vtproto
    out: .
    types:
      - sluice.envoy.v1
      - sluice.peer.v1.Envelope
      - sluice.peer.v1.Frame
      - sluice.peer.v1.ReplicationBatch
      - sluice.peer.v1.ForwardRequest
      - sluice.peer.v1.ForwardResponse
    opt:
      - module=github.com/overten/sluice
      - features=size+marshal+unmarshal_unsafe+pool
      - pool=github.com/overten/sluice/proto/sluice/envoy/v1.RateLimitRequest
      - pool=github.com/overten/sluice/proto/sluice/envoy/v1.Descriptor
      - pool=github.com/overten/sluice/proto/sluice/peer/v1.Frame
      - pool=github.com/overten/sluice/proto/sluice/peer/v1.Heartbeat
      - pool=github.com/overten/sluice/proto/sluice/peer/v1.PledgeRequest
      - pool=github.com/overten/sluice/proto/sluice/peer/v1.PledgeReply
      - pool=github.com/overten/sluice/proto/sluice/peer/v1.Generation
      - pool=github.com/overten/sluice/proto/sluice/peer/v1.Position
      - pool=github.com/overten/sluice/proto/sluice/peer/v1.ReplicationBatch
      - pool=github.com/overten/sluice/proto/sluice/peer/v1.Delta
      - pool=github.com/overten/sluice/proto/sluice/peer/v1.Changes
      - pool=github.com/overten/sluice/proto/sluice/peer/v1.Ack
      - pool=github.com/overten/sluice/proto/sluice/peer/v1.ForwardRequest
      - pool=github.com/overten/sluice/proto/sluice/peer/v1.ForwardResponse
      - pool=github.com/overten/sluice/proto/sluice/peer/v1.Answer
      - pool=github.com/overten/sluice/proto/sluice/peer/v1.Decision
