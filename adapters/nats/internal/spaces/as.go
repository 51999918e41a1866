package spaces

import (
	"context"

	"github.com/grove-coordination/grove/sdk"
)

// As returns a host whose sessions, feeds and snapshots have the identities that login returns when they are opened. It has
// no other capability but Sync, because those ignore the login.
func As(host sdk.Host, login func(context.Context) ([]sdk.Identity, error)) sdk.Host {
	return inside{host, login}
}

type inside struct {
	sdk.Host
	login func(context.Context) ([]sdk.Identity, error)
}

// Sync implements sdk.Syncer. It shows nothing, so it needs no login.
func (h inside) Sync(ctx context.Context) error { return sdk.Complete(h.Host).Sync(ctx) }

// Open implements sdk.Host.
func (h inside) Open(ctx context.Context, login sdk.Login) (_ sdk.Session, err error) {
	login.Identities, err = h.login(ctx)
	if err != nil {
		return nil, err
	}
	return h.Host.Open(ctx, login)
}

// Follow implements sdk.Host.
func (h inside) Follow(ctx context.Context, want sdk.Following) (sdk.Feed, error) {
	who, err := h.login(ctx)
	if err != nil {
		return nil, err
	}
	want.Patient = true // the adapter follows the outages itself
	return sdk.Complete(h.Host).FollowAs(ctx, who, want)
}

// Snapshot implements sdk.Snapshotter.
func (h inside) Snapshot(ctx context.Context, path string) (sdk.Snapshot, error) {
	who, err := h.login(ctx)
	if err != nil {
		return nil, err
	}
	return sdk.Complete(h.Host).SnapshotAs(ctx, who, path)
}
