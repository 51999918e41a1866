package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/restore"
	"github.com/grove-coordination/grove/adapters/nats/internal/treeclient"
	"github.com/grove-coordination/grove/sdk"
)

// The NATS cluster gets its stream from one member: from one that has a standalone stream, or else from the one whose change
// log reaches furthest. All members choose by the same roll call. If two begin all the same, JetStream refuses the second.

// errBusy means that another member is filling or moving the stream, which may take long.
var errBusy = errors.New("another member fills the stream")

// ErrStreamRests means that there is no shared stream, because no client has used it.
var ErrStreamRests = errors.New("the shared stream rests")

// Provision describes the stream of changes.
type Provision struct {
	Stream    string
	JetStream jetstream.JetStream // connected to the member's server as the publisher

	// Create makes a new stream. First is the login of the first client that waits at any member, or nil.
	Create func(ctx context.Context, replicas int, first *Login) error

	// StopDirect ends the publishing without the stream. It is called when the stream is complete.
	StopDirect func()
}

// silenceTimeout is how long a member that fills the stream may miss roll calls while its server is connected.
const silenceTimeout = 10 * time.Second

// busyMember remembers the member that fills or moves the stream. That work can make it miss a roll call.
type busyMember struct {
	id    string
	heard time.Time
}

// holds reports whether a member is busy, by the answers of the connected members to a roll call.
func (b *busyMember) holds(all attendance, connected []string, now time.Time) bool {
	if i := slices.IndexFunc(all, func(p presence) bool { return p.Busy }); i >= 0 {
		b.id, b.heard = all[i].ID, now
		return true
	}
	if all.has(b.id) || !slices.Contains(connected, b.id) {
		*b = busyMember{}
	}
	return now.Sub(b.heard) < silenceTimeout
}

// absence measures for how long members have missed the roll calls, or had no route. One missed call says little:
// the member may be busy.
type absence struct{ since time.Time }

// note takes the result of a roll call.
func (a *absence) note(complete bool, now time.Time) {
	if complete {
		a.since = time.Time{}
	} else if a.since.IsZero() {
		a.since = now
	}
}

// givesUp reports whether the stream is made without the consumers of absent owners. It waits longer for connected ones.
func (a *absence) givesUp(owners, connected []string, now time.Time) bool {
	if slices.ContainsFunc(owners, func(id string) bool { return slices.Contains(connected, id) }) {
		return now.Sub(a.since) >= formTimeout
	}
	return now.Sub(a.since) >= quietWait
}

// provider gives the NATS cluster its stream. One goroutine uses it.
type provider struct {
	*Member
	Provision
	cluster    *Cluster
	began      time.Time
	leaderless time.Time // when awaitLeaders last saw an election
	busy       busyMember
	absence    absence
	rests      bool        // no member has the stream or needs it
	own        *ownStreams // nil unless this member has standalone streams, and has opened them
}

// Provide returns when the NATS cluster has the whole stream, with the consumers of this member's standalone streams and
// those that the clients of all members have declared meanwhile. It releases the activator. It retries until ctx ends. A
// later call with the same server only looks at the stream, unless that is lost.
//
// If no member has the stream or needs it, Provide only moves the streams of accounts, and returns ErrStreamRests.
func (m *Member) Provide(ctx context.Context, c *Cluster, want Provision) error {
	if c.provided {
		if stream, err := lookUp(ctx, want.JetStream, want.Stream, false); !errors.Is(err, jetstream.ErrStreamNotFound) &&
			(err != nil || restore.Complete(stream.CachedInfo())) {
			return err
		}
	}
	p := &provider{Member: m, Provision: want, cluster: c, began: time.Now()}
	defer func() { p.own.close() }()
	if err := p.run(ctx, p.openOwn, p.ensureStream, p.finishOwn); err != nil {
		return err
	}
	m.since = time.Time{}
	if p.rests {
		return ErrStreamRests
	}
	want.StopDirect()
	if err := p.run(ctx, p.awaitLeaders, m.config.Activator.Release); err != nil {
		return err
	}
	c.provided = true
	defer c.roll.forgetLogins()
	began := time.Now()
	return m.retry(ctx, func() error { // a consumer that starts with the next message must exist before that is published
		if time.Since(began) < jsapi.RequestTimeout && c.callRoll(ctx).any(func(p presence) bool { return p.Login != nil }) {
			return waiting{errors.New("the clients of another member wait")}
		}
		return nil
	})
}

