package accountstreams

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/grove-coordination/grove/adapters/nats/internal/cluster"
	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/rights"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// maxSnapshots is how many streams of a member read a snapshot at once. The core allows four for all streams, and after
// a restore every stream needs one.
const maxSnapshots = 2

// streamHost is the host of one stream's publisher.
type streamHost struct {
	sdk.Host                // from spaces.As
	top      string         // all readable nodes lie below it
	applied  rights.Record  // with which the attempt has begun
	changes  *atomic.Uint64 // sdk.Rights.Changes at the last successful check
	feeder   *feeder
}

var errNoTurn = errors.New("it waits for the snapshots of other streams")

// Snapshot implements sdk.Host. It waits for its turn, and reads no more of the tree than the stream can show. If
// that subtree is missing, it reads an ancestor, so the publisher learns that the nodes are gone.
func (h streamHost) Snapshot(ctx context.Context, path string) (sdk.Snapshot, error) {
	release, err := h.feeder.beginSnapshot(ctx)
	if err != nil {
		return nil, err
	}
	if sdk.Below(h.top, path) {
		path = h.top
	}
	for ; ; path, _ = sdk.SplitPath(path) {
		s, err := h.Host.Snapshot(ctx, path)
		if err == nil {
			return countedSnapshot{s, h, release}, nil
		}
		if !errors.Is(err, sdk.CodeNoNode) || path == "/" {
			release()
			return nil, err
		}
	}
}

// beginSnapshot waits for the feeder's turn to read a snapshot. A long wait counts as a fault.
func (f *feeder) beginSnapshot(ctx context.Context) (release func(), err error) {
	f.inSnapshot.Store(true)
	if !f.snapshots.TryAcquire(1) {
		f.faults.note(f.account.ID, ofTurn, errNoTurn)
		defer f.faults.clear(f.account.ID, ofTurn)
		if err := f.snapshots.Acquire(ctx, 1); err != nil {
			return nil, err
		}
	}
	return sync.OnceFunc(func() { f.snapshots.Release(1) }), nil
}

// endSnapshot notes that the stream lacks no snapshot.
func (f *feeder) endSnapshot() {
	f.inSnapshot.Store(false)
	f.faults.clear(f.account.ID, ofSnapshot)
}

// countedSnapshot gives its turn back when it is closed.
type countedSnapshot struct {
	sdk.Snapshot
	host    streamHost
	release func()
}

// Next implements sdk.Snapshot. It returns only nodes that were read with the rights of the attempt.
func (s countedSnapshot) Next(ctx context.Context, dst []sdk.Change) (int, error) {
	n, err := s.Snapshot.Next(ctx, dst)
	outdated := s.host.checkRights(ctx)
	if outdated != nil {
		return 0, outdated
	}
	return n, err
}

// Close implements sdk.Snapshot.
func (s countedSnapshot) Close() error {
	defer s.release()
	return s.Snapshot.Close()
}

var errMoved = errors.New("another member, whose change log has the next changes, takes the stream over")

// term implements publisher.Term for a stream that no plain subscriber hears.
type term struct {
	life context.Context
	*feeder
}

// Life implements publisher.Term.
func (t term) Life() context.Context { return t.life }

// Heard implements publisher.Term.
func (term) Heard(*message.Message) bool { return false }

// Announce implements publisher.Term.
func (term) Announce(message.Position) error { return nil }

// AvoidGap implements publisher.Term. It hands the stream over if only this member's change log is too short, once.
func (t term) AvoidGap(ctx context.Context, after, _ int64) error {
	status, err := t.Host.Status(ctx)
	if err != nil || t.Cluster == nil || status.Floor <= after || after == 0 || t.offered {
		return err
	}
	t.offered = true
	other := t.Cluster.WithChangesAfter(ctx, after)
	if other == "" || cluster.MoveLead(ctx, t.account.JetStream, t.Stream.Name, other) != nil {
		return nil
	}
	sleep.For(ctx, jsapi.RequestTimeout) // the keeper ends ctx when the other member leads
	return errMoved
}
