//go:build slow

package coretest

import (
	"errors"
	"testing"
)

// The checks see what is wrong.
func TestBugsAreFound(t *testing.T) {
	for name, bug := range map[string]Bug{"early acknowledgement": EarlyAck, "stale read": Stale} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for seed := uint64(1); seed <= 100; seed++ {
				f := run(t, seed, bug)
				if err := f.Linearizable(checking); err != nil && !errors.Is(err, errNotChecked) || f.Broken() != nil {
					return
				}
			}
			t.Error("not found in a hundred runs")
		})
	}
}
