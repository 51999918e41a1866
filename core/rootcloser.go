package core

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/sdk"
)

// rootCloser implements Config.CloseRoot. Before a server opens a session, it closes the root to all but
// superusers, unless the root's ACL was ever set. It uses ordinary writes, so all members and all releases apply them alike.
type rootCloser struct {
	store  *store.Store
	logger *slog.Logger
	open   func(context.Context) (sdk.Session, error) // opens a superuser's session
	turn   chan struct{}                              // has capacity one, and holds a token while a goroutine closes the nodes
	failed throttle
}

// ensureClosed returns nil when clients may have sessions. A nil rootCloser leaves the root open.
func (r *rootCloser) ensureClosed(ctx context.Context) error {
	if r == nil || !r.isUntouched() {
		return nil
	}
	select {
	case r.turn <- struct{}{}:
		defer func() { <-r.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if !r.isUntouched() {
		return nil
	}
	session, err := r.open(ctx)
	if err != nil {
		return err
	}
	caller := sdk.NewCaller(session)
	defer func() { _ = caller.Close(ctx) }() // otherwise the session expires

	// The tree may have been behind, and the new session has brought it up to date.
	if !r.isUntouched() {
		return nil
	}
	if err := closeNodes(ctx, caller); err != nil {
		if ctx.Err() == nil && r.failed.due(refusedEvery) {
			r.logger.Warn("clients get no session, because the root is still open: remove the cause, or turn off auth.close_root", "error", err)
		}
		return fmt.Errorf("%w: it could not close the root: %s", sdk.ErrNotServing, err.Error()) // the client must not get the code
	}
	return nil
}

// isUntouched reports whether the root still has the open ACL of a new tree.
func (r *rootCloser) isUntouched() bool {
	return store.Get(r.store, func(s *fsm.State) bool {
		_, acl, stat, _ := s.Tree.Get("/")
		return stat.Aversion == 0 && slices.ContainsFunc(acl, letsAnyoneChange)
	})
}

func letsAnyoneChange(entry sdk.ACL) bool {
	return entry.Identity == sdk.Anyone && entry.Perms&^sdk.PermRead != 0
}

// closeNodes closes the server's own nodes and then the root. The root comes last, so the next attempt repeats an
// interrupted one. Several members may run closeNodes at the same time.
func closeNodes(ctx context.Context, caller *sdk.Caller) error {
	readOnly := []sdk.ACL{{Perms: sdk.PermRead, Identity: sdk.Anyone}}
	_, err := caller.Do(ctx, sdk.Op{Kind: sdk.OpCreate, Path: sdk.GroveRoot, ACL: readOnly})
	if err != nil && !errors.Is(err, sdk.CodeNodeExists) {
		return fmt.Errorf("%s: %w", sdk.GroveRoot, err)
	}
	for _, path := range []string{sdk.GroveRoot, sdk.ZooKeeperRoot + "/quota", sdk.ZooKeeperRoot, "/"} {
		left := sdk.PermRead
		if path == "/" { // new nodes inherit its ACL; the tree still lets clients list it
			left = 0
		}
		if err := closeNode(ctx, caller, path, left); err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
	}
	return nil
}

// closeNode leaves world:anyone only some permissions on an open node, and keeps the other entries of its ACL.
func closeNode(ctx context.Context, caller *sdk.Caller, path string, left sdk.Perm) error {
	for {
		node, err := caller.Do(ctx, sdk.Op{Kind: sdk.OpGetACL, Path: path})
		if err != nil || !slices.ContainsFunc(node.ACL, letsAnyoneChange) {
			return err
		}
		acl := slices.DeleteFunc(slices.Clone(node.ACL), letsAnyoneChange)
		acl = append(acl, sdk.ACL{Perms: left, Identity: sdk.Anyone})
		_, err = caller.Do(ctx, sdk.Op{Kind: sdk.OpSetACL, Path: path, ACL: acl, Version: node.Stat.Aversion})
		if !errors.Is(err, sdk.CodeBadVersion) {
			return err
		}
	}
}
