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

func TestFloodOfPathsHidesNoReason(t *testing.T) {
	for _, path := range []string{"/jobs/%d", "/jobs/%d/spec"} {
		table := New[int]()
		for i := range 300 {
			table.Add(denial("", "web", "", fmt.Sprintf(path, i), fmt.Sprint(i%2)))
		}
		if !table.Add(denial("", "web", "", fmt.Sprintf(path, 300), "rare")) {
			t.Errorf("%s: the rare reason has no row", path)
		}
	}
}

func TestRowSpansItsDenialsInOneSpace(t *testing.T) {
	table, row := New[int](), denial("", "web", "", "/a", "r")
	for _, at := range []int64{20, 10, 40, 30} {
		row.First, row.Last = at, at
		table.Add(row)
	}
	row.Since = 3
	table.Add(row)
	if rows := table.Snapshot().Rows; len(rows) != 2 || rows[0].First != 10 || rows[0].Last != 40 {
		t.Errorf("%+v", rows)
	}
}

func TestRestartKeepsCountsUntilTheRuleChanges(t *testing.T) {
	f := load(t.TempDir(), nil)
	for i := range 65 {
		f.Table.Add(denial("", fmt.Sprint(i), "", "/a", "r"))
	}
	for _, step := range []struct {
		version         int64
		definition      string
		rows, overflows int
	}{{4, "earlier", 64, 1}, {6, "a", 64, 1}, {7, "later", 0, 0}} {
		f.Table.Prune(step.version, map[string]string{"few": step.definition})
		f.Flush()
		f = load(f.Dir, nil)
		if s := f.Table.Snapshot(); len(s.Rows) != step.rows || len(s.Overflows) != step.overflows {
			t.Errorf("%+v: %d rows, overflows %v", step, len(s.Rows), s.Overflows)
		}
	}
}
