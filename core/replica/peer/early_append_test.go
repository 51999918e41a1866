package peer

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// Every disk needs 10 ms for a write. A client waits 10 ms for its entry, because the leader and the follower write at the
// same time. Without early appends it waits 20 ms.
func TestLeaderAndFollowerWriteAtTheSameTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const writeTime = 10 * time.Millisecond
		n := newNetwork(t)
		both := []*server{newServer(t, "n1", members("n1", "n2")), newServer(t, "n2", members("n1", "n2"))}
		for _, s := range both {
			s.store.writeTime = writeTime
			s.start(t, n, nil)
		}
		leader, _ := leaderOf(t, both...)
		wait(time.Second) // the follower has everything
		measure := func() time.Duration {
			start := time.Now()
			leader.apply(t, "x")
			return since(start)
		}
		measure() // raft's own message tells the transport what the follower has
		for range 5 {
			if took := measure(); took != writeTime {
				t.Errorf("a client waited %v, want %v", took, writeTime)
			}
		}
		leader.transport.StopLeading()
		if took := measure(); took != 2*writeTime {
			t.Errorf("without early appends a client waited %v, want %v", took, 2*writeTime)
		}
	})
}

// earlyTest has the early appends of a leader in term 1 to the follower n2, which the test plays, and raft's pipeline to n2,
// whose other end the test plays too. The follower has the entries 1 to 5, of which 4 are committed.
type earlyTest struct {
	transport *Transport
	messages  chan *raft.AppendEntriesRequest  // sent early
	replies   chan *raft.AppendEntriesResponse // to them; nil: the reply is lost
	pipeline  *pipeline
	inner     *innerPipeline
	stop      func() // the node does not lead any more
}

// innerPipeline is the one of raft's own transport. It remembers what raft sends to the follower itself.
type innerPipeline struct {
	sent   []uint64 // the last entry of each message
	closed chan struct{}
	once   sync.Once
}

var _ raft.AppendPipeline = (*innerPipeline)(nil)

func (p *innerPipeline) AppendEntries(req *raft.AppendEntriesRequest, _ *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	p.sent = append(p.sent, (&earlyReply{req: req}).last())
	return nil, nil
}
func (p *innerPipeline) Consumer() <-chan raft.AppendFuture { return nil }
func (p *innerPipeline) Close() error                       { p.once.Do(func() { close(p.closed) }); return nil }

func startEarlyTest(t *testing.T) *earlyTest {
	e := &earlyTest{
		transport: new(Transport), messages: make(chan *raft.AppendEntriesRequest), replies: make(chan *raft.AppendEntriesResponse),
		inner: &innerPipeline{closed: make(chan struct{})},
	}
	e.pipeline = newPipeline(e.transport, "n2", e.inner)
	ctx, stop := context.WithCancel(t.Context())
	e.stop = stop
	pass := func(req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
		e.messages <- req
		reply := <-e.replies
		if reply == nil {
			return errors.New("lost")
		}
		*resp = *reply
		return nil
	}
	f, out := newEarlyFollower("n2", raft.AppendEntriesRequest{Term: 1}), newRelay()
	f.use(out)
	f.commit = 4
	context.AfterFunc(ctx, func() { f.use(nil) })
	e.transport.running.Go(func() { out.run(ctx, pass, f.replied) })
	e.transport.appends.Store(&earlyAppends{term: 1, followers: []*earlyFollower{f}})
	e.followerHas(5)
	t.Cleanup(func() {
		stop()
		_ = e.pipeline.Close()
		e.transport.Wait()
	})
	return e
}

// entries makes entries of term 1.
func entries(first, last uint64) (list []*raft.Log) {
	for i := first; i <= last; i++ {
		list = append(list, &raft.Log{Index: i, Term: 1})
	}
	return list
}

