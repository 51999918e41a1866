package changelog

import (
	"context"

	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/sdk"
)

// closingScan collects the closings of the files. It outlives a reader that gives up, so that the next one continues it.
type closingScan struct {
	era   int
	done  int64 // it has the closings up to this zxid
	found *fsm.Closings
}

// LoadClosings gives the state the closings from before it was loaded. It reads only the blocks that change an ACL. If the
// files change meanwhile, it may return early: the caller asks State.LacksClosings again. It must not hold the state.
func (l *Log) LoadClosings(ctx context.Context) error {
	var scan closingScan
	select {
	case scan = <-l.scan:
		defer func() { l.scan <- scan }()
	case <-ctx.Done():
		return ctx.Err()
	}
	var blocks []*block
	var inWindow *fsm.Closings
	var until, floor int64
	lacks := false
	l.cfg.Store.View(func(s *fsm.State) {
		l.mu.Lock()
		defer l.mu.Unlock()
		if scan.found == nil || scan.era != l.era {
			scan = closingScan{era: l.era, found: new(fsm.Closings)}
		}
		inWindow, until = s.EarlierClosings()
		blocks, floor = l.index.blocks[l.index.search(scan.done):], s.Feed.RetainedFloor()
		lacks = s.LacksClosings(-1) && l.window == s.Feed
	})
	if !lacks {
		return nil
	}
	for _, b := range blocks {
		if b.after.zxid >= until {
			break
		}
		if scan.done < b.after.zxid { // the files may begin later than the window
			scan.found.AddBetween(inWindow, scan.done, b.after.zxid, floor)
			scan.done = b.after.zxid
		}
		if b.kinds&(1<<sdk.ACLChanged) != 0 {
			page, err := l.Read(ctx, Place{block: b})
			if page == nil {
				return err
			}
			scan.found.AddFrom(page.transactions, page.ACL, until, floor)
		}
		scan.done = b.last.zxid
	}
	scan.found.AddBetween(inWindow, scan.done, until, floor)
	l.cfg.Store.Update(func(m *fsm.Machine) {
		if now, _ := m.EarlierClosings(); now == inWindow {
			m.SetEarlierClosings(scan.found)
		}
	})
	scan = closingScan{}
	return nil
}
