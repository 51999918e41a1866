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
	deleted    map[consumerName]bool   // the consumers whose deletion was requested and is not confirmed
}

// newFailover subscribes to the advisories, until the connection of js is closed.
func newFailover(c *Cluster, js jetstream.JetStream) (*failover, error) {
	f := &failover{cluster: c, js: js, advisories: make(chan *nats.Msg, 4096), ordered: map[consumerName]string{}}
	f.deleted = map[consumerName]bool{}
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
	unconfirmed := f.confirmDeleted(ctx)
	if r.leader == peerID(f.cluster.self) && len(r.absent) > 0 {
		err = errors.Join(f.announce(r.absent), f.deleteOrdered(r.absent))
	}
	if err == nil && !f.listed {
		err = f.list(ctx, len(r.absent)+len(r.former) == 0)
		f.listed = err == nil
	}
	return errors.Join(err, unconfirmed)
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
	for c, member := range f.ordered {
		if slices.Contains(absent, member) {
			if err := f.requestDelete(c); err != nil {
				return err
			}
			delete(f.ordered, c)
			f.deleted[c] = true
		}
	}
	return nil
}

func (f *failover) requestDelete(c consumerName) error {
	conn := f.js.Conn()
	return conn.PublishRequest(fmt.Sprintf(server.JSApiConsumerDeleteT, c.stream, c.name), conn.NewInbox(), nil)
}

// confirmDeleted forgets the deleted consumers that are gone or answer again. It repeats the request for the first other
// one, because the NATS cluster drops requests while its leader changes.
func (f *failover) confirmDeleted(ctx context.Context) error {
	for c := range f.deleted {
		err := f.ask(ctx, c)
		if len(f.advisories) > 0 && err != nil { // one may tell of a new consumer with this name
			return err
		}
		if err != nil {
			return errors.Join(err, f.requestDelete(c))
		}
		delete(f.deleted, c)
	}
	return nil
}

// track notes or forgets the consumer that an advisory names. An advisory does not say what kind of consumer it is.
func (f *failover) track(ctx context.Context, text []byte) error {
	var advisory server.JSConsumerActionAdvisory
	if err := json.Unmarshal(text, &advisory); err != nil {
		return err
	}
	c := consumerName{advisory.Stream, advisory.Consumer}
	delete(f.ordered, c)
	delete(f.deleted, c)
	if advisory.Action == server.DeleteEvent {
		return nil
	}
	err := f.ask(ctx, c)
	if err != nil {
		f.listed = false
	}
	return err
}

// ask notes a consumer if it exists. It returns an error if no server says whether and where it does.
func (f *failover) ask(ctx context.Context, c consumerName) error {
	ctx, cancel := context.WithTimeout(ctx, checkInterval)
	defer cancel()
	consumer, err := f.js.Consumer(ctx, c.stream, c.name)
	switch {
	case err == nil:
		return f.note(consumer.CachedInfo())
	case errors.Is(err, jetstream.ErrConsumerNotFound), errors.Is(err, jetstream.ErrStreamNotFound), errors.Is(err, jetstream.ErrNotPullConsumer):
		return nil
	}
	return err
}

// list notes all consumers that exist. One that does not answer is an error only if all servers are up.
func (f *failover) list(ctx context.Context, allUp bool) error {
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	streams, err := askStreams(ctx, f.js)
	for _, stream := range streams {
		names := stream.ConsumerNames(ctx)
		for name := range names.Name() {
			if problem := f.ask(ctx, consumerName{stream.CachedInfo().Config.Name, name}); allUp {
				err = errors.Join(err, problem)
			}
		}
		err = errors.Join(err, names.Err())
	}
	return err
}

// note remembers a consumer if it is an ordered one: not durable, on one server, and without acknowledgements. Its client
// knows its place, so deleting it loses nothing.
func (f *failover) note(info *jetstream.ConsumerInfo) error {
	switch {
	case info.Config.Durable != "" || info.Config.AckPolicy != jetstream.AckNonePolicy:
	case info.Cluster == nil || info.Cluster.Leader == "":
		return fmt.Errorf("consumer %s has no server yet", info.Name)
	case len(info.Cluster.Replicas) == 0:
		f.ordered[consumerName{info.Stream, info.Name}] = info.Cluster.Leader
		f.cluster.log.Debug("an ordered consumer is noted", "consumer", info.Name, "by", f.cluster.self)
	}
	return nil
}
