package subtree

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// Options say how a copy meets the nodes that exist.
type Options struct {
	OnlyNew bool     // an existing node is an [ExistsError]
	Exact   bool     // the copy has the kind of every node, and a write fails if another client has changed the node meanwhile
	Root    string   // if set, the plan looks for the nodes below it that the copy lacks
	Skip    []string // subtrees in which it does not look for them
	Delete  bool     // the plan deletes those nodes

	SkipRefused bool // Write makes all changes that the rules accept, including deletes

	ACL []sdk.ACL // of new nodes for which the copy has none; nil: that of their parent

	Guarded     bool // a write fails if another client has written, or deleted and created, the node since the plan has read it
	KeepPrivate bool // the plan warns of new nodes that are more open than their parents
}

// ExistsError is the path of a node that exists, although the options allow only new ones.
type ExistsError string

// Error names the node.
func (e ExistsError) Error() string { return string(e) + " exists" }

// change is what must happen to one node.
type change uint8

const (
	keep change = iota
	create
	set
	replace // the node is of another kind, which only a new node can get
	remove
)

// outcome says whether a step was applied.
type outcome uint8

const (
	notApplied outcome = iota
	unknown
	applied
)

// pair is a node of the copy and the same node in the cluster. One of the two may be missing.
type pair struct {
	path      string
	copied    *Node
	live      *Live
	hidden    bool      // it exists, is above the subtree, and the client may not read it
	hiddenACL []sdk.ACL // of such a node, if the server shows it
	parent    *pair

	change  change
	needs   sdk.Perm // what the writes to it and to its children need from its ACL
	created int64    // children that the plan creates
	removed int32    // children that it deletes
	implied int64    // the counter that the names of its children in the copy need
	blocked bool     // it has a child that stays, so it cannot be deleted

	model *pair // whose ACL its new children get if the copy has none for them
	byPut bool  // a put creates it, so that the server copies an ACL which it hides

	narrowed []sdk.ACL // suits both its old and its new data; it may be empty
	written  outcome   // of the steps that Write has sent for its data
}

// comparison holds the pairs of a copy, and then those of the nodes that only the cluster has. In each part parents come
// first.
type comparison struct {
	Options
	pairs  []*pair
	byPath map[string]*pair
}

func (c *comparison) add(p *pair) {
	p.parent = c.byPath[parentOf(p.path)]
	c.pairs, c.byPath[p.path] = append(c.pairs, p), p
}

// read fetches the live nodes depth by depth, so that it asks for nothing below a node that is missing.
func (c *comparison) read(ctx context.Context, cluster *Cluster) error {
	var levels [][]*pair
	for _, p := range c.pairs {
		depth := strings.Count(strings.TrimSuffix(p.path, "/"), "/")
		levels = append(levels, make([][]*pair, max(depth+1-len(levels), 0))...)
		levels[depth] = append(levels[depth], p)
	}
	for _, level := range levels {
		level = slices.DeleteFunc(level, func(p *pair) bool { return p.parent != nil && p.parent.live == nil && !p.parent.hidden })
		if err := readPairs(ctx, cluster, level); err != nil {
			return err
		}
	}
	return nil
}

func readPairs(ctx context.Context, cluster *Cluster, pairs []*pair) error {
	_, err := Parallel(ctx, pairs, func(ctx context.Context, p *pair) (none struct{}, err error) {
		if p.live, err = cluster.Get(ctx, p.path); errors.Is(err, sdk.CodeNoAuth) && p.copied != nil && p.copied.Above {
			if _, explained := errors.AsType[*sdk.Refusal](err); explained { // a client with a role below may see the ACL
				p.hiddenACL, _, _ = cluster.client.GetACL(ctx, p.path)
			}
			p.live, p.hidden, err = nil, true, nil
		}
		if p.live != nil && p.copied == nil {
			p.live.Data = nil
		} else if p.live != nil {
			p.live.ShareData(p.copied.Data)
		}
		return none, err
	})
	return err
}

// readOthers adds the nodes below Root that the copy lacks.
func (c *comparison) readOthers(ctx context.Context, cluster *Cluster) error {
	if root := c.byPath[c.Root]; root == nil || root.live == nil {
		return nil
	}
	paths, err := ListTree(ctx, cluster.client, c.Root, c.Skip...)
	if err != nil {
		return err
	}
	first := len(c.pairs)
	for _, path := range paths {
		if c.byPath[path] == nil {
			c.add(&pair{path: path})
		}
	}
	return readPairs(ctx, cluster, c.pairs[first:])
}

