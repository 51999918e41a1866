package conform

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// witness is the core as the program sees it: it remembers what the program does with it, and plays it tricks.
type witness struct {
	sdk.Host

	mu      sync.Mutex // guards what follows
	open    map[*seen]struct{}
	opened  int           // sessions, ever
	follows []follow      // the requests for a feed, in order
	given   int64         // zxid of the last transaction that was given, in a feed or in a whole snapshot
	slow    time.Duration // before each answer, which then come one at a time
	floor   int64         // a Follow from before is refused, as if what came then were no longer kept
	held    chan struct{} // Follow waits until it is closed; nil for no wait

	readsAll atomic.Bool // the program has asked for a feed or a snapshot in its own name
	loggedIn atomic.Bool // a login of the program has succeeded
}

func newWitness(host sdk.Host) *witness {
	return &witness{Host: host, open: make(map[*seen]struct{})}
}

// seen is a session or a feed of the program, which can be ended under it.
type seen struct {
	witness *witness
	session sdk.Session
	feed    sdk.Feed
	cut     context.Context
	end     context.CancelCauseFunc
}

func (w *witness) enter(session sdk.Session, feed sdk.Feed) *seen {
	s := &seen{witness: w, session: session, feed: feed}
	s.cut, s.end = context.WithCancelCause(context.Background())
	w.mu.Lock()
	defer w.mu.Unlock()
	w.open[s] = struct{}{}
	if session != nil {
		w.opened++
	}
	return s
}

func (w *witness) leave(s *seen) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.open, s)
}

// count tells how many sessions and feeds are open.
func (w *witness) count() (sessions, feeds int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for s := range w.open {
		if s.session != nil {
			sessions++
		} else {
			feeds++
		}
	}
	return sessions, feeds
}

func (w *witness) sessions() int { n, _ := w.count(); return n }
func (w *witness) feeds() int    { _, n := w.count(); return n }

// everOpened returns the number of sessions that the program has opened.
func (w *witness) everOpened() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.opened
}

// cutAll ends everything that is open, as a change of the leader may.
func (w *witness) cutAll(why error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for s := range w.open {
		s.end(why)
	}
}

// Open implements sdk.Host.
func (w *witness) Open(ctx context.Context, login sdk.Login) (sdk.Session, error) {
	session, err := w.Host.Open(ctx, login)
	if err != nil {
		return nil, err
	}
	return &seenSession{Session: session, seen: w.enter(session, nil)}, nil
}

// Follow implements sdk.Host.
func (w *witness) Follow(ctx context.Context, want sdk.Following) (sdk.Feed, error) {
	w.readsAll.Store(true)
	return w.follow(ctx, want, w.Host.Follow)
}

// FollowAs implements sdk.IdentityReader.
func (w *witness) FollowAs(ctx context.Context, who []sdk.Identity, want sdk.Following) (sdk.Feed, error) {
	host, ok := w.Host.(sdk.IdentityReader)
	if !ok {
		return nil, sdk.CodeUnimplemented
	}
	return w.follow(ctx, want, func(ctx context.Context, want sdk.Following) (sdk.Feed, error) { return host.FollowAs(ctx, who, want) })
}