// followerHas says that raft has brought the follower up to an entry with an ordinary message.
func (e *earlyTest) followerHas(last uint64) {
	e.transport.noteReply("n2", &raft.AppendEntriesRequest{Term: 1, Entries: entries(last, last)}, &raft.AppendEntriesResponse{Success: true})
}

// raftSends has raft send its own message with entries.
func (e *earlyTest) raftSends(t *testing.T, first, last uint64) {
	t.Helper()
	if _, err := e.pipeline.AppendEntries(&raft.AppendEntriesRequest{Term: 1, Entries: entries(first, last)}, new(raft.AppendEntriesResponse)); err != nil {
		t.Errorf("raft sends the entries %d to %d: %v", first, last, err)
	}
}

// wantSentEarly checks the next message that is sent early.
func (e *earlyTest) wantSentEarly(t *testing.T, first, last uint64) {
	t.Helper()
	synctest.Wait()
	select {
	case req := <-e.messages:
		if req.Term != 1 || req.PrevLogEntry != first-1 || req.PrevLogTerm != 1 || req.LeaderCommitIndex != 4 ||
			uint64(len(req.Entries)) != last-first+1 || req.Entries[0].Index != first || endOf(req.Entries).index != last {
			t.Errorf("sent early: %+v, want the entries %d to %d", req, first, last)
		}
	default:
		t.Errorf("nothing was sent early, want the entries %d to %d", first, last)
	}
}

func (e *earlyTest) wantNothingSentEarly(t *testing.T) {
	t.Helper()
	synctest.Wait()
	select {
	case req := <-e.messages:
		t.Errorf("sent early: %+v, want nothing", req)
	default:
	}
}

// wantRaftGets checks the replies that raft has got since the last check: the last entry of each message and the follower's
// reply.
func (e *earlyTest) wantRaftGets(t *testing.T, want ...raftReply) {
	t.Helper()
	synctest.Wait()
	var got []raftReply
	for len(e.pipeline.Consumer()) > 0 {
		f := <-e.pipeline.Consumer()
		got = append(got, raftReply{(&earlyReply{req: f.Request()}).last(), f.Response().Success, f.Response().Term})
	}
	if !slices.Equal(got, want) {
		t.Errorf("raft has got the replies %+v, want %+v", got, want)
	}
}

type raftReply struct {
	last    uint64
	success bool
	term    uint64
}

// The log writes the entries 6 and 7, and they are sent early. While the message is on its way, the log writes 8 and 9, and
// raft sends its own messages with the same entries. They are not sent again: raft gets the follower's replies to the early
// messages, and none before the follower has replied.
func TestReplyToEarlyMessageAnswersRaft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := startEarlyTest(t)
		e.transport.BeforeAppend(entries(6, 7))
		e.wantSentEarly(t, 6, 7)
		e.transport.BeforeAppend(entries(8, 8))
		e.transport.BeforeAppend(entries(9, 9))
		e.raftSends(t, 6, 7)
		e.raftSends(t, 8, 9)
		e.wantRaftGets(t)
		e.replies <- &raft.AppendEntriesResponse{Term: 1, Success: true}
		e.wantRaftGets(t, raftReply{7, true, 1})
		e.wantSentEarly(t, 8, 9)
		e.replies <- &raft.AppendEntriesResponse{Term: 1, Success: true}
		e.wantRaftGets(t, raftReply{9, true, 1})
		if len(e.inner.sent) != 0 {
			t.Errorf("raft has sent the entries up to %d again", e.inner.sent)
		}
	})
}

