package core

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/internal/accounts"
	"github.com/grove-coordination/grove/core/internal/backpressure"
	"github.com/grove-coordination/grove/core/internal/changelog"
	"github.com/grove-coordination/grove/core/internal/feature"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/internal/scheduler"
	"github.com/grove-coordination/grove/core/internal/store"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/usage"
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
}

// Follow implements sdk.Host. A frontend's own feed outlasts a slow start, and has nothing until the member has caught up.
func (n *Node) Follow(_ context.Context, want sdk.Following) (sdk.Feed, error) {
	if err := n.refusal(needData); errors.Is(err, sdk.OutageRetired) {
		return nil, err
	}
	return n.follow(nil, want)
}

// FollowAs implements sdk.IdentityReader.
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
		if place, err = r.locate(s); err != nil || place.Found() {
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
	got = limitChanges(got)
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

const maxRightsChanges = 1024 // in a rightsLog

// rightsLog has this member's latest changes of rights, because the state has only the current rights. The lock of the
// state guards it.
type rightsLog struct {
	floor   int64          // the log has all changes after this zxid
	changes []rightsChange // the oldest first
}

type rightsChange struct {
	zxid     int64
	audience accounts.Audience
}

func (l *rightsLog) add(zxid int64, audience accounts.Audience) {
	if len(l.changes) == maxRightsChanges {
		l.floor, l.changes = l.changes[0].zxid, l.changes[1:]
	}
	l.changes = append(l.changes, rightsChange{zxid, audience})
}

// reset starts the log again for a state that has replaced another.
func (l *rightsLog) reset(s *fsm.State) {
	*l = rightsLog{}
	if s.Accounts.Version() > 0 {
		l.floor = s.Zxid
	}
}

// affects reports whether a reader of some subtrees may have had other rights at any time after a zxid. A right that has
// returned counts too, because each page of a snapshot is read with the rights of its moment.
func (l *rightsLog) affects(s *fsm.State, after int64, who []sdk.Identity, roots []string) bool {
	return after < l.floor || slices.ContainsFunc(l.changes, func(c rightsChange) bool {
		return c.zxid > after && c.audience.Includes(s.Accounts, who, roots)
	})
}

// feedRights implements sdk.Following.RightsAfter for one feed. The feed calls check under the same lock as it filters
// changes, so it filters all of them with the same rights.
type feedRights struct {
	login    *readerLogin
	roots    []string
	readable accounts.Readable
	version  uint64 // logins.rightsVersion when readable was made
	changed  bool
}

// newFeedRights starts from the current rights. The caller holds the state, and has refreshed the login.
func newFeedRights(s *fsm.State, login *readerLogin, want sdk.Following) *feedRights {
	roots := rootsOfPatterns(want.Paths)
	return &feedRights{
		login: login, roots: roots, version: login.all.rightsVersion,
		readable: accounts.ReadableOf(s.Accounts, s.Zxid, login.who, roots),
		changed:  login.all.rightsLog.affects(s, *want.RightsAfter, login.who, roots),
	}
}

// check returns a gap once the reader may read other nodes. The caller holds the state, and has refreshed the login.
func (f *feedRights) check(s *fsm.State) error {
	if version := f.login.all.rightsVersion; !f.changed && version != f.version {
		now := accounts.ReadableOf(s.Accounts, s.Zxid, f.login.who, f.roots)
		f.changed = now.Differs(f.readable)
		f.readable, f.version = now, version
	}
	if f.changed {
		return rightsGap{s.Zxid}
	}
	return nil
}

// rightsGap is sdk.ErrRightsChanged, and a *sdk.CompactedError for callers that treat all gaps alike.
type rightsGap struct{ zxid int64 }

func (g rightsGap) Error() string {
	return fmt.Sprintf("%v by zxid %#x: read the nodes again", sdk.ErrRightsChanged, g.zxid)
}

func (g rightsGap) Unwrap() []error {
	return []error{sdk.ErrRightsChanged, &sdk.CompactedError{Floor: g.zxid}}
}

// rootsOfPatterns returns subtrees that have all nodes that some patterns match. Without a pattern, all nodes match.
func rootsOfPatterns(patterns []string) (roots []string) {
	for _, pattern := range patterns {
		root, _, wild := strings.Cut(pattern, "*")
		if wild {
			root = root[:max(strings.LastIndexByte(root, '/'), 1)]
		}
		roots = append(roots, root)
	}
	if roots == nil {
		return []string{"/"}
	}
	return roots
}

const (
	rateWindow      = 100 * time.Millisecond // over which a linger measures the rate of transactions
	calmRate        = 1000                   // transactions per second up to which it has its base length
	maxLingerFactor = 4
)

// linger decides how long a reader of the feed collects changes; see sdk.Following.Linger. The length grows with the rate
// of writes, because a busy server needs its processors more than a subscriber needs a few milliseconds. One goroutine
// uses it.
type linger struct {
	base  time.Duration
	extra time.Duration // because of the rate in the last window
	until time.Time     // when the reader may return changes again

	since time.Time // the start of the present window
	count int       // its transactions
}

// record notes that the reader has returned count transactions. If these were all that there were, it begins to linger.
func (l *linger) record(now time.Time, count int, all bool) {
	l.count += count
	if elapsed := now.Sub(l.since); elapsed >= rateWindow {
		factor := min(max(float64(l.count)/elapsed.Seconds()/calmRate, 1), maxLingerFactor)
		l.extra, l.since, l.count = time.Duration(float64(l.base)*(factor-1)), now, 0
	}
	if all {
		l.until = now.Add(l.base + l.extra)
	}
}

// shorten ends the linger after its base length. A longer one gives the reader more to do at once, and on a small machine
// that delays the clients that wait for single writes.
func (l *linger) shorten(now time.Time) {
	if end := now.Add(l.base); end.Before(l.until) {
		l.until = end
	}
}

var _ sdk.StreamKeeper = (*Node)(nil)

// AwaitStreams implements sdk.StreamKeeper.
func (n *Node) AwaitStreams(ctx context.Context, known uint64) (all sdk.Streams, err error) {
	if err := n.mayAnswer(ctx, needData); err != nil {
		return all, err
	}
	for {
		changed := n.logins.changed.wait()
		n.store.View(func(s *fsm.State) {
			if accounts.StreamsVersion(s.Accounts) != known {
				all = accounts.AllStreams(s.Accounts, s.Zxid)
			}
		})
		if all.Version != 0 {
			return all, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return all, ctx.Err()
		}
	}
}

// StreamOf implements sdk.StreamKeeper.
func (n *Node) StreamOf(ctx context.Context, who []sdk.Identity, add bool) (found sdk.LoginStream, err error) {
	if err := n.mayAnswer(ctx, needData); err != nil {
		return found, err
	}
	reader := n.logins.newReader(who)
	adding := access.Request{Do: access.SetStream}
	n.store.View(func(s *fsm.State) {
		err = reader.refresh(s)
		if err != nil {
			return
		}
		found = accounts.StreamOf(s.Accounts, reader.who)
		if givesStreamTo(n.accounts.cfg, s, reader.who) && accounts.CanAddStream(s.Accounts, reader.who) {
			found.OnDemand, adding.Do = true, access.AddStream
		}
	})
	if !add || !found.OnDemand || found.ID != 0 {
		return found, err
	}
	if _, err := n.Access(ctx, sdk.Operator{Identities: who}, adding); err != nil {
		return found, err
	}
	return n.StreamOf(ctx, who, false)
}

// givesStreamsToAll reports whether Config.AccountStreams is in effect. Below feature.KeptConsumers, a member of an earlier
// release would take an account that gets a stream away from its consumers.
func givesStreamsToAll(cfg *Config, s *fsm.State) bool {
	switch cfg.AccountStreams {
	case "confirmed":
		return s.Level.Has(feature.KeptConsumers)
	case "auto":
		return s.Level.Has(feature.KeptConsumers) || s.Accounts.FirstLevel.Has(feature.LoginStreams)
	}
	return cfg.AccountStreams == "true" || cfg.AccountStreams == "spaces"
}

// givesStreamTo reports whether a client gets a stream on demand. A service account never uses the shared stream.
func givesStreamTo(cfg *Config, s *fsm.State, who []sdk.Identity) bool {
	return givesStreamsToAll(cfg, s) || accounts.IsService(who)
}

// checkAddStream refuses access.AddStream where accounts use the shared stream. A token that may only read could otherwise
// take its account's other programs away from their consumers.
func checkAddStream(cfg *Config, s *fsm.State, who []sdk.Identity, request *access.Request) *access.Error {
	if request.Do != access.AddStream || givesStreamTo(cfg, s, who) {
		return nil
	}
	return &access.Error{Code: sdk.CodeBadArguments, Message: "add-stream needs nats.account_streams: use 'grove stream set'"}
}

// limitPerStream is the part of the members' memory limit that each stream needs. NATS gets a quarter of that limit, and
// keeps a copy of each stream on each member.
const limitPerStream = 8 << 20

// limitPerBusyStream is that part for a stream that gets megabytes. One write can keep all streams of a user busy.
const limitPerBusyStream = 128 << 20

// streamsOfUser returns how many streams one user may have. Without Config.AccountStreams it is the number of 0.5.0.
func streamsOfUser(cfg *Config, s *fsm.State, limit int64) int {
	if limit <= 0 || !givesStreamsToAll(cfg, s) {
		return access.MaxAccountStreams
	}
	return int(min(max(limit/limitPerBusyStream-1, 2), access.MaxAccountStreams)) // the shared stream needs a part too
}

// plannedStreams returns the number for Config.PlanStreams.
func plannedStreams(cfg *Config, s *fsm.State) int {
	if !givesStreamsToAll(cfg, s) {
		return 0
	}
	return accounts.CountStreams(s.Accounts)
}

// checkStreamMemory refuses a number of streams for which a memory limit is too low. The limit is 0 for none.
func checkStreamMemory(streams accounts.StreamCount, ofUser int, limit int64) *access.Error {
	if streams.Own > ofUser && ofUser < access.MaxAccountStreams { // Apply enforces the highest number
		return &access.Error{Code: sdk.CodeBadArguments, Message: fmt.Sprintf(
			"%s has %d streams, which is the limit for a member with %d MiB: raise its memory limit, or remove one with 'grove stream remove'",
			streams.User, streams.Own-1, limit>>20)}
	}
	if limit <= 0 || int64(streams.All)*limitPerStream <= limit {
		return nil
	}
	return &access.Error{Code: sdk.CodeBadArguments, Message: fmt.Sprintf(
		"a member's memory limit of %d MiB allows %d streams of accounts: raise it, or remove one with 'grove stream remove'", limit>>20, limit/limitPerStream)}
}

// streamUses returns the streams of each user.
func streamUses(n *Node) (uses []usage.Use) {
	free, held := int64(access.MaxStreams), map[string]int64{}
	limit := n.accounts.memory()
	ofUser := store.Get(n.store, func(s *fsm.State) int { return streamsOfUser(n.accounts.cfg, s, limit) })
	if limit > 0 {
		free = min(free, limit/limitPerStream)
	}
	n.store.View(func(s *fsm.State) {
		for _, stream := range accounts.AllStreams(s.Accounts, s.Zxid).List {
			held[accounts.UserOfAccount(s.Accounts, stream.Account)]++
			free = max(0, free-1)
		}
	})
	for user, own := range held {
		uses = append(uses, usage.Use{Resource: usage.NATSStreams, User: user, Amount: own, Limit: min(int64(ofUser), own+free)})
	}
	return uses
}