func (w *witness) follow(ctx context.Context, want sdk.Following, open feedOpener) (sdk.Feed, error) {
	had := w.last()
	request := follow{from: want.From, had: had, skips: skips(ctx, w.Host, open, want, had)}
	w.mu.Lock()
	w.follows = append(w.follows, request)
	held := w.held
	w.mu.Unlock()
	if held != nil {
		select {
		case <-held:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	if floor := w.lowest(); want.From < floor {
		return nil, &sdk.CompactedError{Floor: floor}
	}
	feed, err := open(ctx, want)
	if err != nil {
		return nil, err
	}
	return &seenFeed{seen: w.enter(nil, feed)}, nil
}

// Snapshot implements sdk.Snapshotter, as far as the core does.
func (w *witness) Snapshot(ctx context.Context, path string) (sdk.Snapshot, error) {
	host, ok := w.Host.(sdk.Snapshotter)
	if !ok {
		return nil, sdk.CodeUnimplemented
	}
	w.readsAll.Store(true)
	return w.see(host.Snapshot(ctx, path))
}

// SnapshotAs implements sdk.IdentityReader.
func (w *witness) SnapshotAs(ctx context.Context, who []sdk.Identity, path string) (sdk.Snapshot, error) {
	host, ok := w.Host.(sdk.IdentityReader)
	if !ok {
		return nil, sdk.CodeUnimplemented
	}
	return w.see(host.SnapshotAs(ctx, who, path))
}

func (w *witness) see(snapshot sdk.Snapshot, err error) (sdk.Snapshot, error) {
	if err != nil {
		return nil, err
	}
	return seenSnapshot{snapshot, w}, nil
}

// LogIn implements sdk.Authenticator.
func (w *witness) LogIn(ctx context.Context, c sdk.Credentials) ([]sdk.Identity, error) {
	who, err := sdk.LogIn(ctx, w.Host, c)
	if err == nil {
		w.loggedIn.Store(true)
	}
	return who, err
}

// AwaitRights implements sdk.Authenticator.
func (w *witness) AwaitRights(ctx context.Context, who []sdk.Identity, known uint64) (sdk.Rights, error) {
	host, ok := w.Host.(sdk.Authenticator)
	if !ok {
		return sdk.Rights{}, sdk.CodeUnimplemented
	}
	return host.AwaitRights(ctx, who, known)
}

// Status implements sdk.Host. It reports the floor that Follow enforces.
func (w *witness) Status(ctx context.Context) (sdk.Status, error) {
	status, err := w.Host.Status(ctx)
	status.Floor = max(status.Floor, w.lowest())
	return status, err
}

// give records that the program has everything up to zxid.
func (w *witness) give(zxid int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.given = max(w.given, zxid)
}

// seenSnapshot is a snapshot of the program.
type seenSnapshot struct {
	sdk.Snapshot
	witness *witness
}

// Next implements sdk.Snapshot.
func (s seenSnapshot) Next(ctx context.Context, dst []sdk.Change) (int, error) {
	n, err := s.Snapshot.Next(ctx, dst)
	if errors.Is(err, io.EOF) {
		s.witness.give(s.Zxid())
	}
	return n, err
}

// followed returns the requests for a feed since there were so many.
func (w *witness) followed(since int) []follow {
	w.mu.Lock()
	defer w.mu.Unlock()
	return append([]follow(nil), w.follows[since:]...)
}

// last is the zxid of the last transaction that the program was given.
func (w *witness) last() int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.given
}

func (w *witness) slowDown(by time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.slow = by
}

func (w *witness) pause() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.slow
}

// hold makes whoever wants to follow wait for compact.
func (w *witness) hold() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.held = make(chan struct{})
}

// compact refuses those who follow from before floor, from now on.
func (w *witness) compact(floor int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	close(w.held)
	w.floor, w.held = floor, nil
}

func (w *witness) lowest() int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.floor
}

// seenSession is a session of the program.
type seenSession struct {
	sdk.Session
	seen *seen
}

// Next implements sdk.Session.
func (s *seenSession) Next(ctx context.Context, dst []sdk.Message) (int, error) {
	if pause := s.seen.witness.pause(); pause > 0 {
		dst = dst[:1]
		select {
		case <-time.After(pause):
		case <-ctx.Done():
		}
	}
	ctx, done := s.seen.bounded(ctx)
	defer done()
	n, err := s.Session.Next(ctx, dst)
	for _, m := range dst[:n] {
		if m.Kind == sdk.OpAuth && slices.Contains(m.Result.Who, sdk.Identity{Scheme: sdk.SchemeSASL, ID: testUser}) {
			s.seen.witness.loggedIn.Store(true)
		}
	}
	return n, s.seen.because(err)
}

// Close implements sdk.Session.
func (s *seenSession) Close() error {
	s.seen.witness.leave(s.seen)
	return s.Session.Close()
}

// seenFeed is a feed of the program.
type seenFeed struct{ seen *seen }

// Next implements sdk.Feed.
func (f *seenFeed) Next(ctx context.Context, dst []sdk.Transaction) (int, error) {
	ctx, done := f.seen.bounded(ctx)
	defer done()
	n, err := f.seen.feed.Next(ctx, dst)
	if f.seen.cut.Err() != nil { // ctx ends a moment later, and a change may have come first
		return 0, context.Cause(f.seen.cut)
	}
	if n > 0 {
		f.seen.witness.give(dst[n-1].Zxid)
	}
	return n, f.seen.because(err)
}

// Close implements sdk.Feed.
func (f *seenFeed) Close() error {
	f.seen.witness.leave(f.seen)
	return f.seen.feed.Close()
}

// bounded ends a call when what it belongs to is cut.
func (s *seen) bounded(ctx context.Context) (context.Context, func()) {
	ctx, cancel := context.WithCancel(ctx)
	forget := context.AfterFunc(s.cut, cancel)
	return ctx, func() { forget(); cancel() }
}

// because prefers why it was cut to what came of that.
func (s *seen) because(err error) error {
	if err != nil && s.cut.Err() != nil {
		return context.Cause(s.cut)
	}
	return err
}
