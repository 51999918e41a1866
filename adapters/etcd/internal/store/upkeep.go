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
	rights, err := sdk.Complete(u.host).AwaitRights(ctx, nil, 0)
	return err == nil && rights.At(path) == 0
}

// sessionAt returns the session for a path. Outside a space, it may do no more than a client without a login.
func (u *upkeep) sessionAt(ctx context.Context, path string) *sdk.ReopeningCaller {
	if u.hasSpace(ctx, path) {
		return u.super
	}
	return u.plain
}

// CreateParent creates a node without a key, and the missing ones above it, for a client whose rights begin below it. It
// does nothing if the node exists, or if the ACL of the nearest ancestor does not let the client create.
func (s *Store) CreateParent(ctx context.Context, path string, who []sdk.Identity) error {
	session := s.upkeep.sessionAt(ctx, path)
	for {
		missing, acl, err := s.firstMissing(ctx, session, path)
		if err != nil || missing == "" || !letsCreate(acl, who) {
			return err
		}
		replies, err := call(ctx, session, []sdk.Op{{Kind: sdk.OpMulti, Ops: []sdk.Op{
			{Kind: sdk.OpCheckRevision, Path: string(s.Root), Revisions: sdk.Revisions{Modified: sdk.AnyRevision}},
			{Kind: sdk.OpCheckAbsent, Path: missing},
			{Kind: sdk.OpPut, Path: path, Parents: sdk.ModeContainer},
		}}}, true)
		if err != nil {
			return err
		}
		if code, _ := Outcome(&replies[0]); code != sdk.CodeNodeExists { // otherwise another ACL decides now
			return nil
		}
	}
}

// firstMissing returns the highest missing node on the way from the root to a path, and the ACL of its parent. It returns
// "" if no node is missing, or if it cannot read that ACL.
func (s *Store) firstMissing(ctx context.Context, session *sdk.ReopeningCaller, path string) (missing string, _ []sdk.ACL, _ error) {
	for ; sdk.Below(path, string(s.Root)); path, _ = sdk.SplitPath(path) {
		replies, err := call(ctx, session, []sdk.Op{{Kind: sdk.OpGetACL, Path: path}}, true)
		switch {
		case err != nil:
			return "", nil, err
		case replies[0].Code == sdk.OK:
			return missing, replies[0].Result.ACL, nil
		case replies[0].Code != sdk.CodeNoNode:
			return "", nil, nil
		}
		missing = path
	}
	return "", nil, nil
}

func letsCreate(acl []sdk.ACL, who []sdk.Identity) bool {
	return slices.ContainsFunc(acl, func(entry sdk.ACL) bool {
		return entry.Perms&sdk.PermCreate != 0 && (entry.Identity == sdk.Anyone || slices.Contains(who, entry.Identity))
	})
}
