package dirimport

import (
	"fmt"

	"github.com/grove-coordination/grove/cmd/internal/data/batching"
	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

const (
	opBytes  = 100 // at most, of an operation or an ACL entry beside its texts
	setBytes = 20  // of a request that sets data, beside the path and the data
)

func belongsToClient(n *subtree.Live) bool { return n.Stat.EphemeralOwner != 0 || n.Lease != 0 }

// decideOther finds what happens to a node without a record. It has decided on the children before.
func (im *Import) decideOther(plan *Plan, p *pair) {
	switch {
	case p.live == nil: // another client has deleted it
	case belongsToClient(p.live) || p.path == sdk.GroveRoot:
		p.parent.blocked = true
	case !im.Delete:
		plan.Newer = append(plan.Newer, p.path)
	case p.blocked:
		p.parent.blocked = true
		plan.leave("%s is not in the copy, but stays, because there are ephemeral nodes below it", p.path)
	default:
		p.do = remove
		p.parent.removed++
		p.noteNeeds()
	}
}

// decideRecord finds what happens to a node with a record. It has decided on the parent before.
func (im *Import) decideRecord(plan *Plan, p *pair) error {
	n, live := p.record, p.live
	switch {
	case live == nil && !p.hidden:
		p.do = create
		if p.parent != nil && p.parent.live != nil && p.parent.live.Stat.EphemeralOwner != 0 {
			return fmt.Errorf("%s is an ephemeral node now, so %s cannot be created; nothing is written", p.parent.path, p.path)
		}
	case n.Above:
	case im.OnlyNew:
		return subtree.ExistsError(p.path)
	case belongsToClient(live) && im.Restore.Exact:
		plan.leave("%s belongs to a session or a lease now, and stays so", p.path)
		p.record = &subtree.Node{Path: p.path, Above: true}
	default:
		im.decideExisting(plan, p)
	}
	p.noteNeeds()
	return nil
}

func (im *Import) decideExisting(plan *Plan, p *pair) {
	n, live := p.record, p.live
	if !subtree.SameData(n.Data, live.Data) {
		p.do = set
	}
	if belongsToClient(live) {
		plan.warn("%s belongs to a session or a lease, and is deleted when that ends", p.path)
	}
	if n.ACL == nil && !subtree.IsOpen(live.ACL) && (p.parent == nil || subtree.IsOpen(p.parent.laterACL())) {
		plan.warn("%s keeps its ACL, and does not become open to all clients", p.path)
	}
	knowsKind := im.cluster.TellsKinds() && (im.Restore.Exact || n.TTL > 0 || n.Container)
	if !knowsKind || n.TTL == live.TTL && n.Container == live.Container {
		return
	}
	if obstacle := p.obstacleToReplace(); obstacle != "" {
		plan.leave("%s cannot become %s, because %s", p.path, subtree.KindName(n.Attributes), obstacle)
	} else {
		p.do = replace
	}
}

// obstacleToReplace returns why the node cannot be deleted and created again, or "".
func (p *pair) obstacleToReplace() string {
	switch {
	case p.live.Stat.NumChildren > p.removed:
		return "it has children; delete it with them, and repeat the command"
	case belongsToClient(p.live):
		return "it belongs to a session or a lease"
	case p.record.ACL == nil && subtree.HidesHashes(p.live.ACL):
		return "the server hides a part of its ACL"
	}
	return ""
}

// noteNeeds records what the change of a node asks of its ACL, and of its parent.
func (p *pair) noteNeeds() {
	if p.do == set {
		p.needs |= sdk.PermWrite
	}
	if p.parent == nil {
		return
	}
	if p.isNew() {
		p.parent.needs |= sdk.PermCreate
		p.parent.created++
	}
	if p.record != nil && (!p.record.Above || p.isNew()) {
		p.parent.implied = max(p.parent.implied, subtree.SequenceAfter(p.path))
	}
	if p.do == remove || p.do == replace {
		p.parent.needs |= sdk.PermDelete
	}
}

// isNew reports whether a restore creates the node.
func (p *pair) isNew() bool { return p.do == create || p.do == replace }

// guardsRecords reports whether a write fails if another client has written its node since the read. Without a review,
// a split restore and a file with Overwrite replace the node instead, because a busy node would stop each run.
func (im *Import) guardsRecords() bool {
	overwrites := im.Split || im.SkipRefused || im.Overwrite && !im.Restore.Exact
	return !overwrites || im.DryRun || im.Reviewed != ""
}

// planRecord plans the ACL of a node, and appends the writes of its data. It adds a delete to the plan instead.
func (im *Import) planRecord(plan *Plan, p *pair, writes []*Change) []*Change {
	fillsLater := p.isNew() && tooLongToCreate(p.record)
	if fillsLater {
		p.needs |= sdk.PermWrite
	}
	if p.do == set || p.do == replace {
		p.checksVersion = im.guardsRecords() || im.Restore.Exact
		// A version repeats after a delete and a create. A node of the largest size leaves no room for a second check.
		p.checksZxid = im.guardsRecords() && im.cluster.TellsKinds() && 2*len(p.path)+len(p.record.Data) <= batching.Bytes
	}
	if p.checksZxid {
		p.needs |= sdk.PermRead
	}
	p.workingACL = im.planACL(plan, p)
	switch p.do {
	case "":
		return writes
	case remove:
		plan.deletes = append(plan.deletes, &Change{Do: remove, Path: p.path, node: p})
		return writes
	}
	c := &Change{Do: p.do, Path: p.path, node: p, data: p.record.Data}
	if p.isNew() {
		p.creation = c
	}
	if p.parent != nil {
		c.parent = p.parent.creation
	}
	if !fillsLater {
		return append(writes, c)
	}
	fill := &Change{Do: set, Path: p.path, node: p, data: c.data, parent: c}
	fill.fixed = []sdk.Op{{Kind: sdk.OpSetData, Path: p.path, Data: c.data}}
	c.data = nil
	return append(writes, c, fill)
}

// tooLongToCreate reports whether a server with the default limit may accept the data of a node in a set, but not in a
// create.
func tooLongToCreate(n *subtree.Node) bool {
	size := len(n.Path) + len(n.Data) + 3*opBytes
	for _, entry := range n.ACL {
		size += opBytes + len(entry.ID)
	}
	return fitsAlone(n.Path, n.Data) && size > wire.DefaultFrameLimit
}

// fitsAlone reports whether a server with the default limit accepts a set of the data outside a multi.
func fitsAlone(path string, data []byte) bool {
	return len(path)+len(data)+setBytes <= wire.DefaultFrameLimit
}

// recordOps returns the operations that write the data of a record. ZooKeeper has them too, unless the pair asks for more.
func (c *Change) recordOps() (ops []sdk.Op) {
	p, version := c.node, sdk.AnyVersion
	if p.checksVersion {
		version = p.live.Stat.Version
	}
	if p.checksZxid {
		ops = append(ops, sdk.Op{Kind: sdk.OpCheckZxid, Path: c.Path, Zxid: p.live.Stat.Mzxid})
	}
	if c.Do == set {
		return append(ops, sdk.Op{Kind: sdk.OpSetData, Path: c.Path, Data: c.data, Version: version})
	}
	op := p.record.CreateOp(p.workingACL)
	op.Data = c.data
	if c.Do == replace {
		ops = append(ops, sdk.Op{Kind: sdk.OpDelete, Path: c.Path, Version: version})
	} else if p.byPut {
		op.Kind = sdk.OpPut
		ops = append(ops, sdk.Op{Kind: sdk.OpCheckAbsent, Path: c.Path})
	}
	return append(ops, op)
}

// Explain says what the change of a restore does beside the data, or returns "". It shows no hashes of passwords.
func (c *Change) Explain() string {
	switch p := c.node; {
	case c.Do == counter:
		_, wants := p.sequences()
		return fmt.Sprintf("its next sequential child gets the number %d", wants)
	case c.Do == replace && p.record != nil:
		return "it is deleted, and created again as " + subtree.KindName(p.record.Attributes)
	case c.Do == setACL && p.live == nil:
		return "its ACL becomes " + maskedACL(c.fixed[0].ACL)
	case c.Do == setACL:
		return fmt.Sprintf("its ACL becomes %s; now it is %s", maskedACL(c.fixed[0].ACL), maskedACL(p.live.ACL))
	}
	return ""
}
