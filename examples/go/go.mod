module orders

go 1.27.0

require (
	github.com/kafkarium/kafkarium/kits/go v0.0.0
	github.com/twmb/franz-go v1.22.6
	go.etcd.io/bbolt v1.5.1
)

require (
	github.com/klauspost/compress v1.21.0 // indirect
	github.com/pierrec/lz4/v4 v4.2.1 // indirect
	github.com/twmb/franz-go/pkg/kmsg v1.15.3 // indirect
	golang.org/x/sys v0.45.0 // indirect
)

replace github.com/kafkarium/kafkarium/kits/go => ../../kits/go
