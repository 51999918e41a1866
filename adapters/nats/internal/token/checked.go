package token

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/grove-coordination/grove/adapters/nats/internal/spaces"
	"github.com/grove-coordination/grove/sdk"
)

// ownReader tells the host that a snapshot is for the publisher and not for a client, so it lasts while it is read.
var ownReader = sdk.Identity{Scheme: sdk.SchemeFrontend, ID: "nats"}

// checkedHost checks the token's rights after each read. If they may have differed meanwhile, it drops the result and ends
// the turn, and the next one reads again. So the publisher never passes a change that a lost right or a removed space has
// hidden, unless the stream has the version of the new rights.
type checkedHost struct {
	sdk.Host // from spaces.As
	whole    sdk.Host
	who      []sdk.Identity
	paths    sdk.Rights
	changes  atomic.Uint64 // sdk.Rights.Changes at the last check
	turn     context.Context
	end      context.CancelCauseFunc
}

func newCheckedHost(turn context.Context, end context.CancelCauseFunc, whole sdk.Host, who []sdk.Identity, paths sdk.Rights) *checkedHost {
	as := spaces.As(whole, func(context.Context) ([]sdk.Identity, error) { return who, nil })
	h := &checkedHost{Host: as, whole: whole, who: who, paths: paths, turn: turn, end: end}
	h.changes.Store(paths.Changes)
	return h
}

// check returns the result of a read, or the reason why the turn has ended.
func (h *checkedHost) check(n int, result error) (int, error) {
	now, err := h.whole.AwaitRights(h.turn, h.who, 0)
	changes := now.Changes - h.changes.Swap(now.Changes)
	switch {
	case err != nil:
		h.end(err)
	case now.Version != h.paths.Version, now.SpaceRemoved != h.paths.SpaceRemoved:
		h.end(errOtherRights)
	case changes >= 2: // one may have taken a right, and the next given it back
		h.end(errOtherRights)
	}
	if h.turn.Err() != nil {
		return 0, context.Cause(h.turn)
	}
	return n, result
}

// Follow implements sdk.Host.
func (h *checkedHost) Follow(ctx context.Context, want sdk.Following) (sdk.Feed, error) {
	feed, err := h.Host.Follow(ctx, want)
	if err != nil {
		return nil, err
	}
	return checkedFeed{feed, h}, nil
}

// Snapshot implements sdk.Host.
func (h *checkedHost) Snapshot(ctx context.Context, path string) (sdk.Snapshot, error) {
	if top := spaces.Top(spaces.Readable(h.paths)); sdk.Below(top, path) {
		path = top
	}
	snapshot, err := h.whole.SnapshotAs(ctx, append(slices.Clip(h.who), ownReader), path)
	if err != nil {
		_, err = h.check(0, err)
		return nil, err
	}
	return checkedSnapshot{snapshot, h}, nil
}

// Open implements sdk.Host.
func (h *checkedHost) Open(ctx context.Context, login sdk.Login) (sdk.Session, error) {
	session, err := h.Host.Open(ctx, login)
	if err != nil {
		return nil, err
	}
	return checkedSession{session, h}, nil
}

type checkedFeed struct {
	sdk.Feed
	host *checkedHost
}

// Next implements sdk.Feed.
func (f checkedFeed) Next(ctx context.Context, dst []sdk.Transaction) (int, error) {
	return f.host.check(f.Feed.Next(ctx, dst))
}

type checkedSnapshot struct {
	sdk.Snapshot
	host *checkedHost
}

// Next implements sdk.Snapshot.
func (s checkedSnapshot) Next(ctx context.Context, dst []sdk.Change) (int, error) {
	return s.host.check(s.Snapshot.Next(ctx, dst))
}

type checkedSession struct {
	sdk.Session
	host *checkedHost
}

// Next implements sdk.Session.
func (s checkedSession) Next(ctx context.Context, dst []sdk.Message) (int, error) {
	return s.host.check(s.Session.Next(ctx, dst))
}
