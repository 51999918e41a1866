package zookeeper

import (
	"bytes"
	"testing"

	"github.com/grove-coordination/grove/adapters/zookeeper/internal/stats"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/wire"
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
