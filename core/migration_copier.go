package core

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/txn"
	"github.com/grove-coordination/grove/sdk"
)

// copier makes records of what the ensemble sends, and proposes them. Each has its place, so that Apply finds out when one
// was lost.
type copier struct {
	node     *Node
	term     uint64
	from     int64 // the last transaction that the cluster has; 0: it needs a copy
	last     int64 // transaction that the ensemble has sent
	place    uint64
	attached bool // a leader of the ensemble has answered
	copying  bool // the copy is not complete

	kind   txn.Kind    // of the record that is being gathered
	record txn.Foreign // likewise
	size   int         // about, of the record in bytes
	data   []byte      // of the nodes in the record
	buf    []byte
}

var _ Copier = (*copier)(nil)

// recordSize is about how large a record of a copy becomes. The log packs half a megabyte into an entry.
const recordSize = 256 << 10

// resumeTime bounds how long it takes to apply what was proposed before.
const resumeTime = time.Minute

// resume takes up where the cluster is, when everything has been applied that this node has proposed in this term.
func (c *copier) resume(ctx context.Context) error {
	n := c.node
	applied := func() bool {
		n.mu.RLock()
		defer n.mu.RUnlock()
		m := &n.migration
		c.place, c.from, c.copying = m.place, n.zxid, m.phase == phaseCopying
		if c.copying {
			c.from = 0
		}
		c.last = c.from
		return n.proposed.term != c.term || n.proposed.place>>32 != m.place>>32 || m.place >= n.proposed.place
	}
	if !until(ctx, resumeTime, applied) {
		return errors.New("what the ensemble has sent before is not in the log")
	}
	return nil
}

// Leader implements Copier.
func (c *copier) Leader(server string, zxid int64) error {
	c.attached = true
	c.node.link.attached(server)
	c.node.cfg.Logger.Info("following a ZooKeeper ensemble", "room", "core", "leader", server, "after", fmt.Sprintf("%#x", c.from))
	return c.step(txn.StepLeader, zxid)
}

// Begin implements Copier.
func (c *copier) Begin(zxid int64) error {
	c.copying, c.last = true, zxid
	return c.step(txn.StepCopy, zxid)
}

// Session implements Copier.
func (c *copier) Session(s txn.ForeignSession) error {
	if err := c.gather(txn.Import, 16); err != nil {
		return err
	}
	c.record.Sessions = append(c.record.Sessions, s)
	return nil
}

// Node implements Copier.
func (c *copier) Node(node *txn.ForeignNode) error {
	if err := sdk.ValidatePath(node.Path); err != nil {
		return fmt.Errorf("the ensemble has a node that this cluster cannot have: %w", err)
	}
	if err := c.gather(txn.Import, 64+len(node.Path)+len(node.Data)+24*len(node.ACL)); err != nil {
		return err
	}
	kept := *node
	if len(kept.Data) > 0 {
		at := len(c.data)
		c.data = append(c.data, node.Data...)
		kept.Data = c.data[at:len(c.data):len(c.data)]
	}
	c.record.Nodes = append(c.record.Nodes, kept)
	return nil
}

// Transaction implements Copier.
func (c *copier) Transaction(t *txn.Followed) error {
	size := 64
	if last := c.last; !c.copying && last != 0 && t.Zxid>>32 == last>>32 && t.Zxid > last+1 {
		return fmt.Errorf("the ensemble has sent transaction %#x after %#x: those between them are missing", t.Zxid, last)
	}
	c.last = max(c.last, t.Zxid)
	for i := range t.Ops {
		size += 32 + len(t.Ops[i].Path) + len(t.Ops[i].Data) + 24*len(t.Ops[i].ACL)
	}
	if err := c.gather(txn.Follow, size); err != nil {
		return err
	}
	c.record.Followed = append(c.record.Followed, *t)
	return nil
}

// Voters implements Copier.
func (c *copier) Voters(voters string) error {
	if len(voters) > maxFrom || c.node.migrationNow().voters == voters {
		return nil
	}
	c.record.From = voters
	defer func() { c.record.From = "" }()
	return c.step(txn.StepVoters, 0)
}

// Ready implements Copier.
func (c *copier) Ready() error {
	err := c.flush()
	if c.copying && err == nil {
		c.copying = false
		err = c.step(txn.StepReady, 0)
	}
	if err == nil {
		c.node.link.complete()
	}
	return err
}

// Newest implements Copier.
func (c *copier) Newest(zxid int64) {
	c.node.link.newest(zxid, c.node.lastZxid())
}

// Idle implements Copier.
func (c *copier) Idle() error { return c.flush() }

// Stopped implements Copier.
func (c *copier) Stopped() error { return c.step(txn.StepStopped, 0) }

// gather makes room for so many bytes of a record of this kind.
func (c *copier) gather(kind txn.Kind, size int) error {
	if kind != c.kind || c.size > 0 && c.size+size > recordSize {
		if err := c.flush(); err != nil {
			return err
		}
	}
	c.kind, c.size = kind, c.size+size
	return nil
}

// flush proposes what was gathered.
func (c *copier) flush() error {
	if c.size == 0 {
		return nil
	}
	err := c.propose(c.kind)
	clear(c.record.Nodes)
	clear(c.record.Followed)
	c.record = txn.Foreign{From: c.record.From, Sessions: c.record.Sessions[:0], Nodes: c.record.Nodes[:0], Followed: c.record.Followed[:0]}
	c.size, c.data = 0, c.data[:0]
	return err
}

// step proposes a step, behind what was gathered.
func (c *copier) step(step txn.Step, zxid int64) error {
	if err := c.flush(); err != nil {
		return err
	}
	c.record.Step, c.record.Zxid = step, zxid
	return c.propose(txn.Migrate)
}

// propose puts the record into the log as soon as there is room.
func (c *copier) propose(kind txn.Kind) error {
	n := c.node
	if err := n.stopsFollowing(); kind != txn.Migrate && err != nil {
		return err
	}
	c.record.Place = c.place
	c.buf = txn.Append(c.buf[:0], &txn.Txn{Kind: kind, Origin: n.cfg.ID, Foreign: &c.record})
	for {
		room, err := n.memory.propose(n.log, c.buf, c.term)
		switch {
		case err == nil && room == nil:
			c.place++
			n.proposed = proposed{c.term, c.place}
			return nil
		case errors.Is(err, replica.ErrTooLarge):
			return fmt.Errorf("%s: %w: it has %d bytes, and the limit is %d", c.subject(), err, len(c.buf), replica.MaxRecord)
		case err != nil:
			return err
		}
		select {
		case <-room:
		case <-n.ctx.Done():
			return n.ctx.Err()
		}
	}
}

// subject names what is in the record, for a record that is too large: that has only one element.
func (c *copier) subject() string {
	switch {
	case len(c.record.Nodes) > 0:
		return "the node " + c.record.Nodes[0].Path
	case len(c.record.Followed) > 0:
		return fmt.Sprintf("transaction %#x of the ensemble", c.record.Followed[0].Zxid)
	}
	return "the record"
}

// proposed is up to where this node has proposed what an ensemble has sent, and in which term.
type proposed struct{ term, place uint64 }
