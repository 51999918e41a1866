package http

import (
	"cmp"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/adapters/http/internal/places"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// users manages the accounts, and says what a user may do.
type users struct {
	hashing *places.Pool // the request that hashes a password has the only place
}

func (h users) routes() []route {
	list := listing[access.Account]{
		access.ListAccounts, "users",
		func(r *access.Reply) []access.Account { return r.Accounts }, func(a *access.Account) string { return a.Name },
	}
	return []route{
		{"GET /v1/users", "name after limit", plain, list.get},
		{"POST /v1/users", "", plain, withBody(h.addUser)},
		{"PATCH /v1/users", "name", plain, withBody(h.changeUser)},
		{"DELETE /v1/users", "name", plain, removing(access.RemoveAccount)},
		{"GET /v1/can", "user operation path sync", plain, h.can},
		{"GET /v1/permissions", "path sync", plain, onPath(getPermissions)},
	}
}

// userKeys has the keys that the bodies of requests for users share.
type userKeys struct {
	Password   *string        `json:"password"`
	SASL       bool           `json:"sasl"`
	Roles      []string       `json:"roles"`
	Identities []sdk.Identity `json:"identities"`
}

// newUser is the body of a request that adds a user.
type newUser struct {
	Name    string `json:"name"`
	Service bool   `json:"service"`
	userKeys
}

// userChange is the body of a request that changes a user.
type userChange struct {
	userKeys
	KeepOld          int64          `json:"keep_old"`
	DropOld          bool           `json:"drop_old"`
	NoPassword       bool           `json:"no_password"`
	RemoveRoles      []string       `json:"remove_roles"`
	RemoveIdentities []sdk.Identity `json:"remove_identities"`
}

func (h users) addUser(c *call, body *newUser) (any, error) {
	return asCreated(h.write(c, access.Request{Do: access.AddAccount, Name: body.Name, Service: body.Service}, &body.userKeys))
}

// changeUser changes the account that the parameter name selects, or else the caller's.
func (h users) changeUser(c *call, body *userChange) (any, error) {
	name, err := c.query.optional("name")
	if err != nil {
		return nil, err
	}
	return h.write(c, access.Request{
		Do: access.ChangeAccount, Name: name, KeepOld: body.KeepOld, DropOld: body.DropOld, NoPassword: body.NoPassword,
		RemoveRoles: body.RemoveRoles, RemoveIdentities: body.RemoveIdentities,
	}, &body.userKeys)
}

// write completes a request and sends it.
func (h users) write(c *call, request access.Request, keys *userKeys) (_ any, err error) {
	request.Roles, request.Identities = keys.Roles, keys.Identities
	if keys.Password != nil {
		request.Password, err = h.hash(c, &request, keys)
	} else if keys.SASL {
		err = bad("sasl needs a password beside it")
	}
	if err != nil {
		return nil, err
	}
	reply, err := askAccess(c, request)
	if err != nil {
		return nil, err
	}
	return struct {
		access.Account
		Warning string `json:"warning,omitempty"`
	}{reply.Accounts[0], reply.Warning}, nil
}

// hash returns the slow hash of a new password. A caller that cannot set the password gets an empty hash at no cost. The
// host then refuses the request, and audits it.
func (h users) hash(c *call, request *access.Request, keys *userKeys) (*access.Password, error) {
	me, err := standingOf(c)
	if err != nil {
		return nil, err
	}
	name := request.Name
	if request.Do == access.ChangeAccount && len(me.Accounts) == 1 {
		name = cmp.Or(name, me.Accounts[0])
	}
	own := request.Do == access.ChangeAccount && me.Token == nil && slices.Contains(me.Accounts, name)
	inOwnSpace := slices.ContainsFunc(me.Owns, func(space string) bool { return strings.HasPrefix(name, space+".") })
	if !own && !inOwnSpace && !me.Admin {
		return &access.Password{}, nil
	}
	release, err := h.hashing.Take(c.ctx, c.login.owner(), c.login)
	if err != nil {
		return nil, busy(err)
	}
	defer release()
	hash, err := access.HashPassword(name, *keys.Password, keys.SASL)
	if err != nil {
		return nil, bad("%v", err)
	}
	return hash, nil
}

// can answers whether a user may do something, and why.
func (h users) can(c *call) (any, error) {
	user, err := c.query.optional("user")
	if err != nil {
		return nil, err
	}
	operation, err := c.query.required("operation")
	if err != nil {
		return nil, err
	}
	if err := c.syncOnce(); err != nil {
		return nil, err
	}
	reply, err := askAccess(c, access.Request{Do: access.Can, Name: user, Operation: operation, Path: c.query.Get("path")})
	return reply.Decision, err
}
