package dirimport

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/sdk"
)

// pair holds what the source and the cluster have at a path. Either may be nil.
type pair struct {
	path     string
	source   *entry
	live     *subtree.Live
	children []*pair
	unread   []string // the names of the children that the import does not read

	absent   bool // the parent does not list the node
	excluded bool // Delete leaves the node and its subtree

	// The other fields belong to a restore.

	record    *subtree.Node // nil for a node that only the cluster has
	parent    *pair
	hiddenACL []sdk.ACL // of a hidden node, if the server shows it
	hidden    bool      // the node exists, is above the subtree, and the client may not read it
	searched  bool      // the import looks for children without a record
	blocked   bool      // the node has a child that stays, so it cannot be deleted

	do       string   // what happens to the node, as in Change.Do; "" if its data stays
	creation *Change  // of a new node
	created  int64    // children that the plan creates
	implied  int64    // the counter that the names of the recorded children need
	removed  int32    // children that the plan deletes
	needs    sdk.Perm // what the writes to the node and to its children need from its ACL

	model      *pair     // whose ACL the new children get if their records have none
	inherited  []sdk.ACL // of a new node whose record has no ACL
	workingACL []sdk.ACL // during the writes
	narrowed   []sdk.ACL // suits both the old and the new data; it may be empty
	byPut      bool      // a put creates the node, so that the server copies an ACL which it hides
	reopened   bool      // the present ACL does not allow the writes

	checksVersion, checksZxid bool
	written                   outcome // of the writes of the data
}

// read reads the nodes of the source's entries, and with Delete all other nodes of the subtree.
func (im *Import) read(ctx context.Context) (*pair, error) {
	var top *pair
	readPair := im.readPair
	if im.Restore != nil {
		top = im.Restore.pairs(im.Delete)
		readPair = im.readRecordPair
	} else {
		top = &pair{path: im.Root, source: im.Source.top}
	}
	for level := []*pair{top}; len(level) > 0; {
		below, err := subtree.Parallel(ctx, level, func(ctx context.Context, p *pair) ([]*pair, error) {
			err := readPair(ctx, p)
			if im.Restore != nil && p.live == nil && !p.hidden { // its children are missing too
				return nil, err
			}
			return p.children, err
		})
		if err != nil {
			return nil, err
		}
		level = slices.Concat(below...)
	}
	return top, nil
}

func (im *Import) readPair(ctx context.Context, p *pair) (err error) {
	if p.excluded {
		return nil
	}
	if !p.absent {
		if p.live, err = im.cluster.Get(ctx, p.path); err != nil {
			return err
		}
	}
	if p.source == nil && p.live != nil {
		p.excluded = im.excludes(p.path, p.live.Data == nil || p.live.Stat.NumChildren > 0)
	} else if p.live != nil {
		p.live.ShareData(p.source.data)
	}
	var names []string
	if p.live != nil && p.live.Stat.NumChildren > 0 && !p.excluded {
		if names, _, err = im.Client.Children(ctx, p.path); err != nil && !errors.Is(err, sdk.CodeNoNode) {
			return err
		}
	}
	children := make(map[string]*pair)
	if p.source != nil {
		for name, child := range p.source.children {
			children[name] = &pair{path: sdk.JoinPath(p.path, name), source: child, absent: true}
		}
	}
	for _, name := range names {
		switch {
		case children[name] != nil:
			children[name].absent = false
		case im.Delete:
			// If the name decides, the import does not read the node, and needs no permission for it.
			path := sdk.JoinPath(p.path, name)
			excluded := p.source.hasExcluded(name) || im.excludes(path, false) && im.excludes(path, true)
			children[name] = &pair{path: path, excluded: excluded}
		default:
			p.unread = append(p.unread, name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(children)) {
		p.children = append(p.children, children[name])
	}
	return nil
}

func (im *Import) excludes(node string, isDir bool) bool {
	return im.Source.exclude.match(strings.TrimPrefix(node, im.Root+"/"), isDir)
}

func (e *entry) hasExcluded(name string) (found bool) {
	if e != nil {
		_, found = slices.BinarySearch(e.excluded, name)
	}
	return found
}

// addReads adds the nodes of a subtree to a review.
func (p *pair) addReads(r *subtree.Review) {
	if p.record == nil || !p.record.Above {
		r.AddRead(p.path, p.live)
	}
	for _, child := range p.children {
		child.addReads(r)
	}
}

// guards returns checks that fail if another client has changed the imported nodes since zxid. They leave out ephemeral,
// excluded and unread nodes, which may change all the time. Without those, whole is true, and one check covers the subtree.
func (p *pair) guards(zxid int64) (checks []sdk.Op, whole bool) {
	switch {
	case p.excluded:
		return nil, false
	case p.live == nil:
		return nil, true // its create has a check
	case p.live.IsTransient():
		return nil, false
	}
	whole = len(p.unread) == 0
	for _, child := range p.children {
		below, all := child.guards(zxid)
		checks, whole = append(checks, below...), whole && all
	}
	if whole && len(p.children) > 0 {
		checks = []sdk.Op{{Kind: sdk.OpCheckBelow, Path: p.path, Zxid: zxid}}
	}
	return append(checks, sdk.Op{Kind: sdk.OpCheckZxid, Path: p.path, Zxid: p.live.Stat.Mzxid}), whole
}
