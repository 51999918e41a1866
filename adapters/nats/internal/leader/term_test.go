package leader

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/sdk"
)

// crew is three members that talk through one NATS server. The test says who leads, and plays JetStream and the tree.
type crew struct {
	t       *testing.T
	server  *embedded.Server
	members map[string]*Member
	leaders map[string]*atomic.Bool
	silent  atomic.Bool // the stream hears from no replica
	alone   atomic.Bool // the stream has no replica
}

// seat is the server, the stream and the tree as one member sees them.
type seat struct {
	jetstream.JetStream
	sdk.UnimplementedHost
	crew *crew
	id   string
}

type streamInfo struct {
	jetstream.Stream
	info jetstream.StreamInfo
}

func (s streamInfo) CachedInfo() *jetstream.StreamInfo { return &s.info }

func (s seat) JetStreamIsStreamLeader(_, _ string) bool   { return s.crew.leaders[s.id].Load() }
func (s seat) JetStreamIsStreamAssigned(_, _ string) bool { return true }

func (s seat) Stream(context.Context, string) (jetstream.Stream, error) {
	group := &jetstream.ClusterInfo{Leader: s.id}
	for id := range s.crew.leaders {
		if id != s.id && !s.crew.alone.Load() {
			group.Replicas = append(group.Replicas, &jetstream.PeerInfo{Name: id, Active: time.Millisecond, Offline: s.crew.silent.Load()})
		}
	}
	return streamInfo{info: jetstream.StreamInfo{Cluster: group}}, nil
}

func (seat) Status(context.Context) (sdk.Status, error) {
	return sdk.Status{Serving: true, Last: 100}, nil
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// newCrew starts the members with these ids, whose ledgers are older than all changes.
func newCrew(t *testing.T, ids ...string) *crew {
	c := &crew{t: t, members: map[string]*Member{}, leaders: map[string]*atomic.Bool{"a": {}, "b": {}, "c": {}}}
	c.server = must(embedded.Start(embedded.Config{Listen: "127.0.0.1:0", Subject: "grove"}, slog.New(slog.DiscardHandler), nil))
	t.Cleanup(c.server.Stop)
	for _, id := range ids {
		c.start(id, 0)
	}
	return c
}

// start starts a member with a new ledger, at the time of a change.
func (c *crew) start(id string, zxid int64) {
	conn, s := must(c.server.ConnectAsPublisher()), seat{crew: c, id: id}
	c.t.Cleanup(conn.Close)
	c.members[id] = must(Join(Config{
		Self: id, Server: s, Conn: conn, JetStream: s, Stream: "GROVE", Ledger: &Ledger{started: time.UnixMilli(zxid)}, Host: s,
		StandBy: func(string) {}, Log: slog.New(slog.DiscardHandler),
	}))
	must(conn.RTT())
}

func (c *crew) kill(id string) {
	c.members[id].Close()
	must(c.members[id].Conn.RTT())
}

// lead begins a term. An earlier leader does not learn that it is deposed.
func (c *crew) lead(id string) *Term {
	c.leaders[id].Store(true)
	_, term, err := c.members[id].Lead(c.t.Context())
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { _ = term.End() })
	return term
}

func (c *crew) announce(term *Term, at message.Position) {
	c.t.Helper()
	if err := term.Announce(at); err != nil {
		c.t.Fatal(err)
	}
}

// change returns the message for one of the two changes of a transaction, whose time equals its zxid.
func change(zxid int64, index int) *message.Message {
	txn := &sdk.Transaction{Zxid: zxid, Changes: []sdk.Change{{Kind: sdk.Created, Path: "/a"}, {Kind: sdk.Created, Path: "/b"}}}
	msg := message.Format{Prefix: "grove"}.Change(txn, index)
	msg.Time = zxid
	return msg
}

// beginsWith checks which change is the first that a term lets plain subscribers hear.
func beginsWith(t *testing.T, term *Term, zxid int64, index int) {
	t.Helper()
	for z := int64(1); z < 200; z++ {
		for i := range 2 {
			if want := z < zxid || z == zxid && i < index; term.Heard(change(z, i)) != want {
				t.Fatalf("change %d of transaction %d counts as heard: %v", i, z, !want)
			}
		}
	}
}

func TestSuccessorContinuesAfterTheLastBatch(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		for _, successor := range []string{"b", "c"} { // only one of them has noted the batch
			c := newCrew(t, "a", "b", "c")
			first := c.lead("a")
			beginsWith(t, first, 1, 0)
			c.announce(first, change(7, 0).At)
			beginsWith(t, first, 7, 1)
			c.kill("a")
			beginsWith(t, c.lead(successor), 7, 1)
		}
	})
}

