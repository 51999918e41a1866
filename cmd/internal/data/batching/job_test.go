package batching

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

const count = 2000

// shape describes nodes, and a rule under which a node needs others.
type shape struct {
	node   func(i int) (path, data string, needs []int)
	before bool // the rule does not see the other changes of a transaction
}

// shuffled returns the path of a link of a chain, which is far from the paths of the adjacent links.
func shuffled(i int) string { return fmt.Sprint("/c/n", i*769%count) }

func next(i int) int { return min(i+1, count-1) }

func chain(i int) (string, string, []int) { return shuffled(i), shuffled(next(i)), []int{next(i)} }

var shapes = map[string]shape{
	"chain":                 {node: chain},
	"chain in the old tree": {node: chain, before: true},
	"chain with links back that no rule checks": {node: func(i int) (string, string, []int) {
		return shuffled(i), fmt.Sprintf("back: %s\nnext: %s", shuffled(max(i-1, 0))[3:], shuffled(next(i))[3:]), []int{next(i)}
	}},
	"computed chain": {node: func(i int) (string, string, []int) { return fmt.Sprint("/c/n", i), "", []int{next(i)} }},
	"pairs": {node: func(i int) (string, string, []int) {
		return shuffled(i), fmt.Sprintf(`{"peer": %q}`, shuffled(i ^ 1)[3:]), []int{i ^ 1}
	}},
	"pairs of the same name": {node: func(i int) (string, string, []int) {
		return fmt.Sprintf("/%d/n%d", i%2, i/2), "", []int{i ^ 1}
	}},
	"siblings": {node: func(i int) (string, string, []int) {
		return fmt.Sprintf("/%d/n%d", i/100, i), "", []int{i/100*100 + (i+1)%100}
	}},
	"parameters": {node: func(i int) (string, string, []int) { return fmt.Sprintf("/c/n%04d", i), "", []int{count - 1} }},
}

// server applies the rule of a shape, and refuses the paths in bad.
type server struct {
	changes     []Change
	needs       map[string][]string
	stored, bad map[string]bool
	before, dry bool
	received    int // changes
}

func newServer(sh shape) *server {
	s := &server{needs: map[string][]string{}, stored: map[string]bool{}, before: sh.before}
	for i := range count {
		path, data, needs := sh.node(i)
		s.changes = append(s.changes, Change{Path: path, New: []byte(data), Size: 2000, Creates: true})
		for _, k := range needs {
			if other, _, _ := sh.node(k); k != i {
				s.needs[path] = append(s.needs[path], other)
			}
		}
	}
	slices.SortFunc(s.changes, func(a, b Change) int { return slices.Compare([]byte(a.Path), []byte(b.Path)) })
	return s
}

func (s *server) send(batch []int) (int, error) {
	if s.received += len(batch); len(batch) > 500 {
		return -1, ErrTooLarge
	}
	has := make(map[string]bool)
	for _, i := range batch {
		has[s.changes[i].Path] = !s.before
	}
	for at, i := range batch {
		path := s.changes[i].Path
		if s.bad[path] || slices.ContainsFunc(s.needs[path], func(p string) bool { return !has[p] && !s.stored[p] }) {
			return at, &sdk.Refusal{Validator: "rule", Reason: "no"}
		}
	}
	for path := range has {
		if !s.dry {
			s.stored[path] = true
		}
	}
	return -1, nil
}

func TestValidTreeIsWrittenAtLinearCost(t *testing.T) {
	for name, sh := range shapes {
		s := newServer(sh)
		job := New(s.changes, s.send)
		if err := job.Write(); err != nil || len(s.stored) != count || len(job.Refusals()) > 0 || s.received > 40*count {
			t.Errorf("%s: %d nodes are stored after %d changes were sent: %v", name, len(s.stored), s.received, err)
		}
	}
}

func TestCheckAcceptsValidTree(t *testing.T) {
	for name, sh := range shapes {
		s := newServer(sh)
		s.dry, s.before = true, false
		job := New(s.changes, s.send)
		if _, err := job.Check(); err != nil || len(job.Refusals()) > 0 || s.received > 40*count {
			t.Errorf("%s: %d refusals after %d changes were sent: %v", name, len(job.Refusals()), s.received, err)
		}
	}
}

