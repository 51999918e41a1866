package auth

import (
	"cmp"
	"context"
	"errors"

	"github.com/grove-coordination/grove/adapters/etcd/internal/store"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// ExportUsers returns the requests that give a new cluster etcd's users and roles. It leaves them out unless ask is set, which
// needs a leader, and the caller may manage them. If the root is in a space, the last request closes it again.
func (c *Caller) ExportUsers(ctx context.Context, ask bool) (requests []access.Request, err error) {
	root, enabled := c.guard.store.Root, false
	if ask {
		if requests, enabled, err = c.listUsers(ctx); err != nil && !errors.Is(err, sdk.CodeNoAuth) {
			return nil, store.Failure(err)
		}
	}
	switch {
	case enabled:
		requests = append(requests, access.Request{Do: access.EnableKeys, Keys: root})
	case c.guard.RootInSpace():
		requests = append(requests, access.Request{Do: access.AddSpace, Name: frontendName, Path: string(root)})
	}
	return requests, nil
}

// listUsers returns the requests that add the roles and users of one moment, and whether they count.
func (c *Caller) listUsers(ctx context.Context) (requests []access.Request, enabled bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, store.Timeout)
	defer cancel()
	root, session := c.guard.store.Root, c.manager()
	defer session.Close()
	list := func(action access.Action) access.Reply {
		reply, failed := access.Do(ctx, reconfigs{session}, access.Request{Do: action, Keys: root, Hashes: true})
		err = cmp.Or(err, failed)
		return reply
	}
	for {
		before := list(access.KeysState)
		if err != nil || !before.Keys.Enabled && c.guard.anonymous.Rights().Limited() { // they do not count in that space
			return nil, false, err
		}
		roles, users, after := list(access.ListRoles), list(access.ListAccounts), list(access.KeysState)
		if err != nil {
			return nil, false, err
		}
		if *before.Keys != *after.Keys {
			continue
		}
		for _, role := range roles.Roles {
			requests = append(requests, access.Request{Do: access.AddRole, Keys: root, Name: role.Name})
			for _, keys := range role.Ranges {
				requests = append(requests, access.Request{Do: access.ChangeRole, Keys: root, Name: role.Name, Range: &keys})
			}
		}
		for _, user := range users.Accounts {
			requests = append(requests, access.Request{Do: access.AddAccount, Keys: root, Name: user.Name, Password: user.Hash, Roles: user.Roles})
		}
		return requests, after.Keys.Enabled, nil
	}
}