// The cluster shrinks to the leader, which must stop asking the former members.
func TestTermEndsWhenTheStreamLosesItsReplicas(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		c := newCrew(t, "a", "b", "c")
		first := c.lead("a")
		c.announce(first, change(7, 0).At)
		c.kill("b")
		c.kill("c")
		c.alone.Store(true)
		select {
		case <-first.Life().Done():
		case <-time.After(time.Minute):
			t.Fatal("the term goes on")
		}
		second := c.lead("a")
		beginsWith(t, second, 7, 1)
		c.announce(second, change(8, 0).At)
	})
}

func TestLeaderTurnsToAnotherMemberForItsNotes(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		c := newCrew(t, "a", "b", "c")
		term := c.lead("a")
		noter, other := term.noters[0], term.noters[1]
		c.kill(noter)
		c.announce(term, message.After(9))
		if got := c.members[other].Ledger.claim("").Sent; got != markOf(message.After(9)) {
			t.Errorf("%s has noted %v", other, got)
		}
	})
}

func TestDeposedLeaderAnnouncesNothing(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		c := newCrew(t, "a", "b", "c")
		deposed := c.lead("a")
		c.kill("a") // it hears no claim, and can still send
		c.lead("b")
		if err := deposed.Announce(message.After(5)); err == nil {
			t.Error("two terms may send to plain subscribers")
		}
	})
}

func TestBatchThatWasNeverSentIsHeardLater(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		c := newCrew(t, "a", "b", "c")
		term := c.lead("a")
		c.announce(term, message.After(3))
		c.kill("b")
		c.kill("c")
		if err := term.Announce(message.After(5)); err == nil {
			t.Fatal("the leader sends without a majority")
		}
		_ = term.End()
		c.start("b", 0)
		beginsWith(t, c.lead("a"), 4, 0)
	})
}

func TestRestartedMajoritySkipsWhatIsOlder(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		c := newCrew(t, "a", "b", "c")
		for id, zxid := range map[string]int64{"a": 30, "b": 20, "c": 60} {
			c.kill(id)
			c.start(id, zxid)
		}
		term := c.lead("c")
		if len(term.known) == 3 { // a and b are a majority that has run since 30
			beginsWith(t, term, 30, 0)
		} else {
			beginsWith(t, term, 60, 0)
		}
	})
}

func TestClockThatIsAheadHidesNoNewChange(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		c := newCrew(t)
		for id := range c.leaders {
			c.start(id, 1000)
		}
		beginsWith(t, c.lead("a"), 101, 0)
	})
}

func TestSnapshotIsHeardAtThePlaceOfItsGap(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		c, format := newCrew(t, "a", "b", "c"), message.Format{Prefix: "grove"}
		term := c.lead("a")
		c.announce(term, format.Gap(0, 9, true).At)
		if term.Heard(format.SnapshotEnd(9, 0)) || !term.Heard(format.Gap(0, 8, false)) {
			t.Error("only a marker with a smaller zxid takes a subscriber back")
		}
	})
}

// Members that still move their own streams replicate the stream, and do not answer.
func TestLeaderRelaxesUntilAMajorityAnswers(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		c := newCrew(t, "a")
		term := c.lead("a")
		c.announce(term, message.After(3))
		c.start("b", 0)
		<-term.Life().Done()
		if err := term.End(); !errors.Is(err, ErrChanged) {
			t.Errorf("the term has ended with %v", err)
		}
		beginsWith(t, c.lead("a"), 4, 0)
	})
}

func TestLeaderWithoutAQuorumBeginsNoTerm(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		c := newCrew(t, "a")
		c.silent.Store(true)
		c.leaders["a"].Store(true)
		ctx, cancel := context.WithTimeout(t.Context(), 2*claimTimeout)
		defer cancel()
		if _, _, err := c.members["a"].Lead(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Lead returns %v", err)
		}
	})
}

// A client can make JetStream send a node's data to any subject, with no reply subject or with that of an acknowledgement.
func TestMemberIgnoresWhatJetStreamDelivers(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		c := newCrew(t, "a", "b", "c")
		conn := c.members["a"].Conn
		forged := call{notes: notes{Sent: mark{Zxid: 150}}}.encode()
		for _, reply := range []string{"", "$JS.ACK.GROVE.mine.1.1.1.1.0"} {
			if err := conn.PublishMsg(&nats.Msg{Subject: subjectOf(askLedger, "b"), Reply: reply, Data: forged}); err != nil {
				t.Fatal(err)
			}
		}
		answers := c.members["a"].askAll(t.Context(), askLedger, call{Claim: true}, []string{"b"}, time.Minute) // follows them
		if !slices.Equal(answers, []call{{From: "b"}}) {
			t.Errorf("b answers %v", answers)
		}
	})
}
