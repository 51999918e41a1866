package batching

import (
	"cmp"
	"path"
	"slices"
	"strings"
)

const (
	maxDepth   = 16 // the greatest depth at which a subtree is tried as one transaction
	neighbours = 64 // the number of changes with adjacent names that are tried as one transaction
)

// orders yields possible orders of the pending changes, the most likely first. Each group is sent as one transaction.
func (j *Job) orders(yield func(groups [][]int) bool) {
	rest := func() []int {
		return slices.DeleteFunc(j.pending(), func(i int) bool { return j.changes[i].Last })
	}
	refs := j.references(rest())
	all := refs.all()
	if !yield(j.components(rest(), all)) {
		return
	}
	for _, field := range refs.commonFields() { // the other fields may form cycles that no rule checks
		if !yield(j.components(rest(), refs[field])) {
			return
		}
	}
	for key := range j.groupings {
		related := j.rings(rest(), key)
		if !yield(j.components(rest(), related, all)) || !yield(j.components(rest(), related)) {
			return
		}
	}
	numbered := rest()
	slices.SortStableFunc(numbered, func(a, b int) int {
		first, second := j.changes[a].Path, j.changes[b].Path
		return cmp.Or(len(first)-len(second), strings.Compare(first, second))
	})
	if !yield(j.components(numbered)) {
		return
	}
	slices.Reverse(numbered)
	if yield(j.components(numbered)) {
		yield(slices.Collect(slices.Chunk(rest(), neighbours)))
	}
}

// groupings yields functions that give the same key to nodes that a rule may relate by their paths.
func (j *Job) groupings(yield func(key func(path string) string) bool) {
	if !yield(stem) || !yield(path.Dir) || !yield(number) {
		return
	}
	deepest := 0
	for _, i := range j.pending() {
		deepest = max(deepest, strings.Count(j.changes[i].Path, "/"))
	}
	for depth := min(deepest-1, maxDepth); depth >= 0; depth-- {
		ancestor := func(path string) string {
			names := strings.Split(path, "/")
			return strings.Join(names[:min(depth+1, len(names))], "/") + "/"
		}
		if !yield(ancestor) {
			return
		}
	}
}

// graph lists for each change the changes that it may need.
type graph map[int][]int

// rings returns a graph in which changes with the same non-empty key depend on each other.
func (j *Job) rings(list []int, key func(string) string) graph {
	g, last := make(graph), make(map[string]int)
	for _, i := range list {
		name := key(j.changes[i].Path)
		if k, ok := last[name]; ok && name != "" {
			g[i], g[k] = append(g[i], k), append(g[k], i)
		}
		last[name] = i
	}
	return g
}

// components returns the strongly connected components of the pending changes, each after the components that it needs.
// It is Tarjan's algorithm, without recursion because a chain can have millions of changes.
func (j *Job) components(roots []int, graphs ...graph) (groups [][]int) {
	type frame struct {
		change, height int
		needs          []int
	}
	var frames []frame
	var stack []int
	low, closed := make([]int, len(j.changes)), slices.Clone(j.done) // low is the lowest height in stack that a change reaches
	for frames = append(frames, frame{needs: roots}); len(frames) > 1 || len(frames[0].needs) > 0; {
		f := &frames[len(frames)-1]
		switch {
		case len(f.needs) == 0:
			if low[f.change] == f.height {
				group := slices.Sorted(slices.Values(stack[f.height-1:]))
				for _, i := range group {
					closed[i] = true
				}
				groups, stack = append(groups, group), stack[:f.height-1]
			}
			frames = frames[:len(frames)-1]
		case closed[f.needs[0]]:
			f.needs = f.needs[1:]
		case low[f.needs[0]] > 0:
			low[f.change], f.needs = min(low[f.change], low[f.needs[0]]), f.needs[1:]
		default:
			i := f.needs[0]
			needs := slices.Clone(j.after[i])
			for _, g := range graphs {
				needs = append(needs, g[i]...)
			}
			stack = append(stack, i)
			low[i], frames = len(stack), append(frames, frame{i, len(stack), needs})
		}
	}
	return groups
}
