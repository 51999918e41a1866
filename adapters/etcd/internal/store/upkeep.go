package store

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/grove-coordination/grove/sdk"
)

// upkeep has the sessions for the frontend's own work. It acts as Identity, which has no role in a space. There it acts as a
// superuser, and the grant of the plugin confines that to the root.
type upkeep struct {
	host         sdk.Host
	root         string
	plain, super *sdk.ReopeningCaller
	inSpace      atomic.Bool // a space has refused Identity
}

func newUpkeep(host sdk.Host, root string) *upkeep {
	as := func(who ...sdk.Identity) *sdk.ReopeningCaller {
		return sdk.NewReopeningCaller(host, sdk.Login{Identities: who})
	}
	return &upkeep{host: host, root: root, plain: as(Identity), super: as(Identity, sdk.Super)}
}

// call works like the function call, for operations on the root.
func (u *upkeep) call(ctx context.Context, ops []sdk.Op, repeatable bool) ([]sdk.Message, error) {
	if !u.inSpace.Load() {
		replies, err := call(ctx, u.plain, ops, repeatable)
		if err != nil || !slices.ContainsFunc(replies, func(m sdk.Message) bool { return m.Code == sdk.CodeNoAuth }) || !u.findSpace(ctx) {
			return replies, err
		}
	}
	return call(ctx, u.super, ops, repeatable)
}

// findSpace reports whether the root is in a space now.
func (u *upkeep) findSpace(ctx context.Context) bool {
	if u.hasSpace(ctx, u.root) {
		u.inSpace.Store(true)
	}
	return u.inSpace.Load()
}

// hasSpace reports whether a path is in a space.
func (u *upkeep) hasSpace(ctx context.Context, path string) bool {
	rights, err := u.host.AwaitRights(ctx, nil, 0)
	return err == nil && rights.At(path) == 0
}

// sessionAt returns the session for a path. Outside a space, it may do no more than a client without a login.
func (u *upkeep) sessionAt(ctx context.Context, path string) *sdk.ReopeningCaller {
	if u.hasSpace(ctx, path) {
		return u.super
	}
	return u.plain
}