// run repeats each step until it succeeds.
func (p *provider) run(ctx context.Context, steps ...func(context.Context) error) error {
	for _, step := range steps {
		if err := p.retry(ctx, func() error { return step(ctx) }); err != nil {
			return err
		}
	}
	return nil
}

func (p *provider) openOwn(ctx context.Context) (err error) {
	if !p.dirs.hasStandaloneStreams() {
		return nil
	}
	if p.own, err = openOwnStreams(ctx, p.config.Server, p.cluster, p.Stream); err != nil {
		return fmt.Errorf("the streams of the standalone server: %w", err)
	}
	if p.own.has(p.Stream) {
		p.config.Activator.WakeStream()
	}
	p.cluster.roll.update(func(self *presence) { self.OwnEnd = &p.own.end })
	return nil
}

// awaitLeaders returns an error while a consumer or the NATS cluster elects its leader, as after a restart of all members.
// NATS would drop the clients' requests. A group that takes longer than an election no longer holds up the others.
func (p *provider) awaitLeaders(context.Context) error {
	for _, account := range []string{server.DEFAULT_SYSTEM_ACCOUNT, server.DEFAULT_GLOBAL_ACCOUNT} {
		for _, group := range p.cluster.server.RaftGroups(account) {
			if group.Leader == "" {
				p.leaderless = time.Now()
			}
		}
	}
	if time.Since(p.leaderless) < retryDelay && time.Since(p.began) < quietWait { // a new leader needs a moment to listen
		return waiting{errors.New("JetStream elects its leaders")}
	}
	return nil
}

// finishOwn adds what the NATS cluster lacks of the standalone streams, and deletes them.
func (p *provider) finishOwn(ctx context.Context) error {
	if !p.dirs.hasStandaloneStreams() {
		return nil
	}
	if p.own != nil {
		if err := p.own.moveTo(ctx, p.JetStream, nil); err != nil {
			return err
		}
		p.own.close()
		p.own = nil
	}
	if err := p.dirs.removeStandalone(); err != nil {
		return err
	}
	p.cluster.roll.update(func(self *presence) { self.Own, self.OwnEnd = false, nil })
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	_ = p.registry.setClaim(ctx, false) // a claim counts only while its member does not answer
	return nil
}

// ensureStream returns nil if the stream is complete or rests. Otherwise it makes the stream, if that is this member's turn.
func (p *provider) ensureStream(ctx context.Context) error {
	status, others, err := p.members(ctx)
	if err != nil {
		return err
	}
	connected := p.cluster.connected(others)
	all := p.cluster.roll.call(ctx, connected)
	p.absence.note(len(all) > len(others), time.Now())
	if p.busy.holds(all, connected, time.Now()) {
		p.config.Activator.StandIn(!all.any(func(other presence) bool { return other.Own }))
		return errBusy
	}
	stream, err := lookUp(ctx, p.JetStream, p.Stream, true) // after the roll call, so that a fill that has just ended shows
	if err == nil {
		p.config.Activator.WakeStream()
	}
	switch {
	case err == nil && restore.Complete(stream.CachedInfo()):
		p.config.Activator.StandIn(false)
		return nil
	case errors.Is(err, context.DeadlineExceeded) && len(connected) < len(others): // another member may replace it
		p.config.NoteLoss()
		fallthrough
	case err != nil && !errors.Is(err, jetstream.ErrStreamNotFound):
		return waiting{fmt.Errorf("stream %s: %w", p.Stream, err)}
	}
	owners := slices.DeleteFunc(slices.Clone(all), func(other presence) bool { return !other.Own })
	if len(all) <= len(others) {
		if err := p.awaitAbsent(ctx, status, all, connected, len(owners) > 0); err != nil {
			p.config.Activator.StandIn(false)
			return err
		}
	}
	p.config.Activator.StandIn(len(owners) == 0)
	chosen := choose(all, owners)
	p.rests = p.config.Activator.StreamRests() && (len(owners) == 0 || chosen == p.cluster.self) // the owners move one after another
	if p.rests {
		return nil
	}
	if chosen != p.cluster.self {
		return waiting{fmt.Errorf("%s has not made the stream yet", cmp.Or(chosen, "another member"))}
	}
	first := p.cluster.roll.firstLogin()
	if first != nil && status.Zxid < first.Zxid {
		return waiting{errors.New("this member has not caught up yet")}
	}
	p.cluster.roll.update(func(self *presence) { self.Busy = true })
	defer p.cluster.roll.update(func(self *presence) { self.Busy = false })
	if stream != nil {
		if err := p.deleteIncomplete(ctx); err != nil {
			return err
		}
	}
	if p.own != nil && p.own.has(p.Stream) {
		return p.own.moveTo(ctx, p.JetStream, owners)
	}
	return p.cluster.ChooseReplicas(ctx, func(replicas int) error { return p.Create(ctx, replicas, first) })
}

