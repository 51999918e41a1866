package session_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/sdk"
)

// slow is a node on which a reconfiguration takes its time.
type slow struct {
	*fakeNode
	takes time.Duration
}

func (n *slow) JudgeLater(op *sdk.Op) bool { return op.Kind == sdk.OpReconfig }

func (n *slow) Judge(ctx context.Context, _ int64, _ []sdk.Identity, _ *sdk.Op) session.Verdict {
	select {
	case <-time.After(n.takes):
	case <-ctx.Done():
	}
	return session.Verdict{Refusal: &sdk.Rejection{Op: -1, Code: sdk.CodeBadArguments}}
}

// TestPingBehindReconfiguration: a ping is answered in its turn, but in time for a client that would give the connection
// up.
func TestPingBehindReconfiguration(t *testing.T) {
	for takes, want := range map[time.Duration][]uint64{time.Second: {1, 2, 3}, time.Minute: {2, 1, 3}} {
		synctest.Test(t, func(t *testing.T) {
			node := &slow{fakeNode: newFakeNode(), takes: takes}
			served := session.NewServed(node, sdk.SessionInfo{ID: 7, Timeout: 12 * time.Second}, 0, 1, session.DefaultWindow, nil)
			for i, op := range []sdk.Op{{Kind: sdk.OpReconfig, Members: new(sdk.Reshape)}, {Kind: sdk.OpPing}, {Kind: sdk.OpWhoAmI}} {
				if err := served.Submit(t.Context(), uint64(i+1), &op); err != nil {
					t.Fatal(err)
				}
			}
			var got []uint64
			dst := make([]sdk.Message, 1)
			for range want {
				if _, err := served.Next(t.Context(), dst); err != nil {
					t.Fatal(err)
				}
				got = append(got, dst[0].Cookie)
			}
			if !slices.Equal(got, want) {
				t.Errorf("a reconfiguration takes %v: replies %v, want %v", takes, got, want)
			}
		})
	}
}