// The early message with entry 6 is lost. Raft gets that as the reply to its own message, and has to send the entries
// itself. Nothing is sent early until the follower has everything that the log has; then early messages start again.
func TestNothingIsSentEarlyBehindALostMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := startEarlyTest(t)
		e.transport.BeforeAppend(entries(6, 6))
		e.wantSentEarly(t, 6, 6)
		e.raftSends(t, 6, 6)
		e.transport.BeforeAppend(entries(7, 7))
		e.replies <- nil
		e.wantRaftGets(t, raftReply{6, false, 0})
		e.wantSentEarly(t, 7, 7) // it was on its way already, and the follower refuses it
		e.replies <- &raft.AppendEntriesResponse{Term: 1}
		synctest.Wait()
		e.transport.BeforeAppend(entries(8, 8))
		e.followerHas(6)
		e.transport.BeforeAppend(entries(9, 9))
		e.wantNothingSentEarly(t)
		e.raftSends(t, 7, 8)
		if !slices.Equal(e.inner.sent, []uint64{8}) {
			t.Errorf("raft has sent messages up to %d, want one up to 8", e.inner.sent)
		}
		e.followerHas(8)
		e.transport.BeforeAppend(entries(10, 10))
		e.wantSentEarly(t, 9, 10) // raft's replies are a round trip behind, so the follower also gets what it has missed
		e.replies <- &raft.AppendEntriesResponse{Term: 1, Success: true}
	})
}

// Another node leads in term 2, and the follower refuses the early message. Raft gets the new term, by which it stops to
// lead.
func TestRaftGetsTheTermOfARefusal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := startEarlyTest(t)
		e.transport.BeforeAppend(entries(6, 6))
		e.wantSentEarly(t, 6, 6)
		e.raftSends(t, 6, 6)
		e.replies <- &raft.AppendEntriesResponse{Term: 2}
		e.wantRaftGets(t, raftReply{6, false, 2})
	})
}

// The node stops to lead, or the members change, while an early message is on its way. Raft does not wait for the reply.
func TestRaftNeedNotWaitWhenEarlyMessagesStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := startEarlyTest(t)
		e.transport.BeforeAppend(entries(6, 6))
		e.wantSentEarly(t, 6, 6)
		e.raftSends(t, 6, 6)
		e.stop()
		e.wantRaftGets(t, raftReply{6, false, 0})
		e.raftSends(t, 6, 6)
		if !slices.Equal(e.inner.sent, []uint64{6}) {
			t.Errorf("raft has sent messages up to %d, want one up to 6", e.inner.sent)
		}
		e.replies <- &raft.AppendEntriesResponse{Term: 1, Success: true}
		e.transport.BeforeAppend(entries(7, 7))
		e.wantNothingSentEarly(t)
	})
}

// Another node leads in term 2 and sends entries. This node has not noticed yet that its own term is over. It writes them,
// and does not send them on.
func TestOnlyOwnEntriesAreSentEarly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := startEarlyTest(t)
		e.transport.BeforeAppend([]*raft.Log{{Index: 6, Term: 2}})
		e.wantNothingSentEarly(t)
	})
}

// The follower does not reply to a message, while the leader writes more entries. 4 MiB are on their way to the follower,
// in messages of at most 2 MiB. Each entry counts with its overhead. Raft sends the later entries.
func TestSlowFollowerIsLeftToRaft(t *testing.T) {
	for name, c := range map[string]struct {
		size  int
		count uint64
		want  []uint64 // the last entry of each message that waits
	}{"entries": {0, 40000, []uint64{5 + 32768}}, "bytes": {1 << 20, 100, []uint64{6 + 2, 5 + 4}}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				e := startEarlyTest(t)
				for i := range c.count {
					e.transport.BeforeAppend([]*raft.Log{{Index: 6 + i, Term: 1, Data: make([]byte, c.size)}})
					synctest.Wait() // the first entry is on its way
				}
				e.wantSentEarly(t, 6, 6)
				sent := uint64(6)
				for _, last := range c.want {
					e.replies <- &raft.AppendEntriesResponse{Term: 1, Success: true}
					e.wantSentEarly(t, sent+1, last)
					sent = last
				}
				e.raftSends(t, sent+1, 5+c.count)
				if !slices.Equal(e.inner.sent, []uint64{5 + c.count}) {
					t.Errorf("raft has sent messages up to %d, want one up to %d", e.inner.sent, 5+c.count)
				}
				e.replies <- &raft.AppendEntriesResponse{Term: 1, Success: true}
			})
		})
	}
}