// A rename deletes /old and /spare, and creates /new. A rule accepts /a only after /z, which forces another order.
func TestDeletesWaitForRefusedNodes(t *testing.T) {
	changes := []Change{
		{Path: "/old", Deletes: true}, {Path: "/spare", Deletes: true},
		{Path: "/a", Creates: true}, {Path: "/new", Creates: true}, {Path: "/z", Creates: true, Size: Bytes + 1},
	}
	for name, c := range map[string]struct {
		path, needs    string
		skip           bool
		limit, refused int
		want           string
	}{
		"valid":                    {limit: 5, want: "[/a /new /old /spare /z]"},
		"valid in small requests":  {limit: 1, want: "[/a /new /old /spare /z]"},
		"create needs the delete":  {path: "/new", needs: "/old", limit: 5, want: "[/a /new /old /spare /z]"},
		"refused create":           {path: "/new", needs: "/lost", limit: 5, refused: 1, want: "[/a /z]"},
		"refused in small request": {path: "/new", needs: "/lost", limit: 1, refused: 1, want: "[/a /z]"},
		"refused delete":           {path: "/old", needs: "/lost", limit: 5, refused: 1, want: "[/a /new /z]"},
		"skipped create":           {path: "/new", needs: "/lost", skip: true, limit: 5, refused: 1, want: "[/a /old /spare /z]"},
	} {
		s := &server{changes: changes, stored: map[string]bool{}, needs: map[string][]string{"/a": {"/z"}, c.path: {c.needs}}}
		job := New(changes, func(batch []int) (int, error) {
			if len(batch) > c.limit {
				return -1, ErrTooLarge
			}
			return s.send(batch)
		})
		job.SkipRefused = c.skip
		err := job.Write()
		if got := fmt.Sprint(slices.Sorted(maps.Keys(s.stored))); err != nil || got != c.want || len(job.Refusals()) != c.refused {
			t.Errorf("%s: changed %s, want %s; refused %v: %v", name, got, c.want, job.Refusals(), err)
		}
	}
}

func TestDeleteLastWaitsForRefusalInLaterBatch(t *testing.T) {
	s := &server{stored: map[string]bool{}, bad: map[string]bool{"/new": true}}
	s.changes = []Change{{Path: "/old", Deletes: true}, {Path: "/new", Creates: true, Size: Bytes + 1}}
	job := New(s.changes, s.send)
	job.DeleteLast = true
	if err := job.Write(); err != nil || len(s.stored) > 0 || len(job.Refusals()) != 1 {
		t.Errorf("changed %v, refused %v: %v", s.stored, job.Refusals(), err)
	}
}

func TestBrokenChainIsWrittenUpToTheBreak(t *testing.T) {
	s := newServer(shapes["chain"])
	s.bad = map[string]bool{shuffled(999): true}
	job := New(s.changes, s.send)
	if err := job.Write(); err != nil || len(s.stored) != 1000 || len(job.Refusals()) != 1000 || s.received > 40*count {
		t.Errorf("%d stored, %d refused, %d sent: %v", len(s.stored), len(job.Refusals()), s.received, err)
	}
}

func TestValidationDoesNotStopValidTree(t *testing.T) {
	for name, sh := range shapes {
		s := newServer(sh)
		job := New(s.changes, s.send)
		job.Validate = func(batch []int) (int, error) {
			dry := *s
			dry.dry = true
			return dry.send(batch)
		}
		if err := job.Write(); err != nil || len(s.stored) != count {
			t.Errorf("%s: %d nodes are stored: %v", name, len(s.stored), err)
		}
	}
}

func TestManyRefusalsCostLinearTime(t *testing.T) {
	for _, every := range []int{1, 2, 10} {
		for name, run := range map[string]func(*server, *Job) (want int, err error){
			"at once": func(s *server, j *Job) (int, error) { s.dry = true; return maxRefusals, j.CheckAtOnce() },
			"check":   func(s *server, j *Job) (int, error) { s.dry = true; _, err := j.Check(); return len(s.bad), err },
			"skip":    func(s *server, j *Job) (int, error) { j.SkipRefused = true; return len(s.bad), j.Write() },
		} {
			s := newServer(shape{node: func(i int) (string, string, []int) { return fmt.Sprintf("/c/%d/n%d", i%7, i), "", nil }})
			s.changes, s.bad = s.changes[:300], make(map[string]bool)
			for i := 0; i < len(s.changes); i += every {
				s.bad[s.changes[i].Path] = true
			}
			job := New(s.changes, s.send)
			if want, err := run(s, job); err != nil || len(job.Refusals()) != want || s.received > 100*len(s.changes) {
				t.Errorf("%s, 1 of %d: %d refusals, want %d; %d changes were sent: %v", name, every, len(job.Refusals()), want, s.received, err)
			}
		}
	}
}
