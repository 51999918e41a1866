package spaces

import (
	"context"

	"github.com/grove-coordination/grove/sdk"
)

// As returns a host whose sessions, feeds and snapshots have the identities that login returns when they are opened. Of
// the other methods it has only Status and Sync, because the rest ignore the login.
func As(host sdk.Host, login func(context.Context) ([]sdk.Identity, error)) sdk.Host {
	return inside{Host: host, login: login}
}

type inside struct {
	sdk.UnimplementedHost
	Host  sdk.Host
	login func(context.Context) ([]sdk.Identity, error)
}

// Status implements sdk.Host.
func (h inside) Status(ctx context.Context) (sdk.Status, error) { return h.Host.Status(ctx) }

// Sync implements sdk.Host. It shows nothing, so it needs no login.
func (h inside) Sync(ctx context.Context) error { return h.Host.Sync(ctx) }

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
	return h.Host.FollowAs(ctx, who, want)
}

// Snapshot implements sdk.Host.
func (h inside) Snapshot(ctx context.Context, path string) (sdk.Snapshot, error) {
	who, err := h.login(ctx)
	if err != nil {
		return nil, err
	}
	return h.Host.SnapshotAs(ctx, who, path)
}
