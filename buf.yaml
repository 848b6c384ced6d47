version: v2
modules:
  - path: proto
lint:
  use:
    - STANDARD
    - COMMENTS
  ignore:
    - proto/google
  ignore_only: # Envoy's API documents these
    COMMENT_ENUM_VALUE: [proto/sluice/envoy]
    COMMENT_FIELD: [proto/sluice/envoy]
breaking:
  use:
    - FILE
    - WIRE
  # Only nodes speak peer.proto, so its messages and fields may be renamed, and a field may be deleted if its number
  # is reserved. The last rule takes a renamed message for another type:
  # the golden files of cluster/peer hold the type of each field instead.
  ignore_only:
    FIELD_NO_DELETE: [proto/sluice/peer]
    FIELD_SAME_JSON_NAME: [proto/sluice/peer]
    FIELD_SAME_NAME: [proto/sluice/peer]
    FIELD_SAME_TYPE: [proto/sluice/peer]
    MESSAGE_NO_DELETE: [proto/sluice/peer]
    FIELD_WIRE_COMPATIBLE_TYPE: [proto/sluice/peer]
    # Only Sluice itself imports the Go code of these protos, so it may move.
    FILE_SAME_GO_PACKAGE: [proto/sluice/envoy, proto/sluice/gateway, proto/sluice/peer]
