package replica

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/batch"
	"github.com/grove-coordination/grove/core/replica/peer"
)

// fakeRaft takes entries, and gives each the outcome that the test sends.
type fakeRaft struct {
	mu       sync.Mutex // guards entries
	entries  [][]string // the records of each
	outcomes chan error
}

func (r *fakeRaft) submit(entry []byte) outcome {
	_, _, records, err := batch.Decode(nil, entry)
	if err != nil {
		return func() error { return err }
	}
	var texts []string
	for _, record := range records {
		texts = append(texts, string(record))
	}
	r.mu.Lock()
	r.entries = append(r.entries, texts)
	r.mu.Unlock()
	return func() error { return <-r.outcomes }
}

func (r *fakeRaft) check(t *testing.T, want ...[]string) {
	t.Helper()
	synctest.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	if !slices.EqualFunc(r.entries, want, slices.Equal) {
		t.Errorf("raft got the entries %q, want %q", r.entries, want)
	}
}

// testProposer leads in term 7.
func testProposer() (*proposer, *fakeRaft) {
	r := &fakeRaft{outcomes: make(chan error)}
	return newProposer(7, 1<<20, time.Now, r.submit, func() {}, nil), r
}

func mustPropose(t *testing.T, p route, records ...string) {
	t.Helper()
	for _, r := range records {
		if err := p.Propose([]byte(r)); err != nil {
			t.Fatalf("propose %q: %v", r, err)
		}
		synctest.Wait()
	}
}

// committed tells the proposer that its newest entry is committed.
func (p *proposer) committed() {
	p.onCommit([]*raft.Log{{Type: raft.LogCommand, Term: p.term}})
	synctest.Wait()
}

// Records that arrive while an entry is on its way are packed into the next one.
func TestRecordsArePackedWhileAnEntryIsOnItsWay(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, r := testProposer()
		mustPropose(t, p, "a", "b", "c", "d")
		r.check(t, []string{"a"})
		r.outcomes <- nil
		r.check(t, []string{"a"}, []string{"b", "c", "d"})
		r.outcomes <- nil
		if !p.Close(errClosed) {
			t.Error("Close says that no record was proposed")
		}
	})
}

// Raft gets the next entry when the last one is committed, while that is applied, and no third one.
func TestNextEntryIsWrittenWhileTheLastIsApplied(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, r := testProposer()
		mustPropose(t, p, "a", "b")
		p.onCommit([]*raft.Log{{Type: raft.LogCommand, Term: 6}, {Type: raft.LogConfiguration, Term: 7}}) // not from this proposer
		r.check(t, []string{"a"})
		p.committed()
		r.check(t, []string{"a"}, []string{"b"})
		mustPropose(t, p, "c")
		p.committed() // "a" is still being applied
		r.check(t, []string{"a"}, []string{"b"})
		r.outcomes <- nil
		r.check(t, []string{"a"}, []string{"b"}, []string{"c"})
		go p.Close(errClosed)
		synctest.Wait()
		r.outcomes <- nil
		r.outcomes <- nil
	})
}

// After an entry that may be lost, raft gets no other, Propose fails, and the streams of followers are closed.
func TestNothingFollowsALostEntry(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, r := testProposer()
		follower := p.connect(t, "n2")
		mustPropose(t, p, "lost", "behind")
		lost := errors.New("leadership lost")
		r.outcomes <- lost
		r.check(t, []string{"lost"})
		if err := p.Propose(nil); !errors.Is(err, ErrNoLeader) {
			t.Errorf("propose after the loss: %v, want ErrNoLeader", err)
		}
		if _, err := follower.Read(make([]byte, 1)); err != io.EOF {
			t.Errorf("the follower reads %v, want the end of its stream", err)
		}
		if p.Close(errClosed); !errors.Is(p.Err(), lost) {
			t.Errorf("the proposer broke because of %v, want %v", p.Err(), lost)
		}
	})
}

// The loss of an entry that was submitted while the one before was applied is noticed too.
func TestLostEntryBehindOneThatIsApplied(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, r := testProposer()
		mustPropose(t, p, "applied", "lost")
		p.committed()
		mustPropose(t, p, "behind")
		r.outcomes <- nil
		synctest.Wait()
		if p.Err() != nil {
			t.Errorf("broken by an entry that was applied: %v", p.Err())
		}
		r.outcomes <- raft.ErrLeadershipLost
		r.check(t, []string{"applied"}, []string{"lost"})
		if p.Close(errClosed); !errors.Is(p.Err(), raft.ErrLeadershipLost) {
			t.Errorf("the proposer broke because of %v", p.Err())
		}
	})
}

// Close waits for the outcome of every entry that raft has got.
func TestCloseWaitsForEntriesInFlight(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, r := testProposer()
		mustPropose(t, p, "applied", "on its way")
		p.committed()
		closed := make(chan struct{})
		go func() { p.Close(errClosed); close(closed) }()
		for range 2 {
			synctest.Wait()
			if isClosed(closed) {
				t.Error("closed with an entry in flight")
			}
			r.outcomes <- nil
		}
		<-closed
	})
}

