package main

import (
	"context"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// restoredLease answers as a cluster in which this lease comes from a backup.
type restoredLease int64

func (r restoredLease) CallAll(_ context.Context, ops ...sdk.Op) ([]sdk.Message, error) {
	if ops[0].Lease == int64(r) {
		return []sdk.Message{{Code: sdk.CodeNodeExists}, {Code: sdk.CodeNoLease}}, nil
	}
	return make([]sdk.Message, len(ops)), nil
}

func TestKeyGetsASpareLeaseAfterARestore(t *testing.T) {
	stale := leaseFor(time.Now(), time.Hour)
	key := &entry{key: "a", path: "/a", value: []byte("1"), written: true, lease: stale, newLease: true}
	write := &tx{ctx: t.Context(), tree: restoredLease(stale), order: []*entry{key}}
	err := write.commit()
	want, _ := endOf(stale)
	end, ours := endOf(key.lease)
	if err != nil || !ours || !end.Equal(want) {
		t.Errorf("the key ends at %v, want %v: %v", end, want, err)
	}
}
