package session_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/admit/footprint"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/sdk"
)

// contested is a node at which each write waits for its turn, and is then refused. No turn comes before the end of a stall.
type contested struct {
	*fakeNode
	session.OpenGate
	stallEnds    time.Time
	atConnection atomic.Int64 // writes for which Submit has asked for a turn
}

func (n *contested) TryTurn([]sdk.Identity, *sdk.Op) (func(bool), bool) {
	n.atConnection.Add(1)
	return nil, true
}

func (n *contested) AwaitTurn(ctx context.Context, _ []sdk.Identity, _ *sdk.Op) func(bool) {
	select {
	case <-time.After(max(time.Until(n.stallEnds), time.Millisecond)):
		return func(bool) {}
	case <-ctx.Done():
		return nil
	}
}

func (n *contested) JudgeEagerly(context.Context, []sdk.Identity, *sdk.Op, footprint.Pending) session.Verdict {
	return session.Verdict{Refusal: &sdk.Rejection{Op: -1, Code: sdk.CodeBadArguments}}
}

// A stall sends the writes of a pipeline beside its connection, where they cost more. They return although it never pauses.
func TestPipelineReturnsToItsConnectionAfterAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const depth = 20
		node := &contested{fakeNode: newFakeNode(), stallEnds: time.Now().Add(300 * time.Millisecond)}
		node.served = session.NewServed(node, sdk.SessionInfo{ID: 7}, 0, 1, depth, nil)
		defer node.served.End(sdk.ErrSessionClosed)
		go func() {
			for replies := make([]sdk.Message, depth); ; {
				if _, err := node.served.Next(t.Context(), replies); err != nil {
					return
				}
			}
		}()
		pipeline := func(span time.Duration) (writes, atConnection int64) {
			for start := time.Now(); time.Since(start) < span; writes++ {
				if err := node.served.Submit(t.Context(), 1, new(set("/a", nil))); err != nil {
					t.Fatal(err)
				}
			}
			return writes, node.atConnection.Swap(0)
		}
		if writes, atConnection := pipeline(time.Second); atConnection != 1 {
			t.Errorf("behind the stall, %d of %d writes have stayed at the connection", atConnection, writes)
		}
		pipeline(time.Second)
		if writes, atConnection := pipeline(time.Second); atConnection != writes {
			t.Errorf("later, only %d of %d have", atConnection, writes)
		}
	})
}
