package http

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/adapters/http/internal/places"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/usage"
)

// mostEntries limits the users, roles, tokens or spaces in an answer.
const mostEntries = 1000

// askAccess sends a request about accounts through the session of the caller. The host decides whether the caller may.
func askAccess(c *call, request access.Request) (reply access.Reply, err error) {
	var m sdk.Message
	err = c.as(func(s *caller) (err error) {
		m, err = s.do(c.ctx, &sdk.Op{Kind: sdk.OpReconfig, Members: new(request.Reshape())})
		if request.Do.Reads() && errors.Is(err, errLoginChanged) {
			return errNotSent
		}
		return err
	})
	switch {
	case err != nil:
		return reply, err
	case isTooLarge(m.Result.Refusal):
		return reply, errTooLarge(m.Result.Refusal.Reason)
	case m.Code != sdk.OK && m.Result.Refusal != nil:
		return reply, explained(m.Code).saying("%s", m.Result.Refusal.Reason)
	case m.Code != sdk.OK:
		return reply, answered(m.Code, "")
	}
	if err := json.Unmarshal(m.Result.Data, &reply); err != nil {
		return reply, fmt.Errorf("read the host's reply about accounts: %w", err)
	}
	if reply.Error == access.ReasonUnconfirmed {
		noteUnanswered(c.ctx)
	}
	if reply.Error != "" {
		return reply, explained(reply.Code).saying("%s", reply.Error)
	}
	if !request.Do.Reads() { // the change is made, so a lack of memory must not look like a refusal
		return reply, nil
	}
	return reply, c.account.work(c.ctx, replyFactor*len(m.Result.Data))
}

// standingOf returns the accounts, roles and rights of the caller.
func standingOf(c *call) (access.Caller, error) {
	who, err := c.identities()
	switch {
	case err != nil:
		return access.Caller{}, err
	case credentialIn(who) != "":
	case sdk.IsSuper(who):
		return access.Caller{Admin: true, Rights: access.AllRights()}, nil
	default:
		return access.Caller{}, nil
	}
	reply, err := askAccess(c, access.Request{Do: access.Self})
	if err != nil {
		return access.Caller{}, err
	}
	return *reply.Caller, nil
}

// listing describes the list of one kind of entries.
type listing[Entry any] struct {
	do      access.Action
	key     string // of the list in the answer
	entries func(*access.Reply) []Entry
	name    func(*Entry) string // by which the list is sorted
}

// get answers with the entry that the parameter name selects, or else with a page.
func (l listing[Entry]) get(c *call) (any, error) {
	if !c.query.Has("name") {
		return l.page(c, "")
	}
	name, err := c.query.required("name")
	if err != nil {
		return nil, err
	}
	reply, err := askAccess(c, access.Request{Do: l.do, Name: name})
	if err != nil {
		return nil, err
	}
	return l.entries(&reply)[0], nil
}

// page answers with the entries that follow the parameter after. With an owner it has only the tokens of that account.
func (l listing[Entry]) page(c *call, owner string) (any, error) {
	limit, err := c.query.number("limit", mostEntries, 1, mostEntries)
	if err != nil {
		return nil, err
	}
	reply, err := askAccess(c, access.Request{Do: l.do, Name: owner, After: c.query.Get("after")})
	if err != nil {
		return nil, err
	}
	entries := append([]Entry{}, l.entries(&reply)...)
	if len(entries) > int(limit) {
		entries, reply.Next = entries[:limit], l.name(&entries[limit-1])
	}
	page := map[string]any{l.key: entries}
	if reply.Next != "" {
		page["next"] = reply.Next
	}
	return page, nil
}

// removed is the answer to the removal of a user, a role or a space.
type removed struct {
	Name    string `json:"name"`
	Warning string `json:"warning,omitempty"`
}

// removing returns the handler that removes the entry which the parameter name selects.
func removing(do access.Action) answerFunc {
	return func(c *call) (any, error) {
		name, err := c.query.required("name")
		if err != nil {
			return nil, err
		}
		force, err := c.query.flag("force")
		if err != nil {
			return nil, err
		}
		reply, err := askAccess(c, access.Request{Do: do, Name: name, Force: force, Guard: c.query.Get("guard")})
		return removed{name, reply.Warning}, err
	}
}

// review answers with an entry, with what its change or removal would delete, and with the guard for that request.
func review(c *call) (any, error) {
	return askAccess(c, access.Request{Do: access.Review, Operation: c.query.Get("action"), Name: c.query.Get("name")})
}

