package nats

import "github.com/grove-coordination/grove/adapters/nats/internal/publisher"

// HidesGaps is in the error of [CheckServerVersion], which a publisher reports as the reason why it is not ready.
const HidesGaps = publisher.HidesGaps

// CheckServerVersion returns an error for a version of nats-server to which the adapter publishes no stream.
func CheckServerVersion(version string) error { return publisher.CheckServerVersion(version) }
