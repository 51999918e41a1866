package zookeeper

import (
	"bytes"
	"io"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/grove-coordination/grove/adapters/zookeeper/internal/stats"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/budget"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// heldSession is a session that is held up. Its value says whether it admits pings.
type heldSession bool

func (heldSession) Busy() bool        { return true }
func (heldSession) HeldUp() bool      { return true }
func (s heldSession) AdmitPing() bool { return bool(s) }

// A reply from a member without its lease would let the client trust a lock that it may have lost.
func TestEarlyPingsAreAnsweredOnceAndOnlyIfAdmitted(t *testing.T) {
	var sent []byte
	out := &outlet{stats: new(stats.Conn), atOnce: func(frames []byte) int {
		sent = append(sent, frames...)
		return len(frames)
	}}
	reply := wire.AppendReply(nil, wire.XidPing, &sdk.Message{Kind: sdk.OpPing})
	for _, step := range []struct {
		arrived int64
		admits  heldSession
		replies int
	}{{2, false, 0}, {2, true, 2}, {2, true, 0}, {3, false, 0}, {3, true, 1}} {
		sent = nil
		out.answerPings(step.arrived, step.admits)
		if !bytes.Equal(sent, bytes.Repeat(reply, step.replies)) {
			t.Errorf("%+v: the client got %d replies", step, len(sent)/len(reply))
		}
	}
}

func TestPingsAreCountedHoweverTheyArrive(t *testing.T) {
	ping, _ := wire.AppendRequest(nil, wire.XidPing, &sdk.Op{Kind: sdk.OpPing})
	write, _ := wire.AppendRequest(nil, 1, &sdk.Op{Kind: sdk.OpSetData, Path: "/a", Data: ping})
	greeting := wire.AppendConnectRequest(nil, &wire.ConnectRequest{LastZxidSeen: int64(sdk.OpPing) << 32})
	stream := slices.Concat(greeting, ping, write, ping, ping, write, []byte{0x80, 0, 0, 0}, ping, ping)
	for size := 1; size <= len(stream); size++ {
		var c pingCounter
		for part := range slices.Chunk(stream, size) {
			c.scan(part)
		}
		if c.count.Load() != 3 {
			t.Errorf("%d pings in parts of %d bytes", c.count.Load(), size)
		}
	}
}

func TestReadAheadKeepsItsLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sent := bytes.Repeat([]byte("seven b"), maxAhead/6)
		var total atomic.Int64
		var all []*readAhead
		for _, want := range []int64{maxAhead, totalAhead, totalAhead + ownAhead} {
			r := newReadAhead(bytes.NewReader(sent), &total)
			all = append(all, r)
			r.want(true)
			synctest.Wait()
			if got := total.Load(); got < want || got > want+3*aheadChunk {
				t.Errorf("%d connections hold %d bytes, want %d", len(all), got, want)
			}
		}
		got := make([]byte, 2*ownAhead)
		if _, err := io.ReadFull(all[2], got); err != nil || !bytes.HasPrefix(sent, got) {
			t.Errorf("the reader has got other bytes: %v", err)
		}
		all[0].close()
		all[1].close()
		if total.Load() != 0 {
			t.Errorf("%d bytes are left", total.Load())
		}
	})
}

func TestReadAheadStaysWithinTheBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		memory := budget.New(1 << 20)
		r := newReadAhead(bytes.NewReader(make([]byte, 2<<20)), new(atomic.Int64))
		r.hold = memory.Open("", nil).Hold()
		r.want(true)
		synctest.Wait()
		held := memory.Used(sdk.ForWork)
		r.close()
		if left := memory.Used(sdk.ForWork); held != memory.ClientLimit() || left != 0 {
			t.Errorf("the connection has held %d bytes, and leaves %d", held, left)
		}
	})
}
