package subtree

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/shared/digest"
)

// self stands, in an ACL, for the logins of the client that writes it.
var self = sdk.Identity{Scheme: "auth"}

// Access knows what an ACL allows to the client.
type Access struct {
	who     []sdk.Identity // may lack some, so Permits may wrongly say no, but never wrongly yes
	grantee sdk.Identity   // the narrowest identity that matches the client
}

// Access asks the server who the client is.
func (c *Cluster) Access(ctx context.Context) (Access, error) {
	me, err := c.optional(ctx, sdk.Op{Kind: sdk.OpWhoAmI})
	if err != nil && !errors.Is(err, sdk.CodeUnimplemented) { // ZooKeeper knows whoAmI from 3.7 on
		return Access{}, err
	}
	a := Access{who: me.Who, grantee: sdk.Anyone}
	proved := len(c.logins) > 0
	for _, id := range me.Who {
		if id.Scheme != "ip" {
			proved = proved || id != sdk.Anyone
		} else if address, err := netip.ParseAddr(id.ID); err == nil && address.Zone() == "" { // an ACL has no other
			a.grantee = id
		}
	}
	for _, login := range c.logins {
		if login.Scheme == sdk.SchemeDigest { // the server tells only the name of the user
			a.who = append(a.who, digest.Identity(login.Secret))
		}
	}
	if proved {
		a.who, a.grantee = append(a.who, self), self
	}
	return a, nil
}

// WorkingACL returns acl if it gives a client the permissions that it needs. Otherwise it adds an entry with these
// permissions and the one to remove that entry again. The logins are those of the client.
func WorkingACL(ctx context.Context, c *client.Client, logins []client.Credential, acl []sdk.ACL, needs sdk.Perm) ([]sdk.ACL, error) {
	if (Access{}).Permits(acl, needs) {
		return acl, nil
	}
	a, err := (&Cluster{client: c, logins: logins}).Access(ctx)
	if err != nil || a.Permits(acl, needs) {
		return acl, err
	}
	return a.Widened(acl, needs), nil
}

// Permits reports whether an ACL gives the client each of the permissions.
func (a Access) Permits(acl []sdk.ACL, perms sdk.Perm) bool {
	for perm := sdk.Perm(1); perm <= perms; perm <<= 1 {
		if perms&perm != 0 && !tree.Permits(acl, a.who, perm) {
			return false
		}
	}
	return true
}

// Widened returns an ACL that also gives the client the permissions, and the one to take them back.
func (a Access) Widened(acl []sdk.ACL, perms sdk.Perm) []sdk.ACL {
	return append(slices.Clone(acl), sdk.ACL{Perms: perms | sdk.PermAdmin, Identity: a.grantee})
}

// IsOpen reports whether an ACL allows everything to every client.
func IsOpen(acl []sdk.ACL) bool { return slices.Equal(acl, sdk.OpenACL()) }

// HidesHashes reports whether the server has left the hashes of passwords out of an ACL, as it does for a client that may
// not change it.
func HidesHashes(acl []sdk.ACL) bool {
	return slices.ContainsFunc(acl, func(a sdk.ACL) bool { return a.Scheme == sdk.SchemeDigest && strings.HasSuffix(a.ID, ":x") })
}
