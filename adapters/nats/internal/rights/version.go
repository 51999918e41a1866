package rights

import (
	"fmt"
	"maps"

	"github.com/nats-io/nats.go/jetstream"
)

// A stream's metadata has its version under one of these keys.
const (
	metadataFitted = "grove.fitted" // the zxid and the digest
	metadataReach  = "grove.reach"  // the digest of a version without a zxid
)

// Version identifies the rights of a stream. A new stream and the shared one have the zero Version.
type Version struct {
	Zxid   int64 // it covers the stream's history up to here; 0 without a history
	digest string
}

// Stored returns the version with which a stream was last published.
func Stored(config jetstream.StreamConfig) Version {
	v := Version{digest: config.Metadata[metadataReach]}
	_, _ = fmt.Sscan(config.Metadata[metadataFitted], &v.Zxid, &v.digest) // sets nothing without that key
	return v
}

// storeIn returns a configuration with this version.
func (v Version) storeIn(config jetstream.StreamConfig) jetstream.StreamConfig {
	config.Metadata = maps.Collect(maps.All(config.Metadata))
	delete(config.Metadata, metadataFitted)
	delete(config.Metadata, metadataReach)
	switch {
	case v.Zxid != 0:
		config.Metadata[metadataFitted] = fmt.Sprintf("%d %s", v.Zxid, v.digest)
	case v.digest != "":
		config.Metadata[metadataReach] = v.digest
	}
	return config
}
