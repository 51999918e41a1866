package tree

import (
	"slices"
	"sort"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// keyIndex lists the values of one counted subtree in the byte order of their keys. That is not the order of a walk: a-b
// comes before a/b. It holds only the numbers of nodes, and spells a key from the names of its node and of those above. It
// is no part of a snapshot.
type keyIndex struct {
	nodes *nodeTable
	root  number
	path  sdk.KeyRoot
	pages []keyPage // none is empty
	count int64
	bytes int64 // of the keys and their data
}

// keyPage has some neighbouring keys.
type keyPage struct {
	from   string // above all keys of the page before, and not above one of its own; unused in the first page
	nodes  []number
	shared bool // a copy of the index may read nodes
}

// keyPageSize is the largest number of keys in a page.
const keyPageSize = 512

// keyPlace is the place of a key in the index, or that behind the last key of a page.
type keyPlace struct{ page, at int }

// appendKey appends the key of a node that has one.
func (x *keyIndex) appendKey(dst []byte, at number) []byte {
	n := x.nodes.at(at)
	name := x.nodes.name(n)
	if n.parent == x.root {
		dst = append(dst, '/')
	} else if above := x.nodes.at(n.parent); above.parent != x.root || x.nodes.name(above) != "%-" {
		dst = append(x.appendKey(dst, n.parent), '/')
	}
	for {
		plain, escaped, found := strings.Cut(name, "%")
		if dst = append(dst, plain...); !found || escaped == "" {
			return dst
		}
		dst, name = append(dst, unhex(escaped[0])<<4|unhex(escaped[1])), escaped[2:]
	}
}

func unhex(digit byte) byte {
	if digit >= 'A' {
		return digit - 'A' + 10
	}
	return digit - '0'
}

// pageOf returns the page to which a key belongs. The index is not empty.
func (x *keyIndex) pageOf(key string) int {
	return sort.Search(len(x.pages)-1, func(i int) bool { return x.pages[i+1].from > key })
}

// seek returns the place of the first key that is not below the given one.
func (x *keyIndex) seek(key string) keyPlace {
	if len(x.pages) == 0 {
		return keyPlace{}
	}
	page, spelled := x.pageOf(key), make([]byte, 0, 128)
	nodes := x.pages[page].nodes
	reaches := func(i int) bool {
		spelled = x.appendKey(spelled[:0], nodes[i])
		return lent(spelled) >= key
	}
	if !reaches(len(nodes) - 1) { // keys often come in their order
		return keyPlace{page, len(nodes)}
	}
	return keyPlace{page, sort.Search(len(nodes)-1, reaches)}
}

// bounds returns the place of the first key of a span, and the number of its keys.
func (x *keyIndex) bounds(span sdk.KeySpan) (from keyPlace, count int) {
	from, to := x.seek(span.Start), keyPlace{page: len(x.pages)}
	if span.End != "\x00" {
		to = x.seek(span.End)
	}
	for page := from.page; page < to.page; page++ {
		count += len(x.pages[page].nodes)
	}
	return from, count + to.at - from.at
}

// change notes that the node at a path has got, changed or lost its value, whose data has grown by so many bytes.
func (x *keyIndex) change(at number, path string, had, has bool, growth int) {
	if had && has && growth == 0 {
		return
	}
	key, ok := x.path.Key(path)
	if !ok {
		return
	}
	switch x.bytes += int64(growth); {
	case !had:
		x.insert(key, at)
		x.count, x.bytes = x.count+1, x.bytes+int64(len(key))
	case !has:
		x.remove(key, at)
		x.count, x.bytes = x.count-1, x.bytes-int64(len(key))
	}
}

// own returns a page that may be changed.
func (x *keyIndex) own(page int) *keyPage {
	p := &x.pages[page]
	if p.shared {
		p.nodes, p.shared = slices.Clone(p.nodes), false
	}
	return p
}

func (x *keyIndex) insert(key string, at number) {
	if len(x.pages) == 0 {
		x.pages = []keyPage{{nodes: []number{at}}}
		return
	}
	place := x.seek(key)
	p := x.own(place.page)
	if p.nodes = slices.Insert(p.nodes, place.at, at); len(p.nodes) < keyPageSize {
		return
	}
	const half = keyPageSize / 2
	upper := keyPage{from: string(x.appendKey(nil, p.nodes[half])), nodes: slices.Clone(p.nodes[half:])}
	p.nodes = slices.Clone(p.nodes[:half])
	x.pages = slices.Insert(x.pages, place.page+1, upper)
}

// remove drops a key. It joins a page that has become small to the one before it.
func (x *keyIndex) remove(key string, at number) {
	page := x.pageOf(key)
	p := x.own(page)
	i := slices.Index(p.nodes, at)
	if p.nodes = slices.Delete(p.nodes, i, i+1); page > 0 && len(p.nodes)+len(x.pages[page-1].nodes) < keyPageSize/2 {
		before := x.own(page - 1)
		before.nodes, p.nodes = append(before.nodes, p.nodes...), nil
	}
	if len(p.nodes) == 0 {
		x.pages = slices.Delete(x.pages, page, page+1)
	}
}

// copy returns an index that later changes leave as it is. It shares the pages until then.
func (x *keyIndex) copy() *keyIndex {
	for i := range x.pages {
		x.pages[i].shared = true
	}
	copied := *x
	copied.pages = slices.Clone(x.pages)
	return &copied
}
