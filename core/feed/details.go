package feed

import (
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// details holds what a chunk keeps of a transaction only with Limits.Details, or in a counted subtree.
type details struct {
	writer   *sdk.Writer
	previous *sdk.Previous // of a packed change
	counted  *sdk.Counted  // of a packed change
}

// The bytes counted for details beside their texts and data.
const (
	writerOverhead   = 80
	userOverhead     = 24
	previousOverhead = 32
	countedCost      = 96
)

// writerCost returns the bytes that a writer, which may be nil, adds to a window.
func writerCost(w *sdk.Writer) int64 {
	if w == nil {
		return 0
	}
	n := writerOverhead + len(w.Address)
	for _, user := range w.Users {
		n += userOverhead + len(user)
	}
	return int64(n)
}

// previousCost returns the bytes that previous data, which may be nil, adds to a window.
func previousCost(p *sdk.Previous) int64 {
	if p == nil {
		return 0
	}
	return previousOverhead + int64(len(p.Data))
}

// RemoveDetails removes the writers and the previous data from transactions that a window has returned. It copies a list of
// changes before it changes it, because the window may share the list.
func RemoveDetails(transactions []sdk.Transaction) {
	for i := range transactions {
		t := &transactions[i]
		t.Writer = nil
		if !slices.ContainsFunc(t.Changes, func(c sdk.Change) bool { return c.Previous != nil }) {
			continue
		}
		t.Changes = slices.Clone(t.Changes)
		for j := range t.Changes {
			t.Changes[j].Previous = nil
		}
	}
}
