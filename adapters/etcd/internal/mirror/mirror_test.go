package mirror

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

func newMirror(maxHistory int64) *Mirror { return New(slices.Values([]*Value(nil)), 1, maxHistory) }

// write applies a revision that puts keys, and deletes those that begin with a minus sign.
func (m *Mirror) write(number int64, keys ...string) {
	r := Revision{Number: number, Zxid: number}
	for _, key := range keys {
		v := &Value{Key: strings.TrimPrefix(key, "-"), Value: sdk.Value{Revisions: sdk.Revisions{Modified: number}}}
		if v.Key == key {
			v.Writes, v.Data = 1, make([]byte, 100)
		}
		r.Values = append(r.Values, v)
	}
	m.Apply([]Revision{r}, number)
}

func TestHistoryIsBoundedAndItsEndIsACompaction(t *testing.T) {
	m := newMirror(10_000)
	slow := m.Subscribe()
	slow.Watch(sdk.KeyPrefix("k"), 0)
	for number := int64(2); number < 1000; number += 2 {
		m.write(number, fmt.Sprint("k", number))
		m.write(number+1, fmt.Sprint("-k", number))
	}
	m.Read(func(view View) {
		if usage := view.Usage(); usage.Keys != 0 || usage.History > 10_000 || usage.History < 9_000 || m.keys.Len() > 50 || len(m.log) > 100 {
			t.Errorf("the mirror has %+v, %d entries and %d revisions", usage, m.keys.Len(), len(m.log))
		}
		if batch, _ := slow.Next(); batch.Compacted != view.Floor() || view.Floor() < 900 {
			t.Errorf("the slow watcher gets %+v at the floor %d", batch, view.Floor())
		}
	})
}

func TestAPinOutlastsACompaction(t *testing.T) {
	m := newMirror(1 << 20)
	m.write(2, "a")
	var pin Pin
	m.Read(func(view View) { pin = view.Pin(0) })
	m.write(3, "-a")
	m.write(4, "b")
	m.Compact(4)
	m.Read(func(view View) {
		if view.Floor() != 4 || view.RevisionAt(3, pin) != 3 || view.Get("a", 2) == nil {
			t.Error("the pinned revisions are gone")
		}
	})
	pin.Release()
	if m.write(5, "b"); m.keys.Len() != 1 {
		t.Error("the deleted key stays after the release")
	}
}

func TestSkippedRevisionsEndEarlierWatchers(t *testing.T) {
	m := newMirror(1 << 20)
	m.write(2, "a")
	m.write(1000, "a")
	s := m.Subscribe()
	s.Watch(sdk.KeySpan{Start: "a"}, 7) // a revision of the history that was replaced
	if batch, _ := s.Next(); batch.Compacted != 1000 {
		t.Errorf("the watcher gets %+v", batch)
	}
}

func TestProgressFollowsTheEventsOfWholeRevisions(t *testing.T) {
	m := newMirror(1 << 30)
	s := m.Subscribe()
	s.Watch(sdk.KeySpan{Start: "a", End: "c"}, 0)
	const last = 2 * batchEvents
	for number := int64(2); number <= last; number++ {
		m.write(number, "a", "b", "b2", "c")
	}
	for reached := int64(1); reached < last; {
		if revision, ok := s.ProgressOfAll(); ok {
			t.Fatalf("the progress is %d after the events of %d", revision, reached)
		}
		batch, _ := s.Next()
		if int64(len(batch.Events)) != 3*(batch.Revision-reached) || len(batch.Events) > batchEvents+2 {
			t.Fatalf("%d events lead from revision %d to %d", len(batch.Events), reached, batch.Revision)
		}
		reached = batch.Revision
	}
	if revision, ok := s.ProgressOfAll(); !ok || revision != last {
		t.Errorf("the progress is %d, %t", revision, ok)
	}
}