// badNetwork does to the messages that are sent early what a bad network does: it loses one or its reply, delays it,
// delivers it twice, or delivers an old one after newer ones.
func badNetwork(seed uint64) func(raft.ServerID, Append) Append {
	var mu sync.Mutex
	random := rand.New(rand.NewPCG(seed, 0))
	return func(_ raft.ServerID, send Append) Append {
		var old *raft.AppendEntriesRequest
		return func(req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
			mu.Lock()
			fate, delay := random.IntN(8), time.Duration(random.IntN(int(time.Millisecond)))
			mu.Unlock()
			again := old
			old = req
			lost := new(raft.AppendEntriesResponse)
			switch fate {
			case 0, 1:
				return errors.New("lost")
			case 2:
				return errors.Join(errors.New("the reply was lost"), send(req, lost))
			case 3:
				_ = send(req, lost)
			case 4:
				if again != nil {
					_ = send(again, lost)
				}
			case 5:
				time.Sleep(delay)
			}
			return send(req, resp)
		}
	}
}

// Clients write to three servers with a bad network. Three times the leader is cut off in the middle, and started again. All
// servers end with the same entries in the same order, and every entry that a client got confirmed is among them.
func TestServersAgreeInABadNetwork(t *testing.T) {
	for seed := range uint64(5) {
		synctest.Test(t, func(t *testing.T) {
			n := newNetwork(t)
			bad := badNetwork(seed)
			var servers []*server
			start := func(s *server) {
				s.store.writeTime = 100 * time.Microsecond
				s.start(t, n, func(c *raft.Config, transport *Transport) {
					c.CommitTimeout, transport.WrapAppend = 10*time.Millisecond, bad
				})
			}
			for _, id := range []string{"n1", "n2", "n3"} {
				n.Slow(id, 2*time.Millisecond) // slower than a disk: the last entries of a lost leader are still on their way
				s := newServer(t, id, members("n1", "n2", "n3"))
				servers = append(servers, s)
				start(s)
			}
			var confirmed []string
			for round := range 3 {
				leader, followers := leaderOf(t, servers...)
				confirmed = append(confirmed, writeUntilLeaderIsLost(t, leader, round)...)
				leaderOf(t, followers...)
				leader.stop(t)
				start(leader)
			}
			leader, _ := leaderOf(t, servers...)
			leader.apply(t, "end")
			wait(time.Second)
			want := leader.texts()
			for _, s := range servers {
				if got := s.texts(); !slices.Equal(got, want) {
					t.Errorf("seed %d: %s has applied %d entries, the leader %s %d", seed, s.id, len(got), leader.id, len(want))
				}
			}
			for _, text := range confirmed {
				if !slices.Contains(want, text) {
					t.Errorf("seed %d: entry %q was confirmed and is lost", seed, text)
				}
			}
			if len(confirmed) == 0 {
				t.Errorf("seed %d: no entry was confirmed", seed)
			}
		})
	}
}

// writeUntilLeaderIsLost has ten clients write to the leader. After 50 ms its network fails, and it stops to lead half a
// second later.
func writeUntilLeaderIsLost(t *testing.T, leader *server, round int) (confirmed []string) {
	t.Helper()
	var mu sync.Mutex
	var clients sync.WaitGroup
	for client := range 10 {
		clients.Go(func() {
			for i := 0; ; i++ {
				text := fmt.Sprintf("%d/%d/%d", round, client, i)
				if leader.raft.Apply([]byte(text), 0).Error() != nil {
					return
				}
				mu.Lock()
				confirmed = append(confirmed, text)
				mu.Unlock()
			}
		})
	}
	time.Sleep(50 * time.Millisecond)
	if err := leader.port.Close(); err != nil {
		t.Error(err)
	}
	clients.Wait()
	return confirmed
}

