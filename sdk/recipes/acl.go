package recipes

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"weak"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// takesPart has the permissions that a client needs in the nodes of a recipe.
const takesPart = sdk.PermAll &^ sdk.PermAdmin

// aclFor returns the chosen ACL of a new node or, if that is nil, the widened ACL of its parent. If the server hides that
// one, it returns hidden instead.
func aclFor(ctx context.Context, c *client.Client, path string, chosen []sdk.ACL) (acl []sdk.ACL, hidden *sdk.HiddenACLError, err error) {
	if chosen != nil {
		return chosen, nil, nil
	}
	acl, err = sdk.InheritedACL(ctx, c, path)
	if hidden = asHidden(err); hidden != nil {
		return nil, hidden, nil
	}
	return widened(acl), nil, err
}

func asHidden(err error) *sdk.HiddenACLError {
	hidden, _ := errors.AsType[*sdk.HiddenACLError](err)
	return hidden
}

// widened returns an ACL in which a client that may create and read, and so can get a lock, may also write and delete. The
// two permissions may come from two entries. Then the one that creates gets more, unless it is that of all clients.
func widened(acl []sdk.ACL) []sdk.ACL {
	wide := slices.Clone(acl)
	for i, creator := range acl {
		for j, reader := range acl {
			oneClient := creator.Identity == reader.Identity || creator.Scheme != reader.Scheme || creator.Scheme == "ip"
			if !oneClient || creator.Perms&sdk.PermCreate == 0 || reader.Perms&(sdk.PermRead|sdk.PermAdmin) == 0 {
				continue
			}
			if reader.Perms&sdk.PermRead == 0 { // an administrator could give itself that permission
				wide[j].Perms |= sdk.PermRead
			}
			if creator.Identity == sdk.Anyone {
				wide[j].Perms |= sdk.PermWrite | sdk.PermDelete
			} else {
				wide[i].Perms |= sdk.PermWrite | sdk.PermDelete
			}
		}
	}
	return wide
}

// grants reports whether any entry has a permission.
func grants(acl []sdk.ACL, perm sdk.Perm) bool {
	return slices.ContainsFunc(acl, func(entry sdk.ACL) bool { return entry.Perms&perm != 0 })
}

// substitute returns an ACL in which every client gets some permissions in place of the users that the server hides.
func substitute(hidden *sdk.HiddenACLError, perms sdk.Perm) []sdk.ACL {
	return append(widened(hidden.Usable), sdk.ACL{Perms: perms, Identity: sdk.Anyone})
}

// folderACL returns the ACL of the parents that a recipe creates: the chosen one, widened, and with an entry for this client
// if it needs one. It returns nil, so that they inherit, if the chosen ACL lets nobody create or cannot name the client.
func folderACL(ctx context.Context, c *client.Client, chosen []sdk.ACL) ([]sdk.ACL, error) {
	acl := widened(chosen)
	if !grants(acl, sdk.PermCreate) {
		return nil, nil
	}
	if permits(acl, nil) {
		return acl, nil
	}
	me, err := c.Do(ctx, sdk.Op{Kind: sdk.OpWhoAmI})
	switch {
	case errors.Is(err, sdk.CodeUnimplemented): // ZooKeeper knows whoAmI from 3.7 on
		return acl, nil
	case err != nil || permits(acl, me.Who):
		return acl, err
	case slices.ContainsFunc(me.Who, func(id sdk.Identity) bool { return id.Scheme != "ip" && id != sdk.Anyone }):
		return append(acl, sdk.ACL{Perms: takesPart, Identity: sdk.Identity{Scheme: "auth"}}), nil
	}
	return nil, nil
}

// permits reports whether an ACL that a client sends lets it take part in a recipe. who is the answer to whoAmI.
func permits(acl []sdk.ACL, who []sdk.Identity) bool {
	var perms sdk.Perm
	for _, entry := range acl {
		matches := func(id sdk.Identity) bool {
			network, _ := netip.ParsePrefix(entry.ID) // an invalid one contains no address
			address, _ := netip.ParseAddr(id.ID)
			return id == entry.Shown() || entry.Scheme == "ip" && id.Scheme == "ip" && network.Contains(address)
		}
		if entry.Identity == sdk.Anyone || entry.Scheme == "auth" || slices.ContainsFunc(who, matches) {
			perms |= entry.Perms
		}
	}
	return perms&takesPart == takesPart
}

// What a recipe makes of a node whose parent has a hidden ACL.
const (
	openToAll     = "is open to all clients"
	readableByAll = "is readable by all clients"
	closedToSome  = "is closed to some users of its parent"
)

// aclWarning identifies a warning that a client has got.
type aclWarning struct {
	client          weak.Pointer[client.Client]
	parent, outcome string
}

// maxACLWarnings is how many warnings the process remembers.
const maxACLWarnings = 1024

var (
	warnedMu sync.Mutex // guards warned
	warned   = make(map[aclWarning]bool)
)

// warnOfACL logs that a node has not got the ACL of its parent, once for each client and parent.
func warnOfACL(c *client.Client, hidden *sdk.HiddenACLError, outcome string) {
	warning := aclWarning{weak.Make(c), hidden.Parent, outcome}
	warnedMu.Lock()
	again := warned[warning]
	if !again && len(warned) >= maxACLWarnings {
		clear(warned)
	}
	warned[warning] = true
	warnedMu.Unlock()
	if !again {
		slog.Warn("a new node "+outcome+", because the server hides the ACL of its parent; give the recipe an ACL, or this user "+
			"the admin permission", "parent", hidden.Parent, "hidden", hidden.LeftOut())
	}
}
