package revisions

import (
	"errors"
	"fmt"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

func TestAnUntouchedRangeOutlastsALongHistoryAndIsSearchedOnce(t *testing.T) {
	b := newBench(t, 1<<20, 0)
	b.write([]byte{1}, "/pods/a", "/pods/gone", "/queue")
	b.write(nil, "/pods/gone")
	after := b.newest.revision
	var leases []string
	for i := range 1000 {
		leases = append(leases, fmt.Sprint("/leases/", i))
	}
	for range 300 {
		b.write([]byte{1}, leases...)
	}
	b.write(nil, "/queue")
	until := b.newest.revision
	b.write(nil, "/pods/a")
	prove := func(claim Undeleted) error {
		s := &scan{archive: b.Archive, history: b.history, at: position{claim.After, 0}}
		return s.prove(t.Context(), []Undeleted{claim})
	}

	pods := sdk.KeyPrefix("/pods/")
	if err := prove(Undeleted{pods, after, until}); err != nil {
		t.Fatalf("the first page: %v", err)
	}
	b.work.events.Store(0)
	if err := prove(Undeleted{sdk.KeySpan{Start: "/pods/b", End: pods.End}, after, until}); err != nil || b.work.events.Load() > 0 {
		t.Errorf("the second page takes %d events: %v", b.work.events.Load(), err)
	}
	for _, claim := range []Undeleted{
		{pods, after - 1, until}, {pods, after, until + 1}, {sdk.KeySpan{Start: "/pods/b", End: "/r"}, after, until},
		{sdk.KeySpan{Start: "/queue"}, after, until},
	} {
		for range 2 {
			if _, compacted := errors.AsType[*sdk.KeysCompactedError](prove(claim)); !compacted {
				t.Errorf("%+v counts as true", claim)
			}
		}
	}
}