// deleteIncomplete deletes the stream unless it is complete after all. A server that has just started answers from its own
// files, and the others may have replaced the stream since.
func (p *provider) deleteIncomplete(ctx context.Context) error {
	if !p.cluster.server.NATS.JetStreamIsCurrent() {
		return waiting{errors.New("the embedded server has not caught up yet")}
	}
	stream, err := lookUp(ctx, p.JetStream, p.Stream, false)
	if err == nil && restore.Complete(stream.CachedInfo()) {
		return waiting{errors.New("another member has made the stream")}
	}
	if err == nil {
		err = p.JetStream.DeleteStream(ctx, p.Stream)
	}
	if err != nil {
		return fmt.Errorf("delete the incomplete stream %s: %w", p.Stream, err)
	}
	return nil
}

// awaitAbsent returns an error while a member that does not answer may bring a stream. The wait is limited, and shorter if
// a member that answers has a stream too.
func (p *provider) awaitAbsent(ctx context.Context, status sdk.Status, all attendance, connected []string, hasOwner bool) error {
	if p.waited(status) < absentTimeout {
		return waiting{errors.New("some members do not answer")}
	}
	if isMigrating(status) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	session, err := treeclient.Open(ctx, p.config.Host)
	if err != nil {
		return waiting{err}
	}
	defer session.Close(ctx)
	tree, err := p.registry.read(ctx, session, status)
	absent := slices.DeleteFunc(tree.owners, all.has)
	if len(absent) == 0 {
		return err
	}
	if !p.absence.givesUp(absent, connected, time.Now()) || !hasOwner && time.Since(p.absence.since) < abandonTimeout {
		return waiting{fmt.Errorf("%s has the stream and has not moved it into the cluster yet", strings.Join(absent, ", "))}
	}
	p.config.NoteLoss()
	return nil
}

// choose returns the member that makes the stream, or "" if an owner has yet to look at its own. Of several streams it takes
// the one that ends last, so that the place of each consumer is in it.
func choose(all, owners attendance) string {
	switch {
	case len(owners) == 0:
		return slices.MinFunc(all, func(a, b presence) int { return cmp.Or(cmp.Compare(a.Floor, b.Floor), cmp.Compare(a.ID, b.ID)) }).ID
	case owners.any(func(p presence) bool { return p.OwnEnd == nil }):
		return ""
	}
	return slices.MinFunc(owners, func(a, b presence) int { return cmp.Or(cmp.Compare(*b.OwnEnd, *a.OwnEnd), cmp.Compare(a.ID, b.ID)) }).ID
}

// lookUp returns a stream of the NATS cluster; with needsLeader it waits until a complete stream has a leader. No server
// answers a request that was sent during an election, or before the routes were open, so it keeps asking while it waits.
func lookUp(ctx context.Context, js jetstream.JetStream, name string, needsLeader bool) (jetstream.Stream, error) {
	type result struct {
		stream jetstream.Stream
		err    error
	}
	var asking sync.WaitGroup
	defer asking.Wait()
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	results := make(chan result, 1)
	ask := func() {
		stream, err := js.Stream(ctx, name)
		if err == nil && needsLeader {
			if info := stream.CachedInfo(); info.Cluster != nil && info.Cluster.Leader == "" && restore.Complete(info) {
				return
			}
		}
		select {
		case results <- result{stream, err}:
		default: // another answer has come first
		}
	}
	for {
		asking.Go(ask)
		select {
		case r := <-results:
			return r.stream, r.err
		case <-time.After(retryDelay):
		case <-ctx.Done():
			return nil, fmt.Errorf("it has no leader: %w", context.Cause(ctx))
		}
	}
}