// decide finds the change of a node of the copy. It has decided on the parent before.
func (c *comparison) decide(p *pair, tellsKinds bool, plan *Plan) error {
	n, live := p.copied, p.live
	switch {
	case live == nil && !p.hidden:
		p.change = create
		if p.parent != nil && p.parent.live != nil && p.parent.live.Stat.EphemeralOwner != 0 {
			return fmt.Errorf("%s is an ephemeral node now, so %s cannot be created; nothing is written", p.parent.path, p.path)
		}
	case n.Above:
	case c.OnlyNew:
		return ExistsError(p.path)
	case (live.Stat.EphemeralOwner != 0 || live.Lease != 0) && c.Exact:
		plan.leave("%s belongs to a session or a lease now, and stays so", p.path)
		p.copied = &Node{Path: p.path, Above: true}
	default:
		if !SameData(n.Data, live.Data) {
			p.change = set
		}
		if live.Stat.EphemeralOwner != 0 || live.Lease != 0 {
			plan.warn("%s belongs to a session or a lease, and is deleted when that ends", p.path)
		}
		if n.ACL == nil && !isOpen(live.ACL) && (p.parent == nil || isOpen(p.parent.laterACL())) {
			plan.warn("%s keeps its ACL, and does not become open to all clients", p.path)
		}
		if tellsKinds && (c.Exact || n.TTL > 0 || n.Container) && (n.TTL != live.TTL || n.Container != live.Container) {
			if obstacle := p.obstacleToReplace(); obstacle != "" {
				plan.leave("%s cannot become %s, because %s", p.path, KindName(n.Attributes), obstacle)
			} else {
				p.change = replace
			}
		}
	}
	p.noteNeeds()
	return nil
}

// SameData reports whether two nodes have the same data. Null data differs from empty data.
func SameData(a, b []byte) bool { return (a == nil) == (b == nil) && bytes.Equal(a, b) }

// obstacleToReplace returns why the node cannot be deleted and created again, or "".
func (p *pair) obstacleToReplace() string {
	switch {
	case p.live.Stat.NumChildren > p.removed:
		return "it has children; delete it with them, and repeat the command"
	case p.live.Stat.EphemeralOwner != 0 || p.live.Lease != 0:
		return "it belongs to a session or a lease"
	case p.copied.ACL == nil && HidesHashes(p.live.ACL):
		return "the server hides a part of its ACL"
	}
	return ""
}

// decideOthers finds what happens to the nodes that only the cluster has, children first.
func (c *comparison) decideOthers(plan *Plan) {
	for _, p := range slices.Backward(c.pairs) {
		if p.copied != nil {
			return
		}
		switch {
		case p.live == nil: // another client has deleted it
		case p.live.Stat.EphemeralOwner != 0 || p.live.Lease != 0 || p.path == sdk.GroveRoot:
			p.parent.blocked = true
		case !c.Delete:
			plan.Newer = append(plan.Newer, p.path)
		case p.blocked:
			p.parent.blocked = true
			plan.leave("%s is not in the copy, but stays, because there are ephemeral nodes below it", p.path)
		default:
			p.change = remove
			p.parent.removed++
			p.noteNeeds()
		}
	}
}

// noteNeeds records what the change of a node asks of its ACL, and of its parent.
func (p *pair) noteNeeds() {
	if p.change == set {
		p.needs |= sdk.PermWrite
	}
	if p.parent == nil {
		return
	}
	if p.change == create || p.change == replace {
		p.parent.needs |= sdk.PermCreate
		p.parent.created++
	}
	if p.copied != nil && (!p.copied.Above || p.isNew()) {
		p.parent.implied = max(p.parent.implied, SequenceAfter(p.path))
	}
	if p.change == remove || p.change == replace {
		p.parent.needs |= sdk.PermDelete
	}
}

// isNew reports whether the plan creates the node.
func (p *pair) isNew() bool { return p.change == create || p.change == replace }

// guessesSequence reports whether the names of the children decide on the counter of the node.
func (p *pair) guessesSequence() bool {
	return p.copied.Sequence == SequenceUnknown || p.copied.Above && !p.isNew()
}

// sequences returns the counter that the node has after its children are created, and the one that it should have.
func (p *pair) sequences() (has, wants int64) {
	if p.copied == nil || sdk.Below(p.path, sdk.GroveRoot) { // the server makes no sequential nodes there
		return 0, 0
	}
	has, wants = p.created, p.copied.Sequence
	if p.guessesSequence() {
		wants = p.implied
	}
	switch {
	case p.change == replace:
		wants = max(wants, p.live.Sequence)
	case p.live != nil && p.live.Stat.EphemeralOwner != 0:
		return 0, 0
	case p.live != nil:
		has += p.live.Sequence
	}
	return has, wants
}
