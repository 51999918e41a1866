//go:build slow

package nats

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
	"github.com/grove-coordination/grove/adapters/nats/internal/treeclient"
	"github.com/grove-coordination/grove/sdk"
)

// isKnownAt reports whether a message that is published at another member arrives.
func (l listener) isKnownAt(a *adapter) bool {
	other := listenTo(l.t, a)
	defer other.conn.Close()
	subject := other.conn.NewInbox()
	if err := other.conn.Publish(subject, nil); err != nil {
		l.t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(l.t.Context(), time.Second) // for all messages together: others keep arriving
	defer cancel()
	for {
		msg, err := l.sub.NextMsgWithContext(ctx)
		if err != nil || msg.Subject == subject {
			return err == nil
		}
	}
}

// ailing is the tree as a member sees it that the test can freeze, or whose change log has a hole.
type ailing struct {
	sdk.Host
	frozen *atomic.Bool  // the Grove server answers nothing
	floor  *atomic.Int64 // its change log begins after this zxid
}

func (h ailing) Status(ctx context.Context) (sdk.Status, error) {
	if h.frozen.Load() {
		<-ctx.Done()
		return sdk.Status{}, ctx.Err()
	}
	status, err := h.Host.Status(ctx)
	status.Floor = max(status.Floor, h.floor.Load())
	return status, err
}

func (h ailing) Follow(ctx context.Context, want sdk.Following) (sdk.Feed, error) {
	if floor := h.floor.Load(); want.From < floor {
		return nil, &sdk.CompactedError{Floor: floor}
	}
	feed, err := h.Host.Follow(ctx, want)
	return ailingFeed{feed, h}, err
}

type ailingFeed struct {
	sdk.Feed
	host ailing
}

func (f ailingFeed) Next(ctx context.Context, dst []sdk.Transaction) (int, error) {
	n, err := f.Feed.Next(ctx, dst)
	if f.host.frozen.Load() {
		<-ctx.Done()
		return 0, ctx.Err()
	}
	if floor := f.host.floor.Load(); n > 0 && dst[0].Zxid <= floor {
		return 0, &sdk.CompactedError{Floor: floor}
	}
	return n, err
}

// trio is a fleet of three whose members the test can harm.
type trio struct {
	*fleet
	hosts  map[string]ailing
	refuse atomic.Bool
}

func openTrio(t *testing.T) *trio {
	f := &trio{fleet: openFleet(t, false), hosts: map[string]ailing{}}
	f.prepare = func(id string, frontend *Frontend, host sdk.Host) sdk.Host {
		frontend.wrapSender = func(s publisher.Sender) publisher.Sender { return refused{s, &f.refuse} }
		f.hosts[id] = ailing{host, new(atomic.Bool), new(atomic.Int64)}
		return f.hosts[id]
	}
	f.play("add 123")
	f.verify()
	return f
}

// publisher waits until the leader of the stream is the only member that says that it publishes, and returns its id.
func (f *trio) publisher() (leader string) {
	f.await(func(ctx context.Context, js jetstream.JetStream) error {
		stream, err := js.Stream(ctx, "GROVE")
		if err != nil {
			return err
		}
		leader = stream.CachedInfo().Cluster.Leader
		for id, a := range f.adapters {
			if m := a.metrics(ctx, f.tree); m.Publishes != (id == leader) || id != leader && !strings.HasSuffix(m.Where, "("+leader+" publishes)") {
				return fmt.Errorf("%q leads, and %s says %+v", leader, id, m)
			}
		}
		return nil
	})
	return leader
}

// create creates the next node, and returns its subject and zxid.
func (f *trio) create() (subject string, zxid int64) {
	session, err := treeclient.Open(f.t.Context(), f.tree)
	f.must(err)
	defer session.Close(f.t.Context())
	name := fmt.Sprintf("c%03d", f.written)
	result, err := session.Do(f.t.Context(), sdk.Op{Kind: sdk.OpCreate, Path: "/" + name, ACL: sdk.OpenACL()})
	f.must(err)
	f.written++
	return "grove.created." + name, result.Stat.Czxid
}

// The leader dies after subscribers have heard a change that the stream lacks. They hear it once, and also the next one,
// which is made while the stream has no leader.
func TestPlainSubscribersGoOnAfterTheLeaderIsKilled(t *testing.T) {
	t.Parallel()
	f := openTrio(t)
	victim := f.publisher()
	var listeners []listener
	for id, a := range f.adapters {
		if id != victim {
			l := listenTo(t, a)
			until(t, "the leader knows the subscription", func() bool { return l.isKnownAt(f.adapters[victim]) })
			listeners = append(listeners, l)
		}
	}
	f.refuse.Store(true)
	unstored, _ := f.create()
	for _, l := range listeners {
		same(t, "before the kill", l.upTo(unstored), []string{unstored})
	}
	f.kill(victim)
	f.refuse.Store(false)
	next, _ := f.create()
	for _, l := range listeners {
		same(t, "after the kill", l.upTo(next), []string{next})
	}
	f.consume()
	f.publisher()
}

func TestLeaderHandsOverWhenItsServerIsFrozen(t *testing.T) {
	t.Parallel()
	f := openTrio(t)
	victim := f.publisher()
	f.hosts[victim].frozen.Store(true)
	defer f.hosts[victim].frozen.Store(false)
	f.write()
	f.consume()
}

func TestLeaderHandsOverInsteadOfPublishingAGap(t *testing.T) {
	t.Parallel()
	f := openTrio(t)
	victim := f.publisher()
	f.refuse.Store(true)
	_, zxid := f.create()
	f.hosts[victim].floor.Store(zxid)
	until(t, "the leader has met the hole", func() bool { return f.adapters[victim].standby.Load() || f.gaps() > 0 })
	f.refuse.Store(false)
	if f.gaps() > 0 {
		t.Fatal("the leader publishes a gap")
	}
	f.verify()
}

func (f *trio) gaps() (n int64) {
	for _, a := range f.adapters {
		n += a.publisher.Stats().Gaps
	}
	return n
}
