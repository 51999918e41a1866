package core

import (
	"context"
	"fmt"
	"time"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/internal/backpressure"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/internal/gate"
	"github.com/grove-coordination/grove/core/internal/store"
	"github.com/grove-coordination/grove/sdk"
)

var _ sdk.Feed = (*feedReader)(nil)

// feedReaders holds what all readers of the feed share.
type feedReaders struct {
	share *gate.Share
	store *store.Store
	grown change // a reader begins to wait while it holds the state, so it misses no batch
}

// wake wakes the readers that wait for the feed to grow. The caller holds the state.
func (f *feedReaders) wake() { f.grown.signal() }

// feedReader reads the change feed for one caller of Node.Follow. It has nothing to do with raft's followers.
type feedReader struct {
	all    *feedReaders
	filter feed.Filter
	plain  bool         // the reader has not asked for details
	last   int64        // zxid of the last transaction it has passed
	login  *readerLogin // it shows only what this may read; nil: everything

	linger   linger
	pressure *backpressure.Reader // nil without sdk.Following.Backpressure
}

// Follow implements sdk.Host.
func (n *Node) Follow(_ context.Context, want sdk.Following) (sdk.Feed, error) {
	return n.follow(nil, want)
}

// FollowAs implements sdk.IdentityReader.
func (n *Node) FollowAs(_ context.Context, who []sdk.Identity, want sdk.Following) (sdk.Feed, error) {
	return n.follow(n.logins.newReader(who), want)
}

func (n *Node) follow(login *readerLogin, want sdk.Following) (sdk.Feed, error) {
	filter, err := feed.NewFilter(want)
	if err != nil {
		return nil, fmt.Errorf("follow: %w", err)
	}
	r := &feedReader{all: n.feeds, login: login, filter: filter, last: want.From, linger: linger{base: want.Linger}, plain: !want.Details}
	if want.Backpressure {
		r.pressure = n.backpressure.Add(want)
	}
	n.store.View(func(s *fsm.State) { _, err = r.read(s, nil) })
	if err != nil {
		_ = r.Close() // never fails
		return nil, err
	}
	return r, nil
}

// Next implements sdk.Feed.
func (r *feedReader) Next(ctx context.Context, dst []sdk.Transaction) (int, error) {
	if rest := time.Until(r.linger.until); rest > 0 {
		select {
		case <-time.After(rest):
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
	for {
		count, moved, err := r.take(dst)
		if count > 0 || err != nil {
			now := time.Now()
			if r.linger.record(now, count, count < len(dst)); r.all.share.Active() {
				r.linger.shorten(now)
			}
			return r.pick(dst[:count]), err
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
}

// read copies the next transactions of the feed to dst. The caller holds the state.
func (r *feedReader) read(s *fsm.State, dst []sdk.Transaction) (int, error) {
	if r.login != nil {
		if err := r.login.refresh(s); err != nil {
			return 0, err
		}
	}
	log := s.Feed
	if r.pressure == nil {
		return log.After(r.last, dst)
	}
	count, err := log.AfterRetained(r.last, dst)
	if count > 0 {
		r.pressure.Advance(dst[count-1].Zxid)
	}
	return count, err
}

// pick keeps the transactions that pass the filter, and moves them to the front of got. It always keeps the last one: when
// the filter leaves no change of it, its zxid tells the caller how far the reader has come.
func (r *feedReader) pick(got []sdk.Transaction) int {
	if r.plain {
		feed.RemoveDetails(got)
	}
	if r.filter.Open() && r.login == nil {
		return len(got)
	}
	kept := 0
	for i := range got {
		if t := r.filter.Pick(got[i]); len(t.Changes) > 0 || i == len(got)-1 {
			got[kept] = t
			kept++
		}
	}
	return kept
}

// take copies the next transactions of the feed to dst. When there are none, it returns a channel that is closed when the
// feed has grown.
func (r *feedReader) take(dst []sdk.Transaction) (count int, grown <-chan struct{}, err error) {
	r.all.store.View(func(s *fsm.State) {
		if count, err = r.read(s, dst); err == nil && r.login != nil {
			count, err = r.keepReadable(s, dst[:count])
		}
		switch {
		case err != nil:
			count = 0
		case count > 0:
			s.MarkPrivate(dst[:count])
			r.last = dst[count-1].Zxid
		default:
			grown = r.all.grown.wait()
		}
	})
	return count, grown, err
}

// keepReadable removes what the reader's identities may not read. It returns the number of transactions before the first
// for which the server cannot tell, or an error if that is the first.
func (r *feedReader) keepReadable(s *fsm.State, got []sdk.Transaction) (int, error) {
	for i := range got {
		switch {
		case s.KeepReadable(&got[i], r.login.who):
		case len(r.filter.Pick(got[i]).Changes) == 0:
			got[i] = sdk.Transaction{Zxid: got[i].Zxid}
		case i == 0:
			return 0, &sdk.CompactedError{Floor: got[0].Zxid}
		default:
			return i, nil
		}
	}
	return len(got), nil
}

// Close implements sdk.Feed.
func (r *feedReader) Close() error {
	if r.pressure != nil {
		r.pressure.Close()
	}
	return nil
}
