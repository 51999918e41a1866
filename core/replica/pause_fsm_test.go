package replica

import (
	"log/slog"
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/peer"
)

// A follower runs out of memory in the middle of the entries that it applies early. It has room again before raft passes
// them on, and applies each of them once.
func TestHaltDuringEarlyApplyRepeatsNothing(t *testing.T) {
	m, full := new(testMachine), true
	f := &fsm{machine: m, logger: slog.New(slog.DiscardHandler), transport: new(peer.Transport), halt: halt{changed: func(error) {}}}
	f.unapplied.overfull = func() bool { return full && len(m.records) >= manyRecords }
	logs := []*raft.Log{
		{Index: 1, Term: 1, Data: packed(1, 10, slices.Repeat([]string{"early"}, manyRecords)...)},
		{Index: 2, Term: 1, Data: packed(1, 10, "late")},
	}
	f.applyAhead(logs)
	full = false
	must(t, f.continueFromDisk(nil, nil))
	if f.ApplyBatch(logs); len(m.records) != manyRecords+1 {
		t.Errorf("%d records are applied, want %d", len(m.records), manyRecords+1)
	}
}
