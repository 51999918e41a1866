package conform

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/sdktest"
)

// witness is the core as the program sees it. Its Faults disturb the program, and the witness notes what the checks judge:
// where the program follows, in whose name it reads, and whether it has logged in.
type witness struct {
	*sdktest.Faults
	core   sdk.Host // without faults, for the witness's own reads
	safety *safety

	mu       sync.Mutex // guards what follows
	follows  []follow   // the requests for a feed, in order
	snapshot int64      // zxid of the newest snapshot that the program has read to its end

	readsAll atomic.Bool // the program has asked for a feed or a snapshot in its own name
	loggedIn atomic.Bool // a login of the program has succeeded

	findings findings
	gate     atomic.Pointer[gate] // nil while replies pass at once
}

func newWitness(host sdk.Host, safety *safety) *witness {
	return &witness{Faults: sdktest.NewFaults(host), core: host, safety: safety}
}

func (w *witness) sessions() int { return w.Counts().Sessions }
func (w *witness) feeds() int    { return w.Counts().Feeds }

// followed returns the requests for a feed since there were so many.
func (w *witness) followed(since int) []follow {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.follows[since:])
}

// last returns the zxid of the last transaction that the program was given, in a feed or in a whole snapshot.
func (w *witness) last() int64 {
	inFeed := w.Counts().Given
	w.mu.Lock()
	defer w.mu.Unlock()
	return max(inFeed, w.snapshot)
}

// Follow implements sdk.Host.
func (w *witness) Follow(ctx context.Context, want sdk.Following) (sdk.Feed, error) {
	w.readsAll.Store(true)
	w.noteFollow(ctx, want, w.core.Follow)
	return w.Faults.Follow(ctx, want)
}

// FollowAs implements sdk.Host.
func (w *witness) FollowAs(ctx context.Context, who []sdk.Identity, want sdk.Following) (sdk.Feed, error) {
	w.noteFollow(ctx, want, func(ctx context.Context, want sdk.Following) (sdk.Feed, error) {
		return w.core.FollowAs(ctx, who, want)
	})
	return w.Faults.FollowAs(ctx, who, want)
}

func (w *witness) noteFollow(ctx context.Context, want sdk.Following, open feedOpener) {
	had := w.last()
	request := follow{from: want.From, had: had, skips: skips(ctx, w.core, open, want, had)}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.follows = append(w.follows, request)
}

// Snapshot implements sdk.Host.
func (w *witness) Snapshot(ctx context.Context, path string) (sdk.Snapshot, error) {
	w.readsAll.Store(true)
	return w.see(w.Faults.Snapshot(ctx, path))
}

// SnapshotAs implements sdk.Host.
func (w *witness) SnapshotAs(ctx context.Context, who []sdk.Identity, path string) (sdk.Snapshot, error) {
	return w.see(w.Faults.SnapshotAs(ctx, who, path))
}

func (w *witness) see(snapshot sdk.Snapshot, err error) (sdk.Snapshot, error) {
	w.findings.note(false)
	if err != nil {
		return nil, err
	}
	return seenSnapshot{snapshot, w}, nil
}

// seenSnapshot is a snapshot of the program.
type seenSnapshot struct {
	sdk.Snapshot
	witness *witness
}

// Next implements sdk.Snapshot.
func (s seenSnapshot) Next(ctx context.Context, dst []sdk.Change) (int, error) {
	n, err := s.Snapshot.Next(ctx, dst)
	s.witness.findings.noteSnapshot(dst[:n])
	if errors.Is(err, io.EOF) {
		s.witness.mu.Lock()
		defer s.witness.mu.Unlock()
		s.witness.snapshot = max(s.witness.snapshot, s.Zxid())
	}
	return n, err
}

// GetKeys implements sdk.Host.
func (w *witness) GetKeys(ctx context.Context, who []sdk.Identity, root sdk.KeyRoot, request sdk.KeyRequest) (sdk.KeyStepResult, error) {
	got, err := w.Faults.GetKeys(ctx, who, root, request)
	w.findings.note(len(got.Keys) > 0)
	w.gate.Load().pass(ctx)
	return got, err
}

// ReadKeys implements sdk.Host.
func (w *witness) ReadKeys(ctx context.Context, root sdk.KeyRoot, revision int64, txn *sdk.KeyTxn) (*sdk.KeyResult, error) {
	got, err := w.Faults.ReadKeys(ctx, root, revision, txn)
	w.findings.note(hasKeys(got))
	w.gate.Load().pass(ctx)
	return got, err
}

// LogIn implements sdk.Host.
func (w *witness) LogIn(ctx context.Context, c sdk.Credentials) ([]sdk.Identity, error) {
	w.safety.noteLogIn(c)
	who, err := w.Faults.LogIn(ctx, c)
	if err == nil {
		w.loggedIn.Store(true)
	}
	return who, err
}

// Open implements sdk.Host.
func (w *witness) Open(ctx context.Context, login sdk.Login) (sdk.Session, error) {
	session, err := w.Faults.Open(ctx, login)
	if err != nil {
		return nil, err
	}
	w.safety.noteSession(login)
	return seenSession{session, w}, nil
}

// seenSession is a session of the program.
type seenSession struct {
	sdk.Session
	witness *witness
}

// Submit implements sdk.Session.
func (s seenSession) Submit(ctx context.Context, cookie uint64, op *sdk.Op) error {
	s.witness.safety.noteOp(op)
	s.witness.findings.noteOp(op)
	return s.Session.Submit(ctx, cookie, op)
}

// Next implements sdk.Session.
func (s seenSession) Next(ctx context.Context, dst []sdk.Message) (int, error) {
	n, err := s.Session.Next(ctx, dst)
	if n > 0 {
		s.witness.gate.Load().pass(ctx)
	}
	for _, m := range dst[:n] {
		if m.Kind != sdk.OpSASL { // its data is a step of a login
			s.witness.findings.noteReply(&m)
		}
		if m.Kind == sdk.OpAuth && slices.Contains(m.Result.Who, sdk.Identity{Scheme: sdk.SchemeSASL, ID: testUser}) {
			s.witness.loggedIn.Store(true)
		}
	}
	return n, err
}
