package accounts

import (
	"slices"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// Authorize returns an error unless a client may ask for a change. A server calls it to spare the log, and Apply again.
func (t *Table) Authorize(who []sdk.Identity, c *access.Caller, r *access.Request) *access.Error {
	if c.OldPassword && (r.Password != nil || r.NoPassword || len(r.Identities) > 0 || r.Do == access.AddToken && !r.Bound) {
		return refused("a password that was replaced cannot add passwords, identities or tokens: log in with the new one")
	}
	switch {
	case slices.ContainsFunc(who, isOfAddress) && (r.Password != nil || r.DropOld || r.Do == access.AddToken):
		return refused("the link of an address cannot set passwords or make tokens: log in with a password or a certificate")
	case r.Keys != "":
		return t.authorizeKeys(who, c, r)
	case c.Admin:
		return nil
	case slices.ContainsFunc(c.Accounts, IsOfKeys) && r.Do != access.RevokeToken && (r.Do != access.AddToken || !r.Bound):
		return refused("a user of etcd's keys is managed with etcd's clients, or by the role admin")
	case t.isOwnersRequest(c, r):
		return authorizeService(who, c, r)
	case r.Do == access.AddAccount && len(c.Owns) > 0:
		return refused("%s; an owner adds a service account with 'grove user add %s.NAME --service'", needsAdmin(c, string(r.Do)), c.Owns[0])
	}
	switch r.Do {
	case access.ChangeAccount:
		return authorizeAccount(c, r)
	case access.AddRole, access.ChangeRole, access.RemoveRole:
		return authorizeRoles(c, r.Name)
	case access.AddToken:
		return authorizeOwn(c, r.Name, "make tokens")
	case access.RevokeToken, access.SetStream, access.AddStream, access.ExtendStream, access.RemoveStream:
		if len(c.Accounts) > 0 {
			return nil // the edit knows whose it is
		}
	}
	return needsAdmin(c, string(r.Do))
}

func needsAdmin(c *access.Caller, what string) *access.Error {
	if c.Token != nil && c.Token.Limit != nil {
		return refused("%s needs the role admin, and a token without a limit", what)
	}
	if len(c.Accounts) == 0 {
		return refused("%s needs the role admin, or a user of auth.super; 'grove user recover' makes an administrator", what)
	}
	return refused("%s needs the role admin, or a user of auth.super", what)
}

// authorizeAccount lets a user change its own password, and the owners of a space give and take its roles.
func authorizeAccount(c *access.Caller, r *access.Request) *access.Error {
	if len(r.Identities)+len(r.RemoveIdentities) > 0 || r.NoPassword {
		return needsAdmin(c, "changing how an account logs in")
	}
	roles := slices.Concat(r.Roles, r.RemoveRoles)
	if err := authorizeRoles(c, roles...); err != nil {
		return err
	}
	if r.Password != nil || r.DropOld || len(roles) == 0 {
		return authorizeOwn(c, r.Name, "change passwords")
	}
	return nil
}

func authorizeRoles(c *access.Caller, roles ...string) *access.Error {
	for _, role := range roles {
		if space := spaceOfRole(role); space == "" && len(c.Owns) > 0 {
			return refused("%s; an owner manages the roles named %s.NAME", needsAdmin(c, "managing a role outside a space"), c.Owns[0])
		} else if space == "" {
			return needsAdmin(c, "managing a role outside a space")
		} else if c.Token != nil && c.Token.Limit != nil {
			return refused("a token with a limit cannot manage roles")
		} else if !slices.Contains(c.Owns, space) {
			return refused("managing the role %.200q needs the role %.200s or admin", role, access.OwnerRole(space))
		}
	}
	return nil
}

// authorizeOwn lets a user manage its own secrets. It refuses a token, whose thief could otherwise outlast it.
func authorizeOwn(c *access.Caller, account, what string) *access.Error {
	switch {
	case len(c.Accounts) == 0:
		return refused("log in to an account to %s", what)
	case account != "" && !slices.Contains(c.Accounts, account):
		return refused("only the role admin can %s for others, and the owners of a space for its service accounts", what)
	case c.Token != nil:
		return refused("a token cannot %s: log in with a password or a certificate", what)
	}
	return nil
}

// ownName returns the account that a request names, or else the caller's.
func ownName(c *access.Caller, name string) (string, *access.Error) {
	switch {
	case name != "":
		return name, nil
	case len(c.Accounts) != 1:
		return "", invalid("name the account, because the caller has logged in to %d", len(c.Accounts))
	}
	return c.Accounts[0], nil
}
