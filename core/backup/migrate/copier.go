package migrate

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/grove-coordination/grove/core/base/poll"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

const (
	// recordSize is the approximate size of a record, in bytes. The log packs half a megabyte into an entry.
	recordSize = 256 << 10
	// resumeTimeout limits the wait until the records of the last connection are applied.
	resumeTimeout = time.Minute
)

// copier packs what the ensemble sends on one connection into records, and proposes them. It numbers the records, so that
// Apply notices when one is lost.
type copier struct {
	*Config
	link     *link
	proposed *progress
	ctx      context.Context // ends when the server stops; the methods of Copier take none
	term     uint64

	resumedAt int64  // the cluster's last transaction when the connection began; 0 if it needs a copy
	last      int64  // the last transaction that the ensemble has sent
	next      uint64 // the sequence number of the next record
	connected bool   // the ensemble's leader has answered
	copying   bool   // the copy is not complete
	finishing bool   // the copier proposes the last records, which delete and need no room
	voters    string // as last proposed

	sessions map[int64]bool // of the copy

	kind    txn.Kind    // of the pending record
	record  txn.Foreign // the pending record
	size    int         // its approximate size, in bytes
	data    []byte      // the data of its nodes
	encoded []byte
}

var _ VoterCopier = (*copier)(nil)

func (f *follower) newCopier(ctx context.Context, term uint64) *copier {
	return &copier{Config: f.Config, link: &f.link, proposed: &f.proposed, ctx: ctx, term: term}
}

// resume waits until everything that this server has proposed in this term is applied, and continues from there.
func (c *copier) resume(ctx context.Context) error {
	applied := func(s *fsm.State) bool {
		m := s.Migration
		c.next, c.resumedAt, c.copying = m.Next, s.Zxid, m.Phase == fsm.PhaseCopying
		if c.copying {
			c.resumedAt = 0
		}
		c.last, c.voters = c.resumedAt, m.Voters
		return c.proposed.term != c.term || c.proposed.next>>32 != m.Starts() || m.Next >= c.proposed.next
	}
	if !poll.Until(ctx, resumeTimeout, func() bool { return store.Get(c.Store, applied) }) {
		return errors.New("what the ensemble has sent before is not in the log")
	}
	return nil
}

// Leader implements Copier.
func (c *copier) Leader(server string, zxid int64) error {
	c.connected = true
	c.link.connected(server)
	c.Logger.Info("following a ZooKeeper ensemble", "leader", server, "after", fmt.Sprintf("%#x", c.resumedAt))
	return c.step(txn.StepLeader, zxid)
}

// Begin implements Copier.
func (c *copier) Begin(zxid int64) error {
	c.copying, c.last, c.sessions = true, zxid, make(map[int64]bool)
	return c.step(txn.StepCopy, zxid)
}

// Session implements Copier.
func (c *copier) Session(s txn.ForeignSession) error {
	if err := c.reserve(txn.Import, 16); err != nil {
		return err
	}
	if c.sessions != nil {
		c.sessions[s.ID] = true
	}
	c.record.Sessions = append(c.record.Sessions, s)
	return nil
}

// Node implements Copier.
func (c *copier) Node(node *txn.ForeignNode) error {
	if err := sdk.ValidatePath(node.Path); err != nil {
		return fmt.Errorf("the ensemble has a node that this cluster cannot have: %w", err)
	}
	if owner := node.Stat.EphemeralOwner; owner != 0 && !c.sessions[owner] && node.Stat.Czxid <= c.last {
		return nil // its session has ended; ZooKeeper deletes such a node at the next election, without a transaction
	}
	if err := c.reserve(txn.Import, 64+len(node.Path)+len(node.Data)+24*len(node.ACL)); err != nil {
		return err
	}
	copied := *node
	if len(copied.Data) > 0 {
		at := len(c.data)
		c.data = append(c.data, node.Data...)
		copied.Data = c.data[at:len(c.data):len(c.data)]
	}
	c.record.Nodes = append(c.record.Nodes, copied)
	return nil
}