// asCreated gives the answer of a handler the status 201.
func asCreated(body any, err error) (any, error) { return created{body}, err }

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
		{"PATCH /v1/users", "name guard", plain, withBody(h.changeUser)},
		{"DELETE /v1/users", "name guard", plain, removing(access.RemoveAccount)},
		{"GET /v1/review", "action name", plain, review},
		{"GET /v1/can", "user operation path", plain, h.can},
		{"GET /v1/permissions", "path", plain, onPath(getPermissions)},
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
		RemoveRoles: body.RemoveRoles, RemoveIdentities: body.RemoveIdentities, Guard: c.query.Get("guard"),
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
	reply, err := askAccess(c, access.Request{Do: access.Can, Name: user, Operation: operation, Path: c.query.Get("path")})
	return reply.Decision, err
}

// roles manages the roles.
type roles struct{}

func (h roles) routes() []route {
	list := listing[access.Role]{
		access.ListRoles, "roles", func(r *access.Reply) []access.Role { return r.Roles }, func(r *access.Role) string { return r.Name },
	}
	return []route{
		{"GET /v1/roles", "name after limit", plain, list.get},
		{"POST /v1/roles", "", plain, withBody(h.addRole)},
		{"PATCH /v1/roles", "name guard", plain, withBody(h.changeRole)},
		{"DELETE /v1/roles", "name guard", plain, removing(access.RemoveRole)},
	}
}

// allowance has what a role grants, or the limit of a token, in a request.
type allowance struct {
	Grants []struct {
		Path  string  `json:"path"`
		Perms *string `json:"perms"`
	} `json:"grants"`
	Rights []access.Right `json:"rights"`
}

// parseGrants converts the grants, and joins the permissions of those with the same path. The host checks the paths.
func (a *allowance) parseGrants() ([]access.Grant, error) {
	grants, joined := make([]access.Grant, len(a.Grants)), map[string]access.Perms{}
	for i, g := range a.Grants {
		if g.Perms == nil { // empty ones remove a grant
			return nil, bad("grants[%d].perms is missing: some of the letters cdrwa", i)
		}
		grants[i].Path = g.Path
		if err := grants[i].Perms.UnmarshalText([]byte(*g.Perms)); err != nil {
			return nil, bad("grants[%d].perms: %v", i, err)
		}
		joined[g.Path] |= grants[i].Perms
		grants[i].Perms = joined[g.Path] // the host keeps the last grant on a path
	}
	return grants, nil
}

// newRole is the body of a request that adds a role.
type newRole struct {
	Name string `json:"name"`
	allowance
}

// roleChange is the body of a request that changes a role.
type roleChange struct {
	allowance
	RemoveRights []access.Right `json:"remove_rights"`
}

func (h roles) addRole(c *call, body *newRole) (any, error) {
	return asCreated(h.write(c, access.Request{Do: access.AddRole, Name: body.Name}, &body.allowance))
}

func (h roles) changeRole(c *call, body *roleChange) (any, error) {
	name, err := c.query.required("name")
	if err != nil {
		return nil, err
	}
	return h.write(c, access.Request{Do: access.ChangeRole, Name: name, RemoveRights: body.RemoveRights, Guard: c.query.Get("guard")}, &body.allowance)
}

// write completes a request and sends it.
func (h roles) write(c *call, request access.Request, allowed *allowance) (_ any, err error) {
	request.Rights = allowed.Rights
	if request.Grants, err = allowed.parseGrants(); err != nil {
		return nil, err
	}
	reply, err := askAccess(c, request)
	if err != nil {
		return nil, err
	}
	return struct {
		access.Role
		Warning string `json:"warning,omitempty"`
	}{reply.Roles[0], reply.Warning}, nil
}

// tokens makes, lists and revokes tokens.
type tokens struct{}

func (h tokens) routes() []route {
	return []route{
		{"GET /v1/tokens", "user after limit", plain, h.getTokens},
		{"POST /v1/tokens", "", plain, withBody(h.addToken)},
		{"DELETE /v1/tokens", "id", plain, h.revokeToken},
	}
}

func (h tokens) getTokens(c *call) (any, error) {
	user, err := c.query.optional("user")
	if err != nil {
		return nil, err
	}
	return listing[access.Token]{
		access.ListTokens, "tokens", func(r *access.Reply) []access.Token { return r.Tokens }, func(t *access.Token) string { return t.ID },
	}.page(c, user)
}

// newToken is the body of a request for a token.
type newToken struct {
	User    *string    `json:"user"`
	TTL     *int64     `json:"ttl"`
	Comment string     `json:"comment"`
	Limit   *allowance `json:"limit"`
	Bound   bool       `json:"bound"`
}

