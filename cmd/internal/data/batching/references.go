package batching

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"
	"unicode"
)

const (
	maxFields   = 8  // the number of fields whose references are tried separately
	maxMatches  = 4  // if more nodes have the same name, a reference matches only the nearest nodes
	maxChildren = 16 // a reference to a node includes its children, unless the node has more children
)

// references holds the guessed dependencies, by the field of the data that names the other node.
type references map[string]graph

// references finds the nodes that the data and the refusals of changes name. A named node must be written first, and
// deleted last.
func (j *Job) references(list []int) references {
	x, refs := j.index(list), make(references)
	add := func(field string, from, to int) {
		if refs[field] == nil {
			refs[field] = make(graph)
		}
		refs[field][from] = append(refs[field][from], to)
	}
	for _, i := range list {
		x.scan(i, string(j.changes[i].New), func(field string, k int) { add(field, i, k) })
		x.scan(i, string(j.changes[i].Old), func(field string, k int) {
			if j.changes[k].Deletes {
				add(field, k, i)
			}
		})
		if r := verdict(j.refused[i]); r != nil {
			x.scan(i, strings.TrimPrefix(r.Reason, j.changes[i].Path), func(_ string, k int) { add(r.Validator, i, k) })
		}
	}
	return refs
}

func (r references) all() graph {
	all := make(graph)
	for _, field := range slices.Sorted(maps.Keys(r)) {
		for i, needs := range r[field] {
			all[i] = append(all[i], needs...)
		}
	}
	return all
}

func (r references) commonFields() []string {
	fields := slices.SortedFunc(maps.Keys(r), func(a, b string) int { return cmp.Or(len(r[b])-len(r[a]), cmp.Compare(a, b)) })
	return fields[:min(len(fields), maxFields)]
}

// index finds changes by the path, the name or the number of their nodes.
type index struct {
	changes  []Change
	named    map[string][]string // sorted paths
	at       map[string][]int
	children map[string][]int
}

func (j *Job) index(list []int) index {
	x := index{j.changes, make(map[string][]string), make(map[string][]int), make(map[string][]int)}
	var paths []string
	for _, i := range list {
		p := j.changes[i].Path
		parent := path.Dir(p)
		x.at[p], x.children[parent], paths = append(x.at[p], i), append(x.children[parent], i), append(paths, p, parent)
	}
	slices.Sort(paths)
	for _, p := range slices.Compact(paths) {
		for _, name := range slices.Compact([]string{p, path.Base(p), stem(p), number(p)}) {
			x.named[name] = append(x.named[name], p)
		}
	}
	delete(x.named, "")
	return x
}

// stem returns the name of a node without its extension.
func stem(p string) string { return strings.TrimSuffix(path.Base(p), path.Ext(p)) }

// number returns the part of a node's name from its first to its last digit, without leading zeros.
func number(p string) string {
	digits := strings.TrimFunc(path.Base(p), func(r rune) bool { return !unicode.IsDigit(r) })
	return cmp.Or(strings.TrimLeft(digits, "0"), digits[:min(len(digits), 1)])
}

// separators divide a text into smaller parts at each level. They work for any format.
var separators = []func(rune) bool{
	func(r rune) bool {
		switch r {
		case '"', '\'', ',', '[', ']', '{', '}', '<', '>', '=':
			return true
		}
		return unicode.IsControl(r)
	},
	func(r rune) bool { return r == ':' },
	unicode.IsSpace,
	func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && r != '-' && r != '_' && r != '.'
	},
	func(r rune) bool { return r == '.' },
}

// scan calls found for each change whose node a text names. The field is the last preceding word that names no node.
func (x index) scan(from int, text string, found func(field string, change int)) {
	var field string
	var visit func(text string, level int, isNew bool)
	visit = func(text string, level int, isNew bool) {
		var paths []string
		if isNew { // otherwise the level above has found no separator, and no node of this name
			paths = x.named[strings.TrimSpace(text)]
		}
		switch {
		case paths != nil:
			for _, k := range x.matches(x.changes[from].Path, paths) {
				found(field, k)
			}
		case level < len(separators):
			for part := range strings.FieldsFuncSeq(text, separators[level]) {
				visit(part, level+1, len(part) < len(text))
			}
		case strings.ContainsFunc(text, unicode.IsLetter):
			field = text
		}
	}
	visit(text, 0, true)
}

// matches returns the changes to which a node may refer. All paths have the name that the node uses.
func (x index) matches(from string, paths []string) (list []int) {
	scope := "/"
	if len(paths) > maxMatches {
		at, _ := slices.BinarySearch(paths, from)
		paths = paths[max(at-maxMatches, 0):min(at+maxMatches, len(paths))]
		for dir := path.Dir(from); dir != "/" && scope == "/"; dir = path.Dir(dir) {
			if slices.ContainsFunc(paths, func(p string) bool { return p != from && strings.HasPrefix(p, dir+"/") }) {
				scope = dir + "/"
			}
		}
	}
	for _, p := range paths {
		if p == from || !strings.HasPrefix(p, scope) {
			continue
		}
		list = append(list, x.at[p]...)
		if len(x.children[p]) <= maxChildren {
			list = append(list, x.children[p]...)
		}
	}
	return list
}