// Transaction implements Copier.
func (c *copier) Transaction(t *txn.Followed) error {
	if last := c.last; !c.copying && last != 0 && t.Zxid>>32 == last>>32 && t.Zxid > last+1 {
		return fmt.Errorf("the ensemble has sent transaction %#x after %#x: those between them are missing", t.Zxid, last)
	}
	c.last = max(c.last, t.Zxid)
	size := 64
	for i := range t.Ops {
		size += 32 + len(t.Ops[i].Path) + len(t.Ops[i].Data) + 24*len(t.Ops[i].ACL)
	}
	if err := c.reserve(txn.Follow, size); err != nil {
		return err
	}
	c.record.Followed = append(c.record.Followed, *t)
	return nil
}

// Voters implements Copier.
func (c *copier) Voters(voters string) error {
	switch {
	case len(voters) > fsm.MaxAddresses:
		return fmt.Errorf("the addresses of the voting servers have %d bytes, and the limit is %d", len(voters), fsm.MaxAddresses)
	case voters == c.voters:
		return nil
	}
	c.voters, c.record.From = voters, voters
	defer func() { c.record.From = "" }()
	return c.step(txn.StepVoters, 0)
}

// KnownVoters implements VoterCopier.
func (c *copier) KnownVoters() string { return c.voters }

// Ready implements Copier.
func (c *copier) Ready() error {
	err := c.flush()
	if c.copying && err == nil {
		c.copying, c.sessions = false, nil
		err = c.step(txn.StepReady, 0)
	}
	if err == nil {
		c.link.caughtUp()
	}
	return err
}

// Newest implements Copier.
func (c *copier) Newest(zxid int64) { c.link.heard(zxid, c.Store.Zxid()) }

// Idle implements Copier.
func (c *copier) Idle() error { return c.flush() }

// Stopped implements Copier.
func (c *copier) Stopped() error { return c.step(txn.StepStopped, 0) }

// StoppedIf implements VoterCopier.
func (c *copier) StoppedIf(hosts []string) error {
	err := c.flush()
	if err == nil {
		c.link.stoppedIf(hosts, c.next)
	}
	return err
}

// closeLostSessions proposes the end of the sessions that own ephemeral nodes, and that the ensemble no longer had. Nothing
// else would delete those nodes. The ensemble must send no more transactions, because these take the next zxids.
func (c *copier) closeLostSessions() error {
	for _, id := range store.Get(c.Store, (*fsm.State).LostSessions) {
		end := txn.Followed{Zxid: c.last + 1, Time: time.Now().UnixMilli(), Session: id, Ops: []sdk.Op{{Kind: sdk.OpCloseSession}}}
		if err := c.Transaction(&end); err != nil {
			return err
		}
	}
	return nil
}

// reserve makes room for an item in the pending record. It first proposes a record that is full or of another kind.
func (c *copier) reserve(kind txn.Kind, size int) error {
	if kind != c.kind || c.size > 0 && c.size+size > recordSize {
		if err := c.flush(); err != nil {
			return err
		}
	}
	c.kind, c.size = kind, c.size+size
	return nil
}

// flush proposes the pending record, if it has anything.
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

// step proposes the pending record and then a step.
func (c *copier) step(step txn.Step, zxid int64) error {
	if err := c.flush(); err != nil {
		return err
	}
	c.record.Step, c.record.Zxid = step, zxid
	return c.propose(txn.Migrate)
}

// propose puts the record into the log as soon as there is room.
func (c *copier) propose(kind txn.Kind) error {
	if err := c.Shortage(); kind != txn.Migrate && !c.finishing && err != nil {
		return shortageError{err}
	}
	c.record.Place = c.next
	c.encoded = txn.Append(c.encoded[:0], &txn.Txn{Kind: kind, Origin: c.ID, Foreign: &c.record})
	switch err := c.Proposer.ProposeInTerm(c.ctx, c.term, c.encoded); {
	case errors.Is(err, replica.ErrTooLarge):
		return fmt.Errorf("%s: %w: it has %d bytes", c.describe(), err, len(c.encoded))
	case err != nil:
		return err
	}
	c.next++
	*c.proposed = progress{c.term, c.next}
	return nil
}

// describe names the item in a record that is too large. Such a record has only one.
func (c *copier) describe() string {
	switch {
	case len(c.record.Nodes) > 0:
		return "the node " + c.record.Nodes[0].Path
	case len(c.record.Followed) > 0:
		return fmt.Sprintf("transaction %#x of the ensemble", c.record.Followed[0].Zxid)
	}
	return "the record"
}
