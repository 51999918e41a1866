package unread

import (
	"context"
	"runtime"
	"slices"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/feed/changelog"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/sdk"
)

const (
	transactionsAtOnce = 256 // that a reader looks at while it holds the state
	maxSteps           = 256 // of these in one read, so that a long search returns its progress

	// farBehind is the distance in zxids from which a reader prefers the files to memory, because it can skip their blocks.
	farBehind = 8192
)

// readLog reads from the change log.
func (k *Keeper) readLog(ctx context.Context, q *Query) (Batch, error) {
	if err := k.loadClosings(ctx, q.From.Zxid-1); err != nil {
		return Batch{}, err
	}
	c := newCollector(q)
	buffer := make([]sdk.Transaction, min(transactionsAtOnce, max(q.Until.Zxid-q.From.Zxid, 0)+1))
	var page *changelog.Page // the reader holds it, so that it stays in memory from step to step
	for step := 0; step < maxSteps && !c.done(); step++ {
		var err error
		if page, err = k.stepInLog(ctx, c, buffer, page); err != nil && c.To == q.From {
			return Batch{}, err
		} else if err != nil {
			break
		}
	}
	return c.Batch, nil
}

// stepInLog adds the changes of the next transactions to a batch. It returns the page of the files that it has read, or the
// last one.
func (k *Keeper) stepInLog(ctx context.Context, c *collector, buffer []sdk.Transaction, last *changelog.Page) (_ *changelog.Page, err error) {
	files, after := k.cfg.Changes, c.To.Zxid-1
	isReadable := func(s *fsm.State) bool {
		return after >= files.Floor(s) && !k.lacksClosings(s, after) && s.Subscriptions.History() == c.query.Selection.History
	}
	var place changelog.Place
	k.viewInTurn(func(s *fsm.State) {
		isFar := min(c.query.Until.Zxid, s.Feed.Last())-after > farBehind
		if isFar || after < max(s.Feed.RetainedFloor(), s.AppliedAfter()) { // a snapshot has no ACLs
			place = files.FindBelow(s.Feed, after, c.query.Selection.Paths)
		}
		switch {
		case !isReadable(s), !place.Found() && after < s.Feed.RetainedFloor():
			err = ErrAgain
		case place.Found():
		case after >= s.Feed.Last():
			c.To = c.query.Until
		default:
			c.collect(s, buffer[:s.Feed.Continue(after, buffer)], s.ACLOf)
		}
	})
	if err != nil || !place.Found() {
		return last, err
	}
	page, err := files.Read(ctx, place)
	if err != nil {
		return nil, err
	}
	err = ErrAgain
	k.viewInTurn(func(s *fsm.State) {
		if page != nil && isReadable(s) && files.Current(place) {
			err = nil
			c.collect(s, buffer[:page.After(after, buffer)], page.ACL)
		}
	})
	return page, err
}

// viewInTurn reads the state on at most half of the CPUs. Otherwise thousands of subscribers that search the change log at
// once would delay Raft's heartbeats until the cluster loses its leader.
func (k *Keeper) viewInTurn(read func(*fsm.State)) {
	k.turns <- struct{}{}
	defer func() { <-k.turns }()
	k.cfg.Store.View(read)
	runtime.Gosched() // or the next reader would inherit this reader's time slice
}

// collect adds the changes of some transactions that are in the selection. The caller holds the state.
func (c *collector) collect(s *fsm.State, transactions []sdk.Transaction, aclOf func(zxid int64, index int) []sdk.ACL) {
	p, roots := permissionsOf(s, c.query.Selection), c.query.Selection.Paths
	for _, t := range transactions {
		if feed.IsOmitted(t) {
			c.collectOmitted(&p, t)
			if c.done() {
				return
			}
			continue
		}
		first := 0
		if t.Zxid == c.To.Zxid {
			first = max(c.To.Index, 0)
		}
		for i := first; i < len(t.Changes); i++ {
			change := &t.Changes[i]
			e := Entry{At: sdk.Position{Zxid: t.Zxid, Index: i}}
			if !e.At.Before(c.query.Until) {
				c.To = c.query.Until
				return
			}
			if !within(change.Path, roots) {
				continue
			}
			e = Entry{At: e.At, Time: t.Time, Kind: change.Kind, Path: change.Path, Data: change.Data, Version: change.Version}
			e.Note = t.Note
			if change.Private {
				e.Private = true
				e.ACL = aclOf(t.Zxid, i)
			}
			e.ShutsOut = p.shutsOut(&e)
			shown, known := p.shows(&e, t.Zxid, false)
			c.take(&e, shown, known)
			if c.full {
				return
			}
		}
		c.To = earlier(sdk.PositionAfter(t.Zxid), c.query.Until)
	}
}

// collectOmitted adds a gap if a transaction without its list of changes may have had a change for the reader. Another
// member may have the list, so the reader can be in the middle of the transaction.
func (c *collector) collectOmitted(p *permissions, t sdk.Transaction) {
	at, root, paths := later(sdk.Position{Zxid: t.Zxid}, c.To), t.Changes[0].Path, c.query.Selection.Paths
	overlaps := within(root, paths) || slices.ContainsFunc(paths, func(path string) bool { return sdk.Below(path, root) })
	if overlaps && at.Before(c.query.Until) && p.mayReadBelow(root, t.Zxid) {
		c.add(&Entry{At: at, Time: t.Time, Kind: feed.Omitted, Path: root, Unknown: true})
	}
	if !c.full {
		c.To = earlier(sdk.PositionAfter(t.Zxid), c.query.Until)
	}
}

// within reports whether a path is in one of some subtrees, whose roots are sorted.
func within(path string, roots []string) bool {
	if len(roots) <= 8 {
		return slices.ContainsFunc(roots, func(root string) bool { return sdk.Below(path, root) })
	}
	for ; path != ""; path, _ = sdk.SplitPath(path) {
		if _, found := slices.BinarySearch(roots, path); found {
			return true
		}
	}
	return false
}
