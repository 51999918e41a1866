package core

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/feed/backpressure"
	"github.com/grove-coordination/grove/core/feed/changelog"
	"github.com/grove-coordination/grove/core/limits/scheduler"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/sdk"
)

var _ sdk.Feed = (*feedReader)(nil)

// feedReaders holds what all readers of the feed share.
type feedReaders struct {
	scheduler *scheduler.Scheduler
	store     *store.Store
	files     *changelog.Log
	outage    *sdk.OutageSignal
	starting  func() bool // Node.isStarting, which changes only under the lock of the state
	searches  *searchTurns
	grown     change // a reader begins to wait while it holds the state, so it misses no batch
}

// wake wakes the readers that wait for the feed to grow. The caller holds the state.
func (f *feedReaders) wake() { f.grown.signal() }

// feedReader reads the change feed for one caller of Node.Follow. It has nothing to do with raft's followers.
type feedReader struct {
	all     *feedReaders
	filter  feed.Filter
	kinds   []sdk.ChangeKind // of the filter
	plain   bool             // the reader has not asked for details
	last    int64            // zxid of the last transaction it has passed
	atEnd   bool             // that was the newest one; a block of the files can end earlier
	login   *readerLogin     // it shows only what this may read; nil: everything
	release func()           // ends the use of the login's tokens; nil without a login
	rights  *feedRights      // nil without a login or without sdk.Following.RightsAfter
	whole   string           // sdk.Following.WholeBelow

	patient  bool // see sdk.Following
	linger   linger
	pressure *backpressure.Reader // nil without sdk.Following.Backpressure

	// inspect, unless it is nil, sees each transaction before its marks of privacy are set. Its error fails Next.
	inspect func(s *fsm.State, t sdk.Transaction, aclOf aclFinder) error
	// roots, unless it is nil, lets the reader skip the blocks of the files that have no change in these subtrees.
	roots []string
}

// Follow implements sdk.Host. A frontend's own feed outlasts a slow start, and has nothing until the member has caught up.
func (n *Node) Follow(_ context.Context, want sdk.Following) (sdk.Feed, error) {
	if err := n.refusal(needData); errors.Is(err, sdk.OutageRetired) {
		return nil, err
	}
	return n.follow(nil, want)
}

// FollowAs implements sdk.Host.
func (n *Node) FollowAs(ctx context.Context, who []sdk.Identity, want sdk.Following) (sdk.Feed, error) {
	if err := n.mayAnswer(ctx, needData); err != nil {
		return nil, err
	}
	return n.follow(n.logins.newReader(who), want)
}

func (n *Node) follow(login *readerLogin, want sdk.Following) (sdk.Feed, error) {
	filter, err := feed.NewFilter(want)
	if err == nil && want.WholeBelow != "" {
		err = sdk.ValidatePath(want.WholeBelow)
	}
	if err != nil {
		return nil, fmt.Errorf("follow: %w", err)
	}
	r := &feedReader{all: n.feeds, login: login, filter: filter, kinds: want.Kinds, last: want.From, plain: !want.Details}
	r.linger.base, r.patient, r.whole = want.Linger, want.Patient, want.WholeBelow
	if want.Backpressure {
		r.pressure = n.backpressure.Add(want)
	}
	n.store.View(func(s *fsm.State) {
		_, err = r.locate(s)
		if err == nil && login != nil && want.RightsAfter != nil {
			r.rights = newFeedRights(s, login, want)
		}
	})
	if err != nil {
		_ = r.Close() // never fails
		return nil, err
	}
	if login != nil {
		r.release = sync.OnceFunc(n.chores.tokens.use.hold(login.given))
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
		count, moved, err := r.take(ctx, dst)
		if count > 0 || err != nil {
			now := time.Now()
			r.linger.record(now, count, r.atEnd && count < len(dst))
			if r.all.scheduler.PipelinesYield() {
				r.linger.shorten(now)
			}
			return r.pick(dst[:count]), err
		}
		if moved == nil && ctx.Err() == nil && len(dst) > 0 {
			continue
		}
		if err := r.await(ctx, moved); err != nil {
			return 0, err
		}
	}
}

// await waits until the feed has grown or the state of the member changes. It fails after a moment of an outage, so a
// frontend that follows again at once does not spin.
func (r *feedReader) await(ctx context.Context, grown <-chan struct{}) error {
	outage, changed := r.all.outage.Current()
	var failed <-chan time.Time
	if outage != sdk.NoOutage && !r.patient && outage != sdk.OutageStarting {
		failed = time.After(outageInterval)
	}
	select {
	case <-grown:
	case <-changed:
	case <-failed:
		return outage
	case <-ctx.Done():
		return ctx.Err()
	}
	return nil
}