// connect opens the stream of a follower and gives the follower's end.
func (p *proposer) connect(t *testing.T, id string) net.Conn {
	t.Helper()
	here, there := net.Pipe()
	go p.serve(peer.NewFollowerStream(id, p.term, there), nil)
	if _, err := io.ReadFull(here, make([]byte, 1)); err != nil {
		t.Fatalf("the leader does not accept the stream: %v", err)
	}
	return here
}

// A follower that connects again first has its older stream closed: what it still sends there is not read.
func TestNewStreamClosesTheOldOne(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, r := testProposer()
		old := p.connect(t, "n2")
		fresh := p.connect(t, "n2")
		if _, err := old.Write([]byte("\x01\x05stale")); !errors.Is(err, io.ErrClosedPipe) {
			t.Errorf("write to the old stream: %v, want io.ErrClosedPipe", err)
		}
		if _, err := fresh.Write([]byte("\x01\x05fresh")); err != nil {
			t.Error(err)
		}
		r.check(t, []string{"fresh"})
		r.outcomes <- nil
		p.Close(errClosed)
	})
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// fill proposes records of a megabyte until there is no room.
func fill(t *testing.T, p route) {
	t.Helper()
	for i := 0; ; i++ {
		if err := p.Propose(make([]byte, 1<<20)); err != nil {
			if !errors.Is(err, ErrBusy) || i < batch.Resume>>20 {
				t.Fatalf("record %d: %v", i, err)
			}
			return
		}
	}
}

// A caller that got ErrBusy is told to try again when half of the queue is free, or when waiting is of no use.
func TestBusyCallersAreToldToTryAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, r := testProposer()
		if !isClosed(p.Room()) {
			t.Error("an empty queue has no room")
		}
		fill(t, p)
		room := p.Room()
		for applied := 0; !isClosed(room); applied++ {
			if applied > batch.MaxQueued>>20 {
				t.Fatal("no room although everything is applied")
			}
			r.outcomes <- nil
			synctest.Wait()
		}
		if waits := p.queue.Size(); waits >= batch.Resume || waits < batch.Resume-2<<20 {
			t.Errorf("told to try again when %d bytes wait, want about %d", waits, batch.Resume)
		}
		fill(t, p)
		room = p.Room()
		go p.Close(errClosed)
		synctest.Wait()
		if !isClosed(room) || !isClosed(p.Room()) {
			t.Error("callers wait for room in a proposer that is closed")
		}
		r.outcomes <- nil
	})
}

// While records that are proposed on the leader fill its queue, those of followers still get in, up to a limit, and more
// when some of these are applied.
func TestFollowersGetInWhileTheLeaderIsBusy(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, r := testProposer()
		fill(t, p)
		forwarded := 0
		go func() {
			for p.forward("n2", make([]byte, 1<<20)) == nil {
				forwarded++
			}
		}()
		synctest.Wait()
		if forwarded != maxForwarded>>20 {
			t.Errorf("%d MiB taken of a follower, want %d", forwarded, maxForwarded>>20)
		}
		for applied := 0; forwarded < 2*maxForwarded>>20; applied++ {
			if applied > 2*batch.MaxQueued>>20 {
				t.Fatalf("%d MiB taken of a follower when everything is applied", forwarded)
			}
			r.outcomes <- nil
			synctest.Wait()
			if p.Propose(make([]byte, 1<<20)) != nil && p.queue.Size() < batch.MaxQueued-2<<20 {
				t.Fatal("the records of a follower leave no room for those of the leader")
			}
			synctest.Wait()
		}
		go p.Close(errClosed)
		synctest.Wait()
		r.outcomes <- nil
	})
}

// share gives the same result as counting each byte.
func TestShare(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	var queue []bool // for each byte, whether it came from the source
	var s share
	for taken := 0; taken < 10_000; {
		size, fromSource := 1+random.IntN(5), random.IntN(2) == 0
		queue = append(queue, slices.Repeat([]bool{fromSource}, size)...)
		if fromSource {
			s.add(taken+len(queue), size)
		}
		for len(queue) > 50 {
			n := 1 + random.IntN(len(queue))
			queue, taken = queue[n:], taken+n
			s.take(taken)
		}
		want := 0
		for _, fromSource := range queue {
			if fromSource {
				want++
			}
		}
		if s.size != want {
			t.Fatalf("%d bytes, want %d", s.size, want)
		}
	}
}

// A new stream to a leader is delayed more and more while streams break at once, and not after one that lasted.
func TestStreamsThatBreakAtOnceAreDelayed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, took := new(router), time.Duration(0)
		for range 100 {
			pause := s.nextPause()
			time.Sleep(pause)
			took += pause
			s.connected = time.Now()
		}
		if took < 90*peer.MaxPause {
			t.Errorf("a hundred streams within %v", took)
		}
		time.Sleep(time.Second + 1)
		if got := s.nextPause(); got != 0 {
			t.Errorf("a delay of %v after a stream that lasted", got)
		}
	})
}

// A burst of records on a node becomes few entries.
func BenchmarkPropose(b *testing.B) {
	p, r := testProposer()
	go func() {
		for {
			r.outcomes <- nil
		}
	}()
	record := fmt.Appendf(nil, "%0100d", 1)
	for b.Loop() {
		for p.Propose(record) != nil {
			<-p.Room()
		}
	}
}