// request converts the body. It refuses an empty user and a ttl of 0, for which the host would choose more than was meant.
func (t *newToken) request() (r access.Request, err error) {
	r = access.Request{Do: access.AddToken, Comment: t.Comment, Bound: t.Bound}
	if t.User != nil {
		if r.Name = *t.User; r.Name == "" {
			return r, bad("user is empty; leave it out for a token of the caller")
		}
	}
	if t.TTL != nil {
		if r.TTL = *t.TTL; r.TTL < 1 || r.TTL > access.MaxTTL {
			return r, bad("ttl: %d is not a number of milliseconds from 1 to %d", r.TTL, int64(access.MaxTTL))
		}
	}
	if t.Limit != nil {
		r.Limit = &access.Limit{Rights: t.Limit.Rights}
		r.Limit.Grants, err = t.Limit.parseGrants()
	}
	return r, err
}

// addToken makes a token. Only this answer has it; the cluster gets its hash.
func (h tokens) addToken(c *call, body *newToken) (any, error) {
	request, err := body.request()
	if err != nil {
		return nil, err
	}
	var secret string
	secret, request.TokenHash = access.NewToken()
	reply, err := askAccess(c, request)
	if err != nil {
		return nil, err
	}
	return created{struct {
		Secret string `json:"token"`
		access.Token
	}{secret, reply.Tokens[0]}}, nil
}

func (h tokens) revokeToken(c *call) (any, error) {
	id, err := c.query.required("id")
	if err != nil {
		return nil, err
	}
	if access.IsToken(id) { // the audit log would get it
		return nil, bad("id: this is a token, and its id is %s", access.TokenID(access.HashToken(id)))
	}
	_, err = askAccess(c, access.Request{Do: access.RevokeToken, Name: id})
	return map[string]any{"id": id}, err
}

// spaces manages the spaces.
type spaces struct{}

func (h spaces) routes() []route {
	list := listing[access.Space]{
		access.ListSpaces, "spaces", func(r *access.Reply) []access.Space { return r.Spaces }, func(s *access.Space) string { return s.Name },
	}
	return []route{
		{"GET /v1/spaces", "name after limit", plain, list.get},
		{"POST /v1/spaces", "", plain, withBody(h.addSpace)},
		{"PATCH /v1/spaces", "name guard", plain, withBody(h.changeSpace)},
		{"DELETE /v1/spaces", "name force guard", plain, removing(access.RemoveSpace)},
	}
}

// spaceSettings is the body of a request that changes a space.
type spaceSettings struct {
	Weight   *int64 `json:"weight"`
	MaxNodes *int64 `json:"max_nodes"`
	MaxBytes *int64 `json:"max_bytes"`
}

// newSpace is the body of a request that adds a space.
type newSpace struct {
	Name string `json:"name"`
	Path string `json:"path"`
	spaceSettings
}

func (h spaces) addSpace(c *call, body *newSpace) (any, error) {
	return asCreated(h.write(c, access.Request{Do: access.AddSpace, Name: body.Name, Path: body.Path}, &body.spaceSettings))
}

func (h spaces) changeSpace(c *call, body *spaceSettings) (any, error) {
	name, err := c.query.required("name")
	if err != nil {
		return nil, err
	}
	return h.write(c, access.Request{Do: access.ChangeSpace, Name: name, Guard: c.query.Get("guard")}, body)
}

// write completes a request and sends it.
func (h spaces) write(c *call, request access.Request, settings *spaceSettings) (any, error) {
	request.Weight, request.MaxNodes, request.MaxBytes = settings.Weight, settings.MaxNodes, settings.MaxBytes
	reply, err := askAccess(c, request)
	if err != nil {
		return nil, err
	}
	return struct {
		access.Space
		Warning string `json:"warning,omitempty"`
	}{reply.Spaces[0], reply.Warning}, nil
}

// useList shows what users and spaces have of their limits.
type useList struct {
	list func(ctx context.Context, who []sdk.Identity) ([]usage.Use, error) // may be nil
}

func (h useList) routes() []route { return []route{{"GET /v1/uses", "", plain, h.getUses}} }

// getUses answers with the uses that the caller may see.
func (h useList) getUses(c *call) (any, error) {
	if h.list == nil {
		return nil, answered(sdk.CodeUnimplemented, "")
	}
	who, err := c.identities()
	if err != nil {
		return nil, err
	}
	list, err := h.list(c.ctx, who)
	if err != nil {
		return nil, err
	}
	return map[string]any{"uses": append([]usage.Use{}, list...)}, nil
}
