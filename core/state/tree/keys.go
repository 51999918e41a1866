package tree

import (
	"slices"
	"sort"
	"strings"

	"github.com/grove-coordination/grove/core/keys"
	"github.com/grove-coordination/grove/sdk"
)

// KeyView has the keys of a counted subtree as the tree has them now. It is valid until the next write, and asks for no
// permission. It implements keys.View.
type KeyView struct {
	tree  *Tree
	index *keyIndex
}

// Keys returns the keys of the counted subtree with a root, or nil if there is none.
func Keys(t *Tree, root sdk.KeyRoot) *KeyView {
	for _, counted := range t.counters.roots {
		if counted.path == string(root) {
			return counted.keys
		}
	}
	return nil
}

// Revision returns the counter of the subtree.
func (v *KeyView) Revision() int64 { return v.tree.counters.of(v.index.root).Modified }

// Status returns the revision, the root, and the number and the bytes of the keys.
func (v *KeyView) Status() sdk.KeyStatus {
	root := v.tree.view(v.index.root)
	return sdk.KeyStatus{
		Revision: root.revisions.Modified, Stat: root.stat(), Data: root.data, ACL: root.acl.entries,
		Keys: v.index.count, Bytes: v.index.bytes,
	}
}

// Get returns a key, if it exists.
func (v *KeyView) Get(key string) (sdk.Key, bool) {
	if key == "" {
		return sdk.Key{}, false
	}
	path := v.index.path.Path(key)
	at := v.tree.nodes.find(path)
	if v.tree.counters.of(at).Writes == 0 {
		return sdk.Key{}, false
	}
	own, _ := v.index.path.Key(path) // the argument may be lent
	return v.key(own, at), true
}

func (v *KeyView) key(name string, at number) sdk.Key {
	t := v.tree
	return sdk.Key{Key: name, Data: t.nodes.data(t.nodes.at(at)), Value: sdk.Value{Revisions: t.counters.of(at), Lease: t.holders.of(at)}}
}

// Count returns the number of keys in a span that is neither single nor empty. It adds up the sizes of pages.
func (v *KeyView) Count(span sdk.KeySpan) int64 {
	_, count := v.index.bounds(span)
	return int64(count)
}

// Ascend calls yield for the keys of such a span in ascending order, until yield returns false.
func (v *KeyView) Ascend(span sdk.KeySpan, yield func(sdk.Key) bool) {
	spelled := make([]byte, 0, 128)
	for place, left := v.index.bounds(span); left > 0; place = (keyPlace{page: place.page + 1}) {
		for _, at := range v.index.next(place, &left) {
			if spelled = v.index.appendKey(spelled[:0], at); !yield(v.key(string(spelled), at)) {
				return
			}
		}
	}
}

// Readable reports whether the ACLs of the first keys of a span, which is neither single nor empty, let a client read. It
// looks at about limit keys, and returns the next one, or "" if it has seen all.
func (v *KeyView) Readable(who []sdk.Identity, span sdk.KeySpan, limit int) (readable bool, next string) {
	permitted := number(0) // the last ACL that lets the client read at any path
	for place, left := v.index.bounds(span); left > 0; place = (keyPlace{page: place.page + 1}) {
		for _, at := range v.index.next(place, &left) {
			n := v.tree.nodes.at(at)
			limit--
			switch {
			case limit < 0:
				return true, string(v.index.appendKey(nil, at))
			case n.acl == permitted || Permits(v.tree.nodes.entries(n), who, sdk.PermRead):
				permitted = n.acl
			case !PermitsAt(v.tree.roles, v.tree.nodes.entries(n), who, v.tree.nodes.path(at), sdk.PermRead):
				return false, ""
			}
		}
	}
	return true, ""
}

// next returns the nodes from a place to the end of its page, but at most left, which it lowers by their number.
func (x *keyIndex) next(place keyPlace, left *int) []number {
	nodes := x.pages[place.page].nodes[place.at:]
	nodes = nodes[:min(len(nodes), *left)]
	*left -= len(nodes)
	return nodes
}

// KeyImage has the keys of a counted subtree as they were when it was captured, while writes continue. Its methods hold the
// lock for one page of keys at a time. It implements keys.View.
type KeyImage struct {
	image    *Image
	index    *keyIndex
	revision int64
	lock     Locker
}

// Capture returns an image of the keys, which must be released. It needs the tree alone. Readers of the tree hold the lock.
func (v *KeyView) Capture(lock Locker) *KeyImage {
	return &KeyImage{image: v.tree.Capture(), index: v.index.copy(), revision: v.Revision(), lock: lock}
}

// Release ends the image. It needs the tree alone.
func (i *KeyImage) Release() {
	i.image.Release()
	i.image.tree.bury(keyPageSize) // the next image may begin before the next write
}

// Revision returns the counter that the subtree had.
func (i *KeyImage) Revision() int64 { return i.revision }

// Get returns a key, if it existed.
func (i *KeyImage) Get(key string) (found sdk.Key, ok bool) {
	i.Ascend(sdk.KeySpan{Start: key, End: key + "\x00"}, func(first sdk.Key) bool {
		found, ok = first, first.Key == key // the span of the empty key has no end
		return false
	})
	if !ok {
		return sdk.Key{}, false
	}
	return found, true
}

// Count works like that of KeyView.
func (i *KeyImage) Count(span sdk.KeySpan) int64 {
	i.lock.Lock()
	defer i.lock.Unlock()
	_, count := i.index.bounds(span)
	return int64(count)
}

