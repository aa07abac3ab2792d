# `go generate` runs this. The plugin has the version of the Protobuf module in go.mod.
version: v2
inputs:
  - directory: ../../proto
plugins:
  - local: [go, run, google.golang.org/protobuf/cmd/protoc-gen-go]
    out: .
    opt:
      - module=envelopedb.example/envelopedb
      - Menvelopedb/v1/envelopedb.proto=envelopedb.example/envelopedb/internal/pb
