package unread

import (
	"context"
	"errors"
	"slices"
	"sort"

	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/sdk"
)

// ErrAgain means that the files or the state have changed during a read, which the caller should repeat after a moment.
var ErrAgain = errors.New("the change log has changed during the read")

// Read returns the next changes that the reader of a selection may read now.
func (k *Keeper) Read(ctx context.Context, q Query) (Batch, error) {
	batch, err := k.read(ctx, &q)
	batch.Entries = slices.DeleteFunc(batch.Entries, func(e Entry) bool { return e.Hidden })
	switch i := slices.IndexFunc(batch.Entries, func(e Entry) bool { return e.Unknown }); {
	case i == 0:
		batch = Batch{To: earlier(batch.Entries[0].end(), q.Until), Lost: true}
	case i > 0:
		batch = Batch{Entries: batch.Entries[:i], To: batch.Entries[i].At}
	}
	return batch, err
}

// read works like Read, and also returns the hidden and the unknown entries.
func (k *Keeper) read(ctx context.Context, q *Query) (Batch, error) {
	if !q.From.Before(q.Until) {
		return Batch{To: q.From}, nil
	}
	own, err := k.readOwn(ctx, q, k.cfg.Changes.FactsAfter)
	if err != nil || !own.Lost {
		return own, err
	}
	others, err := k.fetch(ctx, q)
	if err != nil || !others.Lost {
		return others, err
	}
	own, err = k.readOwn(ctx, q, k.cfg.Changes.Floor) // the changes from a snapshot serve unless they need their ACLs
	if own.Lost {
		own.To = earlier(own.To, others.To)
	}
	return own, err
}

// readOwn reads from this member's backlog, or from its change log after the zxid that floor returns. The batch is lost up
// to the next position that this member has.
func (k *Keeper) readOwn(ctx context.Context, q *Query, floor func(*fsm.State) int64) (Batch, error) {
	var logBegins, oldest sdk.Position
	replaced := false
	k.cfg.Store.View(func(s *fsm.State) {
		logBegins = sdk.PositionAfter(floor(s))
		oldest = sdk.PositionAfter(s.Accounts.FormerFloor())
		replaced = s.Subscriptions.History() != q.Selection.History
	})
	if replaced {
		return Batch{}, ErrAgain
	}
	k.mu.Lock()
	blocks := k.backlogs[q.Selection.Digest()]
	k.mu.Unlock()
	if blocks.end().Before(logBegins) { // a change of an ACL in between may hide entries
		blocks = nil
	}
	next := logBegins
	if len(blocks) > 0 {
		next = earlier(next, later(blocks[0].from, oldest))
	}
	switch {
	case q.From.Before(next):
		return Batch{To: earlier(next, q.Until), Lost: true}, nil
	case len(blocks) > 0 && !q.From.Before(blocks[0].from) && q.From.Before(blocks.end()):
		return k.readBacklog(ctx, q, blocks)
	}
	return k.readLog(ctx, q)
}

// readBacklog reads from the block of a backlog that has the start of a query.
func (k *Keeper) readBacklog(ctx context.Context, q *Query, blocks backlog) (Batch, error) {
	first := sort.Search(len(blocks), func(i int) bool { return q.From.Before(blocks[i].to) })
	content, err := k.load(blocks[first])
	if err != nil {
		return Batch{}, err
	}
	shutOut, err := k.shutOutBy(blocks[first:])
	if err != nil {
		return Batch{}, err
	}
	return k.recheck(ctx, q, Batch{Entries: content.entries, To: blocks[first].to}, blocks.end().Zxid, shutOut)
}

// recheck applies the present permissions and the limits of a query to entries that were read earlier or elsewhere.
// shutOut stands for the changes of ACLs before the zxid since.
func (k *Keeper) recheck(ctx context.Context, q *Query, batch Batch, since int64, shutOut func(*Entry) bool) (_ Batch, err error) {
	if err := k.loadClosings(ctx, since-1); err != nil {
		return Batch{}, err
	}
	c := newCollector(q)
	k.cfg.Store.View(func(s *fsm.State) {
		if since-1 < k.cfg.Changes.Floor(s) || k.lacksClosings(s, since-1) {
			err = ErrAgain
			return
		}
		p := permissionsOf(s, q.Selection)
		first := sort.Search(len(batch.Entries), func(i int) bool { return q.From.Before(batch.Entries[i].end()) })
		for _, e := range batch.Entries[first:] {
			if !e.At.Before(q.Until) {
				break
			}
			shown, known := p.shows(&e, since, shutOut(&e))
			c.take(&e, shown && !e.Hidden, (known || e.Hidden) && !e.Unknown)
			if c.full {
				return
			}
		}
		c.To = earlier(batch.To, q.Until)
	})
	return c.Batch, err
}

// take adds an entry that is shown, that shuts the reader out, or whose permissions are unknown.
func (c *collector) take(e *Entry, shown, known bool) {
	switch {
	case !known:
		c.add(&Entry{At: e.At, Time: e.Time, Kind: e.Kind, Path: e.Path, ShutsOut: e.Kind == sdk.ACLChanged, Unknown: true})
	case shown || e.ShutsOut:
		e.Hidden = !shown
		c.add(e)
	}
}

// lacksClosings reports whether the state must first learn the changes of ACLs that only the files of the change log have.
func (k *Keeper) lacksClosings(s *fsm.State, after int64) bool {
	return k.cfg.Changes.On() && s.LacksClosings(after)
}

func (k *Keeper) loadClosings(ctx context.Context, after int64) error {
	lacks := false
	k.cfg.Store.View(func(s *fsm.State) { lacks = k.lacksClosings(s, after) })
	if !lacks {
		return nil
	}
	return k.cfg.Changes.LoadClosings(ctx)
}
