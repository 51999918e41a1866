package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
)

// A server that is killed cannot say that it leaves, and nats-server takes it for running for up to four more minutes.
// Meanwhile it places new ordered consumers there, and nobody answers for those that were there. Clients wait, because they
// replace an ordered consumer only when they hear that it does not exist.

// shutdownSubject is the subject on which a server tells the others that it stops. Its next statistics undo that.
const shutdownSubject = "$SYS.SERVER.%s.SHUTDOWN"

// consumerName identifies a consumer.
type consumerName struct{ stream, name string }

// failover tells the NATS cluster which servers are gone, and deletes their ordered consumers. It notes where these are
// while their servers can still answer. One goroutine uses it.
type failover struct {
	cluster    *Cluster
	js         jetstream.JetStream
	advisories chan *nats.Msg          // of created and deleted consumers
	listed     bool                    // ordered also has the consumers that no advisory has shown
	ordered    map[consumerName]string // the member that has each ordered consumer
}

// newFailover subscribes to the advisories, until the connection of js is closed.
func newFailover(c *Cluster, js jetstream.JetStream) (*failover, error) {
	f := &failover{cluster: c, js: js, advisories: make(chan *nats.Msg, 4096), ordered: map[consumerName]string{}}
	for _, prefix := range []string{server.JSAdvisoryConsumerCreatedPre, server.JSAdvisoryConsumerDeletedPre} {
		if _, err := js.Conn().ChanSubscribe(prefix+".>", f.advisories); err != nil {
			return nil, err
		}
	}
	return f, nil
}

// run notes each new consumer at once, and checks for absent servers at each checkInterval, until ctx ends.
func (f *failover) run(ctx context.Context) {
	tick := time.NewTicker(checkInterval)
	defer tick.Stop()
	for {
		var err error
		select {
		case advisory := <-f.advisories:
			err = f.track(ctx, advisory.Data)
		case <-tick.C:
			err = f.check(ctx)
		case <-ctx.Done():
			return
		}
		if err != nil {
			f.cluster.log.Debug("ordered consumers may wait for a server that is gone", "error", err)
		}
	}
}

// check acts for the absent servers if this one leads the NATS cluster.
func (f *failover) check(ctx context.Context) error {
	status, err := f.cluster.host.Status(ctx)
	r, ok := f.cluster.roster(status)
	if err != nil || !ok || r.leader == "" {
		return err
	}
	if r.leader == peerID(f.cluster.self) && len(r.absent) > 0 {
		err = errors.Join(f.announce(r.absent), f.deleteOrdered(r.absent))
	}
	if err == nil && !f.listed {
		err = f.list(ctx)
		f.listed = err == nil
	}
	return err
}

// announce says for each absent server that it has stopped.
func (f *failover) announce(absent []string) error {
	conn, err := f.cluster.server.ConnectAsSystem()
	if err != nil {
		return err
	}
	defer conn.Close()
	for _, member := range absent {
		text, err := json.Marshal(server.ServerInfo{Name: member})
		if err == nil {
			err = conn.Publish(fmt.Sprintf(shutdownSubject, peerID(member)), text)
		}
		if err != nil {
			return err
		}
	}
	return conn.FlushTimeout(jsapi.RequestTimeout)
}

// deleteOrdered deletes the ordered consumers of the absent servers. It waits for no answer, which would be theirs to give.
func (f *failover) deleteOrdered(absent []string) error {
	conn := f.js.Conn()
	for c, member := range f.ordered {
		if slices.Contains(absent, member) {
			if err := conn.PublishRequest(fmt.Sprintf(server.JSApiConsumerDeleteT, c.stream, c.name), conn.NewInbox(), nil); err != nil {
				return err
			}
			delete(f.ordered, c)
		}
	}
	return nil
}

// track notes or forgets the consumer that an advisory names. An advisory does not say what kind of consumer it is.
func (f *failover) track(ctx context.Context, text []byte) error {
	var advisory server.JSConsumerActionAdvisory
	if err := json.Unmarshal(text, &advisory); err != nil {
		return err
	}
	delete(f.ordered, consumerName{advisory.Stream, advisory.Consumer})
	if advisory.Action == server.DeleteEvent {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, checkInterval)
	defer cancel()
	consumer, err := f.js.Consumer(ctx, advisory.Stream, advisory.Consumer)
	if err == nil {
		f.note(consumer.CachedInfo())
	} else if ctx.Err() != nil {
		f.listed = false
	}
	return err
}

// list notes all consumers that exist.
func (f *failover) list(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	streams, err := askStreams(ctx, f.js)
	for _, stream := range streams {
		names := stream.ConsumerNames(ctx)
		for name := range names.Name() {
			if consumer, err := stream.Consumer(ctx, name); err == nil { // its server may be gone already
				f.note(consumer.CachedInfo())
			}
		}
		err = errors.Join(err, names.Err())
	}
	return err
}

// note remembers a consumer if it is an ordered one: not durable, on one server, and without acknowledgements. Its client
// knows its place, so deleting it loses nothing.
func (f *failover) note(info *jetstream.ConsumerInfo) {
	if info.Config.Durable == "" && info.Config.AckPolicy == jetstream.AckNonePolicy && info.Cluster != nil && len(info.Cluster.Replicas) == 0 {
		f.ordered[consumerName{info.Stream, info.Name}] = info.Cluster.Leader
	}
}
