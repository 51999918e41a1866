package main

import (
	"context"
	"errors"
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

var errRights = errors.New("a role or a space has hidden or revealed keys")

// awaitOtherKeys returns errRights when a subscriber may read other keys than with some known rights. A feed does not
// report that.
func (c *client) awaitOtherKeys(ctx context.Context, known sdk.Rights) error {
	for {
		now, err := sdk.Complete(c.host).AwaitRights(ctx, c.who, known.Version)
		if err != nil {
			return err
		}
		if readOtherNodes(known, now, c.keys.root) && c.subscribed() {
			return errRights
		}
		known = now
	}
}

// subscribed reports whether the client still listens, as its feed outlasts its last subscription.
func (c *client) subscribed() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.subs.any()
}

// readOtherNodes reports whether two rights may show different changes below root.
func readOtherNodes(a, b sdk.Rights, root string) bool {
	differAt := func(path string) bool { return (a.At(path)^b.At(path))&sdk.PermRead != 0 }
	differBelow := func(s sdk.SubtreePerm) bool { return sdk.Below(s.Path, root) && differAt(s.Path) }
	return a.Admin != b.Admin || a.SpaceRemoved != b.SpaceRemoved || !slices.Equal(a.Keys, b.Keys) ||
		differAt(root) || slices.ContainsFunc(slices.Concat(a.Subtrees, b.Subtrees), differBelow)
}