// Ascend works like that of KeyView. It does not hold the lock while it calls yield.
func (i *KeyImage) Ascend(span sdk.KeySpan, yield func(sdk.Key) bool) {
	i.lock.Lock()
	place, left := i.index.bounds(span)
	i.lock.Unlock()
	var spelled []byte
	for batch := make([]sdk.Key, 0, min(left, keyPageSize)); left > 0; place, batch = (keyPlace{page: place.page + 1}), batch[:0] {
		locked(i.lock, func() {
			for _, at := range i.index.next(place, &left) {
				v := i.image.view(at)
				spelled = i.index.appendKey(spelled[:0], at)
				batch = append(batch, sdk.Key{Key: string(spelled), Data: v.data, Value: sdk.Value{Revisions: v.revisions, Lease: v.holder}})
			}
		})
		for _, key := range batch {
			if !yield(key) {
				return
			}
		}
	}
}

// keys applies a transaction on keys. It needs the journal. If a write fails, the result has the path of its key.
func (w *write) keys(op *sdk.Op) (sdk.Result, sdk.Code) {
	root := sdk.KeyRoot(op.Path)
	view := Keys(w.tree, root)
	if view == nil {
		return sdk.Result{}, sdk.CodeNoNode
	}
	options := keys.Options{NoResult: w.who.Absent}
	if slices.ContainsFunc(op.Keys.Then, mayLease) || slices.ContainsFunc(op.Keys.Else, mayLease) {
		options.Leases = leaseUser{&w.tree.expiries, w.who.Identities}
	}
	result, writes, err := keys.Evaluate(view, op.Keys, options)
	if err != nil {
		return sdk.Result{}, err.(sdk.Code)
	}
	var puts []string // their keys in ascending order, if the transaction also deletes
	if slices.ContainsFunc(writes, func(each keys.Write) bool { return each.Data == nil }) {
		for i := range writes {
			if writes[i].Data != nil {
				puts = append(puts, writes[i].Key)
			}
		}
		slices.Sort(puts)
	}
	w.budget.ForKeys, w.journal, w.effects = true, make([]undo, 0, len(writes)), slices.Grow(w.effects, len(writes))
	for rest := keys.NewCursor(view, writes); rest.Next(); { // the view lists the deleted keys until the transaction settles
		var code sdk.Code
		path := root.Path(rest.Key)
		if each := (sdk.Op{Kind: sdk.OpPut, Path: path, Data: rest.Data, Lease: rest.Lease, Parents: sdk.ModeContainer}); w.hidden(&each) {
			code = sdk.CodeNoAuth
		} else if each.Data == nil {
			code = w.deleteKey(view, rest.Key, path, isAbove(rest.Key, puts))
		} else {
			_, code = w.put(&each)
		}
		if code != sdk.OK {
			return sdk.Result{Path: path}, code
		}
	}
	if result != nil {
		result.Zxid = w.at.Zxid
	}
	return sdk.Result{Keys: result}, sdk.OK
}

func mayLease(step sdk.KeyStep) bool { return step.Lease > 0 || step.Kind == sdk.KeyNested }

// leaseUser checks the leases of one client's puts.
type leaseUser struct {
	expiries *expiryTable
	who      []sdk.Identity
}

// CheckLease reports whether the lease exists and the client may use it.
func (u leaseUser) CheckLease(id int64) sdk.Code {
	_, code := u.expiries.ofClient(u.who, id)
	return code
}

// isAbove reports whether the node of a key is above that of one of some sorted keys.
func isAbove(key string, sorted []string) bool {
	if len(sorted) == 0 {
		return false
	}
	key += "/"
	i, _ := slices.BinarySearch(sorted, key)
	return i < len(sorted) && strings.HasPrefix(sorted[i], key)
}

// deleteKey deletes the value of a node. A node that has children, or is above another write of the transaction, only loses
// its data, and goes with its last child. The root of a space stays even then.
func (w *write) deleteKey(before *KeyView, key, path string, abovePut bool) sdk.Code {
	t := w.tree
	at := t.nodes.find(path)
	switch n := t.nodes.at(at); {
	case !w.may(t.nodes.at(n.parent), path, sdk.PermDelete):
		return sdk.CodeNoAuth
	case abovePut, t.nodes.children(n) > 0, n.family != 0 && before.Count(sdk.KeyPrefix(key+"/")) > 0, isRootKey(t, path):
		w.clearValue(path, at)
	default:
		w.remove(path, at)
	}
	return sdk.OK
}

// maxRetentionData is the size up to which the data of a counted subtree's root needs no room.
const maxRetentionData = 4 << 10

// isCompaction reports whether data at a path may be an sdk.KeyRetention, with which a client makes room.
func isCompaction(t *Tree, path string, data []byte) bool {
	return len(data) <= maxRetentionData && Keys(t, sdk.KeyRoot(path)) != nil
}

// MakesRoom reports whether a put or a setData only deletes a value of a counted subtree, or may compact the subtree. A full
// server accepts such a write.
func MakesRoom(t *Tree, op *sdk.Op) bool {
	if op.Kind != sdk.OpSetData && (op.Kind != sdk.OpPut || op.Mode.Sequential() || op.Lease > 0) {
		return false
	}
	return isCompaction(t, op.Path, op.Data) || op.Data == nil && IsCounted(t, op.Path) && t.nodes.find(op.Path) != 0
}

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