// locate returns an error if the reader cannot go on, and its place in the files if it continues there. The caller holds the
// state.
func (r *feedReader) locate(s *fsm.State) (place changelog.Place, err error) {
	if r.login != nil {
		if err := r.login.refresh(s); err != nil {
			return place, err
		}
	}
	if r.rights != nil {
		if err := r.rights.check(s); err != nil {
			return place, err
		}
	} else if r.whole != "" && r.login != nil && !sdk.IsSuper(r.login.who) {
		removal := s.Accounts.RemovalAfter(r.whole, r.last) // it hides the earlier changes, even if the space has come back
		if removal > 0 {
			return place, &sdk.CompactedError{Floor: removal}
		}
	}
	begin, replaced := s.Feed.Replaced(r.last)
	lacksFacts := (r.login != nil || !r.plain) && r.last < s.AppliedAfter() // a snapshot has no ACLs and no details
	if !replaced && r.last >= s.Feed.Floor() && !lacksFacts {
		return place, nil
	}
	if !replaced && (lacksFacts || r.last < s.Feed.RetainedFloor()) {
		place = r.all.files.Find(s.Feed, r.last, r.kinds)
	}
	floor := r.all.files.Floor(s)
	retained := r.pressure != nil && !r.all.files.On() && r.last >= s.Feed.RetainedFloor()
	if replaced || r.last < floor && !retained {
		return place, &sdk.CompactedError{Floor: max(begin, floor)}
	}
	return place, nil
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
// feed has grown, or nil if the caller should try again.
func (r *feedReader) take(ctx context.Context, dst []sdk.Transaction) (count int, grown <-chan struct{}, err error) {
	var place changelog.Place
	lacksClosings := false
	r.all.store.View(func(s *fsm.State) {
		if r.all.starting() {
			grown = r.all.grown.wait()
			return
		}
		place, err = r.locate(s)
		if err == nil && r.roots != nil {
			if below := r.all.files.FindBelow(s.Feed, r.last, r.roots); below.Skips() { // even if memory has those changes too
				place = below
			}
		}
		if err != nil || place.Found() {
			lacksClosings = s.LacksClosings(r.last)
			return
		}
		if count = s.Feed.Continue(r.last, dst); count > 0 {
			count, err = r.pass(s, dst[:count], s.ACLOf)
		} else if r.last >= s.Feed.RetainedFloor() { // otherwise the files have changed within locate
			grown = r.all.grown.wait()
		}
	})
	if err != nil || !place.Found() {
		return count, grown, err
	}
	if lacksClosings {
		return 0, nil, r.all.files.LoadClosings(ctx)
	}
	page, err := r.all.files.Read(ctx, place)
	if page == nil {
		return 0, nil, err
	}
	got := dst[:page.After(r.last, dst)]
	r.all.store.View(func(s *fsm.State) {
		if _, err = r.locate(s); err == nil && r.all.files.Current(place) {
			count, err = r.pass(s, got, page.ACL)
		}
	})
	return count, nil, err
}

// aclFinder returns who could read a private change, or nil if that is unknown.
type aclFinder = func(zxid int64, index int) []sdk.ACL

// pass applies the reader's rights and the marks of privacy to transactions, and moves the reader behind those that it may
// have. It returns their number. The caller holds the state.
func (r *feedReader) pass(s *fsm.State, got []sdk.Transaction, aclOf aclFinder) (count int, err error) {
	if got, err = feed.BeforeOmitted(limitChanges(got)); err != nil {
		return 0, err
	}
	for i := 0; r.inspect != nil && i < len(got); i++ {
		if err := r.inspect(s, got[i], aclOf); err != nil {
			return 0, err
		}
	}
	if count = len(got); r.login != nil {
		count, err = r.keepReadable(s, got, aclOf)
	}
	if count > 0 {
		r.mark(s, got[:count])
		if r.login != nil && accounts.IsStream(r.login.who) {
			fsm.MarkShutOut(s, got[:count], r.login.who)
		}
		r.atEnd = got[count-1].Zxid >= s.Feed.Last()
		if r.last = got[count-1].Zxid; r.pressure != nil {
			r.pressure.Advance(r.last)
		}
	}
	return count, err
}

// mark sets the marks of privacy. The list of a large delete has megabytes and every reader gets it at the same moment, so
// a reader copies it once, and not at all if its filter leaves nothing of it. The caller holds the state.
func (r *feedReader) mark(s *fsm.State, got []sdk.Transaction) {
	copied := r.login != nil && !sdk.IsSuper(r.login.who) // by KeepReadable
	for i := range got {
		t := &got[i]
		if r.login == nil && !r.filter.Open() && !r.filter.FitsAny(t.Changes) {
			t.Changes = nil
		}
		own := s.MarkPrivate(t, copied)
		if own && r.plain {
			for j := range t.Changes {
				t.Changes[j].Previous = nil
			}
		}
	}
}

// limitChanges ends a batch with the transaction that passes 1024 changes beyond the first of each, because a reader may
// copy all their lists.
func limitChanges(got []sdk.Transaction) []sdk.Transaction {
	for i, left := 0, 1024; i < len(got); i++ {
		left -= max(len(got[i].Changes)-1, 0)
		if left < 0 {
			clear(got[i+1:])
			return got[:i+1]
		}
	}
	return got
}

// keepReadable removes what the reader's identities may not read. It returns the number of transactions before the first
// that KeepReadable refuses, or an error if that is the first.
func (r *feedReader) keepReadable(s *fsm.State, got []sdk.Transaction, aclOf aclFinder) (int, error) {
	for i := range got {
		switch {
		case !r.filter.FitsAny(got[i].Changes): // which costs less than the rights
			got[i] = sdk.Transaction{Zxid: got[i].Zxid}
		case s.KeepReadable(&got[i], r.login.who, r.whole, aclOf):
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
	if r.release != nil {
		r.release()
	}
	if r.pressure != nil {
		r.pressure.Close()
	}
	return nil
}
