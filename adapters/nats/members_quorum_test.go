//go:build slow

package nats

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
)

// This file has the steps of the stories in which a single stream or consumer loses its quorum.

// inStreams calls do for the streams with these digits, from 0 for the shared stream. Without digits it takes all.
func (f *fleet) inStreams(digits string, do func()) {
	f.eachReader(func() {
		if digits == "" || strings.Contains(digits, fmt.Sprint(slices.Index(f.readers, f.fleetReader))) {
			do()
		}
	})
}

// streamGroup returns the state of n2 in the raft group of a stream.
func (f *fleet) streamGroup() server.RaftzGroup {
	s := f.adapters["n2"].serving.Load().server.NATS
	for name, g := range (*s.Raftz(&server.RaftzOptions{AccountFilter: f.account}))[f.account] {
		if strings.HasPrefix(name, "S-") {
			return g
		}
	}
	return server.RaftzGroup{}
}

// shrink takes the vote in a stream from n3, which must be down. That is the state before a new member has its copy.
func (f *fleet) shrink() {
	f.await(func(ctx context.Context, _ jetstream.JetStream) error {
		if g := f.streamGroup(); g.Size == 2 && g.Committed == g.PIndex {
			return nil
		}
		b := f.adapters["n2"].serving.Load()
		conn := b.conn
		for _, account := range b.server.StreamAccounts().All() {
			if account.Name == f.account {
				conn = account.JetStream.Conn()
			}
		}
		_, err := jsapi.ChangeStream(ctx, conn, "GROVE", func(info *jetstream.StreamInfo) error {
			info.Config.Replicas = 2
			return nil
		})
		return errors.Join(err, errors.New("n3 still votes"))
	})
}

// pairConfig allows one unacknowledged change. So a change that reached a pull too late comes again before the next.
func (f *fleet) pairConfig(replicas int) jetstream.ConsumerConfig {
	return jetstream.ConsumerConfig{Durable: f.pair, Replicas: replicas, MaxAckPending: 1, AckWait: 5 * time.Second}
}

// addPairs adds consumers with two replicas, until n3 has a replica. That consumer then takes the first two changes.
func (f *fleet) addPairs() {
	pairs := 0
	f.await(func(ctx context.Context, js jetstream.JetStream) error {
		pairs++
		f.pair = fmt.Sprint("pair", pairs)
		consumer, err := js.CreateConsumer(ctx, "GROVE", f.pairConfig(2))
		if err != nil {
			return err
		}
		if group := consumer.CachedInfo().Cluster; group.Leader != "n3" && (len(group.Replicas) == 0 || group.Replicas[0].Name != "n3") {
			return errors.New("n3 has no replica")
		}
		for range 2 {
			msg, err := consumer.Next(jetstream.FetchMaxWait(time.Second))
			if err == nil {
				err = msg.DoubleAck(ctx)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// changePair updates a consumer that has no leader, and therefore gives no answer.
func (f *fleet) changePair(config jetstream.ConsumerConfig) {
	request, err := json.Marshal(map[string]any{"stream_name": "GROVE", "config": config, "action": "update"})
	f.must(err)
	f.await(func(ctx context.Context, js jetstream.JetStream) error {
		if _, err := js.CreateConsumer(ctx, "GROVE", jetstream.ConsumerConfig{Durable: "probe"}); err != nil { // the meta group works
			return err
		}
		return errors.Join(js.Conn().PublishRequest("$JS.API.CONSUMER.CREATE.GROVE."+config.Durable, js.Conn().NewInbox(), request), js.Conn().Flush())
	})
}

// awaitPair checks that the consumer of addPairs works without n3, and misses nothing. The last acknowledgement may be lost.
func (f *fleet) awaitPair() {
	f.await(func(ctx context.Context, js jetstream.JetStream) error {
		consumer, err := js.Consumer(ctx, "GROVE", f.pair)
		if err != nil {
			return err
		}
		msg, err := consumer.Next(jetstream.FetchMaxWait(time.Second))
		if err == nil && msg.Subject() != "grove.created.c001" && msg.Subject() != "grove.created.c002" {
			f.t.Fatalf("the consumer goes on with %s, want the second or third change", msg.Subject())
		}
		return err
	})
}