// The follower has the entries up to 5, and restarts without its data. The leader connects again, and does not tell raft
// that the follower has them.
func TestFollowerOnANewConnectionMayHaveLostItsLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := startEarlyTest(t)
		e.transport.appends.Load().follower("n2").use(newRelay())
		e.raftSends(t, 4, 5)
		if e.wantRaftGets(t); !slices.Equal(e.inner.sent, []uint64{5}) {
			t.Errorf("raft has sent messages up to %d, want one up to 5", e.inner.sent)
		}
	})
}

// Two of raft's messages wait for the reply to an early one, as many as raft's own pipeline has on their way. Raft waits
// with the third until the follower has replied.
func TestThirdMessageOfRaftWaitsForAReply(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := startEarlyTest(t)
		e.transport.BeforeAppend(entries(6, 8))
		e.wantSentEarly(t, 6, 8)
		sent := 0
		go func() {
			for i := range uint64(3) {
				e.raftSends(t, 6+i, 6+i)
				sent++
			}
		}()
		synctest.Wait()
		if sent != maxWaiting {
			t.Errorf("raft has sent %d messages, want %d", sent, maxWaiting)
		}
		e.replies <- &raft.AppendEntriesResponse{Term: 1, Success: true}
		e.wantRaftGets(t, raftReply{6, true, 1}, raftReply{7, true, 1}, raftReply{8, true, 1})
	})
}

// Raft reads no replies any more. When 16 of them wait, the next one closes the pipeline, also raft's own, and raft's next
// message fails, so that raft makes a new pipeline. The leader still sends entries early: its log does not wait for raft.
func TestPipelineClosesWhenRaftReadsNoReplies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := startEarlyTest(t)
		appendOne := func(index uint64, toRaft bool) {
			e.transport.BeforeAppend(entries(index, index))
			e.wantSentEarly(t, index, index)
			if toRaft {
				e.raftSends(t, index, index)
			}
			e.replies <- &raft.AppendEntriesResponse{Term: 1, Success: true}
			synctest.Wait()
		}
		for i := range uint64(maxReplies + 1) {
			if isClosed(e.inner.closed) {
				t.Fatalf("closed when %d replies wait, want %d", i, maxReplies)
			}
			appendOne(6+i, true)
		}
		if !isClosed(e.inner.closed) {
			t.Fatalf("not closed after %d replies that raft has not read", maxReplies+1)
		}
		appendOne(7+maxReplies, false)
		_, err := e.pipeline.AppendEntries(&raft.AppendEntriesRequest{Term: 1, Entries: entries(30, 30)}, nil)
		if !errors.Is(err, raft.ErrPipelineShutdown) {
			t.Errorf("raft's next message: %v, want %v", err, raft.ErrPipelineShutdown)
		}
	})
}

// Raft sends a message without entries that follows entry 6, which the follower has not acknowledged yet. It waits for that
// ack. The next one is really sent.
func TestEmptyMessageOfRaftDoesNotOvertakeAnEntry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := startEarlyTest(t)
		sendEmpty := func(wantSent int) {
			t.Helper()
			_, err := e.pipeline.AppendEntries(&raft.AppendEntriesRequest{Term: 1, PrevLogEntry: 6}, new(raft.AppendEntriesResponse))
			if err != nil || len(e.inner.sent) != wantSent {
				t.Errorf("%d messages were really sent, want %d; error %v", len(e.inner.sent), wantSent, err)
			}
		}
		e.transport.BeforeAppend(entries(6, 6))
		e.wantSentEarly(t, 6, 6)
		sendEmpty(0)
		e.wantRaftGets(t)
		e.replies <- &raft.AppendEntriesResponse{Term: 1, Success: true}
		e.wantRaftGets(t, raftReply{6, true, 1})
		sendEmpty(1)
	})
}
