package restore

import (
	"context"
	"crypto/rand"
	"errors"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
)

// The leader of a restored stream has all messages, and the other replicas then ask it for them. Until a replica has asked,
// the stream's info calls it current. If the leader dies before they have the messages, the stream may get no new one.

// How long awaitReplicas waits for replicas that come no closer.
const (
	stragglerTimeout = 3 * time.Second  // if a majority has the messages
	copyTimeout      = 30 * time.Second // otherwise
)

// awaitReplicas waits until the replicas have the messages up to the sequence number last. A majority is enough if the
// others are offline or stuck, or with majorityOnly. It gives up when the replicas have come no closer for copyTimeout.
func awaitReplicas(ctx context.Context, js jetstream.JetStream, name string, last uint64, majorityOnly bool) error {
	full, lag, moved := map[string]bool{}, uint64(0), time.Now() // full has the servers that are known to have all messages
	for {
		info, err := lookUp(ctx, js, name)
		switch {
		case errors.Is(err, jetstream.ErrStreamNotFound):
			return err
		case err == nil && info.Cluster == nil:
			return nil
		case err == nil && info.Cluster.Leader != "" && info.State.LastSeq >= last:
			known := len(full)
			full[info.Cluster.Leader] = true
			missing, worthProbing, behind := examine(info.Cluster.Replicas, full)
			if len(full) > info.Config.Replicas/2 && (majorityOnly || !missing || behind == lag && time.Since(moved) > stragglerTimeout) {
				return nil
			}
			if worthProbing {
				if server, pending := probe(ctx, js, name); server != "" && pending >= info.State.Msgs {
					full[server] = true
				}
			}
			if len(full) > known || behind != lag {
				lag, moved = behind, time.Now()
			}
		}
		if time.Since(moved) > copyTimeout {
			return errors.Join(errors.New("the other servers do not copy the messages"), err)
		}
		select {
		case <-time.After(jsapi.MinRetryDelay):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// examine reports whether one of the replicas that are not full is online, whether one looks current, and their total lag.
func examine(replicas []*jetstream.PeerInfo, full map[string]bool) (online, current bool, lag uint64) {
	for _, peer := range replicas {
		if !full[peer.Name] && !peer.Offline {
			online, current, lag = true, current || peer.Current, lag+peer.Lag
		}
	}
	return online, current, lag
}

// probe returns the name of a random server of the stream, or "", and how many messages it has. It creates a consumer
// without replicas, whose server counts the messages in its own copy.
func probe(ctx context.Context, js jetstream.JetStream, stream string) (server string, messages uint64) {
	config := jetstream.ConsumerConfig{Name: "grove-" + rand.Text(), AckPolicy: jetstream.AckNonePolicy, MemoryStorage: true, Replicas: 1}
	creating, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	consumer, err := js.CreateConsumer(creating, stream, config)
	deleting, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	_ = js.DeleteConsumer(deleting, stream, config.Name) // otherwise NATS deletes it when it is idle
	if err != nil || consumer.CachedInfo().Cluster == nil {
		return "", 0
	}
	return consumer.CachedInfo().Cluster.Leader, consumer.CachedInfo().NumPending
}
