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

// access knows what an ACL allows to the client.
type access struct {
	who     []sdk.Identity // may lack some, so permits may wrongly say no, but never wrongly yes
	grantee sdk.Identity   // the narrowest identity that matches the client
}

// access asks the server who the client is.
func (c *Cluster) access(ctx context.Context) (access, error) {
	me, err := c.optional(ctx, sdk.Op{Kind: sdk.OpWhoAmI})
	if err != nil && !errors.Is(err, sdk.CodeUnimplemented) { // ZooKeeper knows whoAmI from 3.7 on
		return access{}, err
	}
	a := access{who: me.Who, grantee: sdk.Anyone}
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
	if (access{}).permits(acl, needs) {
		return acl, nil
	}
	a, err := (&Cluster{client: c, logins: logins}).access(ctx)
	if err != nil || a.permits(acl, needs) {
		return acl, err
	}
	return a.widened(acl, needs), nil
}

// permits reports whether an ACL gives the client each of the permissions.
func (a access) permits(acl []sdk.ACL, perms sdk.Perm) bool {
	for perm := sdk.Perm(1); perm <= perms; perm <<= 1 {
		if perms&perm != 0 && !tree.Permits(acl, a.who, perm) {
			return false
		}
	}
	return true
}

// widened returns an ACL that also gives the client the permissions, and the one to take them back.
func (a access) widened(acl []sdk.ACL, perms sdk.Perm) []sdk.ACL {
	return append(slices.Clone(acl), sdk.ACL{Perms: perms | sdk.PermAdmin, Identity: a.grantee})
}

// sameACL reports whether the ACL that a server shows is that of the copy. A hash that the server hides counts as equal.
func sameACL(live, copied []sdk.ACL) bool {
	return slices.EqualFunc(live, copied, func(l, c sdk.ACL) bool {
		return l.Perms == c.Perms && (l.Identity == c.Identity || l.Identity == c.Masked())
	})
}

// HidesHashes reports whether the server has left the hashes of passwords out of an ACL, as it does for a client that may
// not change it.
func HidesHashes(acl []sdk.ACL) bool {
	return slices.ContainsFunc(acl, func(a sdk.ACL) bool { return a.Scheme == sdk.SchemeDigest && strings.HasSuffix(a.ID, ":x") })
}
