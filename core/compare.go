package core

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io"
	"sync"

	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/core/state/txn"
)

// The leader has the data of all nodes compared from time to time. It puts a Compare into the log. Each node computes,
// beside its work, a digest of its state as of that entry, and puts it into the log. When more than half of the voting
// members have the same digest, a node with another one stops serving and copies the data of the leader
// (replica.ErrStateDiffers).
//
// The digest has the tree, the sessions and the members, but not the feed, whose length each node may limit in another way.

// comparer holds the last comparison. It is not replicated: a node that was restarted in between takes no part.
type comparer struct {
	choreBase
	ctx       context.Context // ends the computation of a digest
	digesting sync.WaitGroup  // that computation; none begins once the log is closed

	// The lock of the state guards these.
	index   uint64             // of the entry that asked for it; 0: none
	digests map[string]uint64  // by the id of the member
	cancel  context.CancelFunc // ends the computation of its digest; nil before the first
}

// compare asks for a comparison, on the leader.
func (c *comparer) compare() {
	if term := c.leadership.OwnTerm(); term != 0 && len(c.store.Members()) > 1 {
		_ = c.proposer.TryInTerm(term, txn.Txn{Kind: txn.Compare}) // if it is lost, the next one does
	}
}

// reset forgets the comparison, and ends the computation of its digest. No member would compare that digest, and on a slow
// member the computations would pile up, each with an image of the state. The caller holds the state.
func (c *comparer) reset() {
	if c.cancel != nil {
		c.cancel()
	}
	c.index, c.digests = 0, nil
}

// begin begins a comparison. A node that does not serve yet applies old entries, and computes nothing. The caller holds the
// state.
func (c *comparer) begin(index uint64) {
	if index == c.index {
		return // a second one in the same entry would compare another state under the same index
	}
	c.reset()
	c.index, c.digests = index, make(map[string]uint64)
	if c.leadership.NotServing() != nil {
		return
	}
	image, err := c.store.CaptureForDigest()
	if err != nil {
		c.logger.Warn("this node takes no part in the comparison of the data", "error", err)
		return
	}
	ctx, cancel := context.WithCancel(c.ctx)
	c.cancel = cancel
	c.digesting.Go(func() { c.tellDigest(ctx, index, image) })
}

// tellDigest computes the digest of an image and proposes it.
func (c *comparer) tellDigest(ctx context.Context, index uint64, i *store.Snapshot) {
	defer i.Release()
	sum := sha256.New()
	if _, err := i.WriteTo(untilDone{ctx, sum}); err != nil {
		return // the node is being closed, or the next comparison has begun
	}
	t := txn.Txn{Kind: txn.Digest, Index: index, Sum: binary.BigEndian.Uint64(sum.Sum(nil))}
	if err := c.proposer.try(t); err != nil {
		c.logger.Debug("the digest of the data was not told", "error", err)
	}
}

// untilDone is a writer that fails when ctx has ended.
type untilDone struct {
	ctx context.Context
	io.Writer
}

// Write implements io.Writer.
func (w untilDone) Write(p []byte) (int, error) {
	if err := w.ctx.Err(); err != nil {
		return 0, err
	}
	return w.Writer.Write(p)
}

// receive notes the digest of a member. An error means that this node has another one than most voting members.
func (c *comparer) receive(state *fsm.State, t *txn.Txn) error {
	if t.Index != c.index {
		return nil
	}
	c.digests[t.Origin] = t.Sum
	own, known := c.digests[c.id]
	voters, votes := 0, make(map[uint64]int)
	for _, m := range state.Roster.Members() {
		if m.Observer {
			continue
		}
		voters++
		if sum, told := c.digests[m.ID]; told {
			votes[sum]++
		}
	}
	for sum, count := range votes {
		if 2*count > voters && known && own != sum {
			return fmt.Errorf("%w as of entry %d of the log", replica.ErrStateDiffers, c.index)
		}
	}
	switch {
	case len(votes) == 1 && votes[t.Sum] == voters:
		c.logger.Debug("all voting members have the same data", "entry", c.index)
	case len(votes) > 1:
		c.logger.Warn("members have different data: 'grove manual cluster' says what to do", "entry", c.index, "digests", fmt.Sprintf("%x", c.digests))
	}
	return nil
}
