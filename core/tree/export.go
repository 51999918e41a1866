package tree

// Export calls visit for every node, as a ZooKeeper ensemble would have it: each node after its parent, children in
// ascending order of their names. The data and the ACL are shared and must not be changed; the rest is only lent. The
// tree must not change meanwhile. An error that visit returns ends the walk.
func (t *Tree) Export(visit func(*Foreign) error) error {
	w := walk{image: t.still()}
	if err := w.export(t.root, visit); err != nil {
		return err
	}
	for !w.done() {
		w.sort()
		for at, _, ok := w.next(); ok; at, _, ok = w.next() {
			if err := w.export(at, visit); err != nil {
				return err
			}
		}
	}
	return nil
}

// export passes on the node at hand, whose children come next.
func (w *walk) export(at number, visit func(*Foreign) error) error {
	v := w.image.view(at)
	f := Foreign{Path: rootPath, Data: v.data, ACL: v.acl.entries, Stat: v.stat()}
	if len(w.path) > 0 {
		f.Path = string(w.path)
	}
	f.Stat.Cversion, f.Sequence, f.Lease = int32(v.creations), v.creations, v.holder
	if l, ok := w.image.lease(at); ok && v.owner == 0 { // ZooKeeper has no ephemeral nodes with a time to live
		f.TTL, f.Container = l.ttl, l.ttl == 0
	}
	w.enter(at, &v)
	return visit(&f)
}
