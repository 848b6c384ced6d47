# The API references of the manual. make reference runs this.
version: v2
inputs:
  - directory: proto
plugins:
  - local: bin/tools/protoc-gen-doc
    out: docs/reference
    strategy: all
    types: [sluice.v1]
    opt: proto/reference.md.tmpl,grpc.md
  - local: bin/tools/protoc-gen-doc
    out: docs/reference
    strategy: all
    types: [sluice.admin.v1]
    opt: proto/reference.md.tmpl,admin.md
