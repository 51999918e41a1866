package core

import (
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

func TestActivityTellsOneWriterFromSeveralClients(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		first, second := openClient(t, n, sdk.Login{}), openClient(t, n, sdk.Login{})
		write := sdk.Op{Kind: sdk.OpSetData, Path: "/", Version: sdk.AnyVersion}
		twenty := func(do func()) (serial, other int64) {
			before := n.Activity()
			for range 20 {
				do()
			}
			after := n.Activity()
			return after.Serial - before.Serial, after.Other - before.Other
		}
		if serial, other := twenty(func() { first.must(write) }); serial <= other { // a new node writes a few records itself
			t.Errorf("one writer: %d serial, %d other", serial, other)
		}
		if serial, other := twenty(func() { second.must(write); first.must(write) }); serial > 2 || other < 38 {
			t.Errorf("two writers: %d serial, %d other", serial, other)
		}
		if serial, other := twenty(func() { first.must(sdk.Op{Kind: sdk.OpGetData, Path: "/"}) }); serial != 0 || other < 20 {
			t.Errorf("a reader: %d serial, %d other", serial, other)
		}
	})
}

func TestActivityTellsOfASnapshot(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		snapshot, err := machine{n}.Snapshot()
		if err != nil {
			t.Fatal(err)
		}
		during := n.Activity().Snapshot
		if snapshot.Release(); !during || n.Activity().Snapshot {
			t.Errorf("Snapshot is %v during a snapshot, and %v after it", during, n.Activity().Snapshot)
		}
	})
}
