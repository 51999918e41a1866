package session_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/grove-coordination/grove/core/admit/footprint"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// reading is a node whose validator reads the old data of every write.
type reading struct {
	*fakeNode
	session.OpenGate
	seen []string
}

func (n *reading) JudgeEagerly(_ context.Context, _ []sdk.Identity, op *sdk.Op, pending footprint.Pending) session.Verdict {
	if pending.Changes(footprint.Key{Path: op.Path}) {
		return session.Verdict{Early: true}
	}
	n.seen = append(n.seen, op.Path+"="+n.data[op.Path])
	return session.Verdict{Guards: []txn.Guard{{Kind: txn.GuardNode, Path: op.Path}}}
}

func TestIndependentWritesOverlapAndDependentOnesWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := &reading{fakeNode: newFakeNode()}
		node.served = session.NewServed(node, sdk.SessionInfo{ID: 7}, 0, 1, session.DefaultWindow, nil)
		for i, path := range []string{"/a", "/b", "/b", "/c"} {
			if op := set(path, fmt.Append(nil, i)); node.served.Submit(t.Context(), uint64(i), &op) != nil {
				t.Fatal("the session has ended")
			}
		}
		for _, want := range []string{"[/a= /b=]", "[/a= /b= /b=1 /c=]"} {
			if synctest.Wait(); fmt.Sprint(node.seen) != want || len(node.log) != 2 {
				t.Fatalf("judged %v, want %s; %d writes are in the log", node.seen, want, len(node.log))
			}
			node.apply(t)
			node.apply(t)
		}
		if got := node.poll(); got != "0: ok zxid=1\n1: ok zxid=2\n2: ok zxid=3\n3: ok zxid=4\n" {
			t.Error(got)
		}
	})
}
