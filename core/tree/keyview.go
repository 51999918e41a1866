package tree

import "github.com/grove-coordination/grove/sdk"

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
