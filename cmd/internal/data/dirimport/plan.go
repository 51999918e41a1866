package dirimport

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/data/hotfix"
	"github.com/grove-coordination/grove/cmd/internal/data/protection"
	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/sdk"
)

// Plan lists the changes of an import in their order, and says how many are applied.
type Plan struct {
	ID           string    `json:"plan,omitempty"` // see subtree.Review
	Changes      []*Change `json:"changes"`
	Unchanged    int       `json:"unchanged"`          // files
	Spared       []string  `json:"spared,omitempty"`   // ephemeral nodes that Delete leaves
	Excluded     []string  `json:"excluded,omitempty"` // nodes that Delete leaves because of a pattern
	Applied      int       `json:"applied"`
	Transactions int       `json:"transactions"`      // that all changes need; an estimate until they are applied
	Untried      int       `json:"untried,omitempty"` // changes that rules can judge only after others are applied

	LeftOut      Sizes `json:"diffsLeftOut,omitzero"`
	MoreRefusals bool  `json:"moreRefusals,omitempty"` // the search for refused changes has stopped early

	// A dry run whose login may not write has run these rules itself, and got these warnings.
	LocalRules []string `json:"localRules,omitempty"`
	Warnings   []string `json:"-"`

	Conflicts []*hotfix.Conflict `json:"conflicts,omitempty"` // the changes by hand that the plan undoes

	Zxid int64  `json:"-"`              // at which the nodes were as the plan has found them, or as it has left them
	Undo string `json:"undo,omitempty"` // the command that reverts the changes, if there is one

	ClosesNodes bool `json:"-"` // a move gives some nodes an ACL that a move back would keep

	Notices []string `json:"warnings,omitempty"` // about the nodes of a copy or a restore, and the record of an import

	// Only a restore has these.
	Newer       []string `json:"-"` // nodes that the source lacks, and that stay
	Unfinished  []string `json:"-"` // sentences about what the changes cannot make equal
	Unprotected []string `json:"-"` // sentences of package protection

	readers    protection.Readers   // that the data of a copy gains
	aclChecks  []sdk.Op             // fail if an ACL that new nodes inherit is not the reviewed ACL
	acls       map[string][]sdk.ACL // that the nodes have after a copy
	otherKinds []string             // nodes whose kinds differ from those of their originals
	clears     bool                 // a copy also clears the data of a node whose original is only a parent
	moved      int                  // nodes below the root of a move, which one change deletes
	deletes    []*Change            // come last, so that a split import adds a renamed file before it deletes the old name

	// Changes begins with opening, and ends with cycles and closing. A node whose ACL forbids a write of a restore gets a wider
	// ACL, and closing takes that back. The cycles raise counters in ZooKeeper.
	opening, cycles, closing []*Change
	access                   subtree.Access
}

// sortApplied moves the applied changes to the front, and counts them.
func (p *Plan) sortApplied() {
	applied := slices.DeleteFunc(slices.Clone(p.Changes), func(c *Change) bool { return !c.applied })
	p.Applied = len(applied)
	p.Changes = append(applied, slices.DeleteFunc(p.Changes, func(c *Change) bool { return c.applied })...)
}

// newPlan compares the source with the nodes.
func newPlan(top *pair, clears bool) (*Plan, error) {
	p := &Plan{Changes: []*Change{}, clears: clears, acls: make(map[string][]sdk.ACL)}
	if err := p.compare(top, nil, true); err != nil {
		return nil, err
	}
	p.Changes = append(p.Changes, p.deletes...)
	return p, nil
}

func (p *Plan) compare(n *pair, parent *Change, isTop bool) error {
	var created *Change
	switch {
	case n.source == nil:
		p.prune(n, &p.deletes)
		return nil
	case n.live == nil:
		created = p.add(create, n, parent)
	case n.live.IsTransient():
		return fmt.Errorf("%s: the node %s is ephemeral, and would disappear with its session or lease", n.source.file, n.path)
	case n.source.original != nil && n.live.Revision != 0:
		p.acls[n.path] = n.live.ACL
		p.Unchanged++
		if len(n.source.data) > 0 {
			p.Notices = append(p.Notices, n.path+" is the root of etcd's keys, and keeps its data, which records the compaction")
		}
	case n.source.original != nil:
		p.acls[n.path] = n.live.ACL
		if differInKind(n.live, n.source.original) {
			p.otherKinds = append(p.otherKinds, n.path)
		}
		isParent := n.source.data == nil && len(n.source.children) > 0
		if isParent && !p.clears || subtree.SameData(n.live.Data, n.source.data) {
			p.Unchanged++
		} else {
			p.add(set, n, nil)
		}
	case !n.source.isDir():
		return p.compareFile(n)
	case isTop || n.live.Data == nil || n.live.Stat.NumChildren > 0: // the node is a directory already
	case subtree.HidesHashes(n.live.ACL): // a new node could not get the same ACL
		p.add(set, n, nil)
	default:
		created = p.add(replace, n, nil)
	}
	for _, child := range n.children {
		if err := p.compare(child, created, false); err != nil {
			return err
		}
	}
	return nil
}

func (p *Plan) compareFile(n *pair) error {
	if len(n.unread) > 0 {
		return fmt.Errorf("%s is a file, but the node %s has children, which only --delete deletes", n.source.file, n.path)
	}
	for _, child := range n.children {
		excluded := len(p.Excluded)
		switch gone := p.prune(child, &p.Changes); {
		case len(p.Excluded) > excluded:
			return fmt.Errorf("%s is a file, but the excluded node %s is below its node", n.source.file, p.Excluded[excluded])
		case !gone:
			return fmt.Errorf("%s is a file, but the ephemeral node %s is below its node", n.source.file, p.Spared[len(p.Spared)-1])
		}
	}
	if n.live.Data != nil && bytes.Equal(n.live.Data, n.source.data) {
		p.Unchanged++
	} else {
		p.add(set, n, nil)
	}
	return nil
}

func (p *Plan) add(do string, n *pair, parent *Change) *Change {
	c := &Change{Do: do, Path: n.path, File: n.source.file, node: n, data: n.source.data, parent: parent}
	p.Changes = append(p.Changes, c)
	return c
}

// prune appends the deletes of a subtree, except for ephemeral and excluded nodes and their parents. It reports whether
// nothing remains.
func (p *Plan) prune(n *pair, deletes *[]*Change) bool {
	if n.excluded {
		p.Excluded = append(p.Excluded, n.path)
		return false
	}
	if n.live == nil {
		return true
	}
	if n.live.IsTransient() {
		p.Spared = append(p.Spared, n.path)
		return false
	}
	gone := true
	for _, child := range n.children {
		gone = p.prune(child, deletes) && gone
	}
	if gone {
		*deletes = append(*deletes, &Change{Do: remove, Path: n.path, node: n})
	}
	return gone
}

// Summary counts the changes of each kind.
func (p *Plan) Summary() string {
	count := make(map[string]int)
	for _, c := range p.Changes {
		count[c.Do]++
	}
	return fmt.Sprintf("%d created, %d changed, %d deleted, %d unchanged",
		count[create], count[set]+count[replace], count[remove]+p.moved, p.Unchanged)
}
