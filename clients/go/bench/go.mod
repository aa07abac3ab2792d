// A module of its own, so that the driver's users do not inherit go-redis.
module envelopedb.example/envelopedb/bench

go 1.27

require (
	envelopedb.example/envelopedb v0.0.0
	github.com/redis/go-redis/v9 v9.24.1
)

require (
	github.com/cespare/xxhash/v2 v2.3.0 // indirect
	go.uber.org/atomic v1.12.0 // indirect
	golang.org/x/sys v0.51.0 // indirect
	google.golang.org/protobuf v1.36.12 // indirect
)

replace envelopedb.example/envelopedb => ../
