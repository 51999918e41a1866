package consumers

import (
	"context"

	"github.com/nats-io/nats.go/jetstream"
)

// listConsumers asks NATS for the state of a stream's consumers. NATS waits 4 s for a consumer without a leader, and then
// omits that consumer. It can also count two answers of one consumer and omit another consumer, so duplicates are dropped.
// After an error, the list is incomplete.
func listConsumers(ctx context.Context, stream jetstream.Stream) (all []*jetstream.ConsumerInfo, err error) {
	lister, seen := stream.ListConsumers(ctx), map[string]bool{}
	for info := range lister.Info() {
		if !seen[info.Name] {
			seen[info.Name], all = true, append(all, info)
		}
	}
	return all, lister.Err()
}

// listNames asks NATS for the names of a stream's consumers, including those without a leader.
// After an error, the set is nil.
func listNames(ctx context.Context, stream jetstream.Stream) (map[string]bool, error) {
	lister, names := stream.ConsumerNames(ctx), map[string]bool{}
	for name := range lister.Name() {
		names[name] = true
	}
	if lister.Err() != nil {
		return nil, lister.Err()
	}
	return names, nil
}
