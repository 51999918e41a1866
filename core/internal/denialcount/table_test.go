package denialcount

import (
	"fmt"
	"testing"
)

func denial(owner, user, writer, path, reason string) Row[int] {
	return Row[int]{
		Scope: Scope{Owner: owner, Rule: "few", Definition: "a"}, User: user, Writer: writer, Path: path, Reason: reason,
		Count: 1, Version: 5, Bytes: maxBytes / 64,
	}
}

func TestFloodLeavesRareWriters(t *testing.T) {
	for name, flood := range map[string]struct {
		row       func(n string) Row[int]
		logged    int
		overflows bool
	}{
		"equal writes":   {func(string) Row[int] { return denial("", "web", "", "/a", "r") }, 1, false},
		"numbered paths": {func(n string) Row[int] { return denial("", "web", "", "/a"+n, "r") }, 5, false},
		"paths":          {func(n string) Row[int] { return denial("", "web", "", n+"/a", "r") }, 17, false},
		"reasons":        {func(n string) Row[int] { return denial("", "web", "", "/a", n) }, 5, false},
		"both":           {func(n string) Row[int] { return denial("", "web", "", n+"/a", n) }, 33, false},
		"addresses":      {func(n string) Row[int] { return denial("", "web", n, "/a", "r") }, 63, true},
		"another team":   {func(n string) Row[int] { return denial("blue", n, n, "/a", "r") }, 63, true},
	} {
		table, logged := New[int](), 0
		table.Add(denial("", "before", "", "/nightly", "r"))
		for i := range 1000 {
			if table.Add(flood.row(fmt.Sprint(i))) {
				logged++
			}
		}
		table.Add(denial("", "after", "", "/nightly", "r"))
		s, rare, total := table.Snapshot(), 0, int64(0)
		for _, row := range s.Rows {
			if total += row.Count; row.Path == "/nightly" {
				rare++
			}
		}
		for _, overflow := range s.Overflows {
			total += overflow.Count
		}
		if rare != 2 || total != 1002 || logged != flood.logged || (len(s.Overflows) > 0) != flood.overflows {
			t.Errorf("%s: %d rare writers, %d writes, %d new rows, overflows %v", name, rare, total, logged, s.Overflows)
		}
	}
}

func TestFullTableGivesUpPathsBeforeWriters(t *testing.T) {
	table := New[int]()
	for i := range 640 {
		table.Add(denial("", fmt.Sprint(i/10), "", fmt.Sprint(i, "/a"), "r"))
	}
	s := table.Snapshot()
	if len(s.Rows) != 64 || len(s.Overflows) > 0 || s.Rows[0].Count != 10 || !s.Rows[0].Others {
		t.Errorf("%d rows like %+v, overflows %v", len(s.Rows), s.Rows[0], s.Overflows)
	}
}
