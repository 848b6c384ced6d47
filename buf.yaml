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
