package accounts

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// pageBytes is the size of a page of a list; the entry that passes it is the last.
const pageBytes = 256 << 10

// query answers one request that changes nothing.
type query struct {
	*Table
	*access.Request
	nodes  *tree.Tree
	who    []sdk.Identity
	caller access.Caller
	reply  access.Reply
}

// Server has what a member adds to the replicated rights.
type Server struct {
	IsSuper func(sdk.Identity) bool // see Table.Complete

	// WhyRefused returns why the member would refuse an operation that roles and the ACL allow, or "".
	WhyRefused func(who []sdk.Identity, op *sdk.Op) string

	// KeepsLease answers Can for a frontend of keys, which asks about the node of a lease.
	KeepsLease func(who []sdk.Identity, root sdk.KeyRoot, path string) bool

	Listed Listed
}

// Answer answers a request that changes nothing. The reply shares lists with the table.
func (t *Table) Answer(nodes *tree.Tree, who []sdk.Identity, r *access.Request, server Server) access.Reply {
	q := &query{Table: t, Request: r, nodes: nodes, who: who, caller: t.Caller(who)}
	var err *access.Error
	switch {
	case r.Keys != "" && r.Do == access.Can && sdk.Below(r.Path, sdk.LeasesRoot):
		q.reply.Decision = &access.Decision{Allowed: server.KeepsLease(who, r.Keys, r.Path)}
	case r.Keys != "":
		err = q.answerOfKeys()
	case r.Do == access.Self:
		q.reply.Caller = &q.caller
	case r.Do == access.Can:
		err = q.can(server)
	case len(q.caller.Accounts) == 0 && !q.caller.Admin:
		err = refused("log in to an account, or as a user of auth.super")
	case r.Do == access.Review:
		err = q.answerReview(server)
	case r.Do == access.ListAccounts:
		q.reply.Accounts, err = page(q, "account", q.visibleAccounts(), func(a *account) (access.Account, bool) { return a.shownTo(&q.caller), true })
	case r.Do == access.ListRoles:
		roles := maps.Clone(t.roles)
		roles[access.AdminRole] = &access.Role{
			Name: access.AdminRole, Grants: []access.Grant{{Path: "/", Perms: access.Perms(sdk.PermAll)}}, Rights: access.AllRights(),
		}
		q.reply.Roles, err = page(q, "role", roles, q.role)
	case r.Do == access.ListSpaces:
		q.reply.Spaces, err = page(q, "space", t.spaces.byName, q.space)
	case r.Do == access.ListStreams:
		err = q.listStreams()
	case r.Do == access.ListTokens:
		err = q.listTokens()
	default:
		err = invalid("%.40q is no request", r.Do)
	}
	if err != nil {
		return Failure(err)
	}
	return q.reply
}

// page returns the entry that a request names, or a page of all, as show returns them. It leaves out what show refuses.
func page[Entry, Shown any](q *query, kind string, all map[string]*Entry, show func(*Entry) (Shown, bool)) (list []Shown, _ *access.Error) {
	if q.Name != "" {
		if entry := all[q.Name]; entry != nil {
			if shown, ok := show(entry); ok {
				return []Shown{shown}, nil
			}
		}
		return nil, missing(kind, q.Name)
	}
	keys, bytes := slices.DeleteFunc(slices.Collect(maps.Keys(all)), func(key string) bool { return key <= q.After }), 0
	slices.Sort(keys)
	for _, key := range keys {
		if shown, ok := show(all[key]); ok {
			text, _ := json.Marshal(shown) // texts and numbers cannot fail
			if list, bytes = append(list, shown), bytes+len(text); bytes > pageBytes {
				q.reply.Next = key
				break
			}
		}
	}
	return list, nil
}

// visibleAccounts returns the caller's own accounts, and those that belong to a space that it owns or have its roles.
func (q *query) visibleAccounts() map[string]*account {
	if q.caller.Admin {
		return q.accounts
	}
	visible := map[string]*account{}
	for _, name := range q.caller.Accounts {
		if a := q.accounts[name]; a != nil { // a provider's user has none
			visible[name] = a
		}
	}
	if len(q.caller.Owns) > 0 {
		for name, a := range q.accounts {
			if q.ownsAccount(&q.caller, name) ||
				slices.ContainsFunc(a.Roles, func(role string) bool { return slices.Contains(q.caller.Owns, spaceOfRole(role)) }) {
				visible[name] = a
			}
		}
	}
	return visible
}

func (q *query) role(r *access.Role) (access.Role, bool) {
	if root, name, _ := access.SplitKeyName(r.Name); name == access.RootName {
		r = &access.Role{Name: r.Name, Grants: []access.Grant{{Path: string(root), Perms: access.Perms(keyPerms)}}}
	}
	return *r, q.caller.Admin || slices.Contains(q.caller.Roles, r.Name) || slices.Contains(q.caller.Owns, spaceOfRole(r.Name))
}

func (q *query) space(s *access.Space) (access.Space, bool) {
	most, _ := q.Table.Rights(q.who, s.Path)
	if s.ForKeys && most == 0 { // its use is that of all teams
		shown := *s
		shown.HidesUse = true
		return shown, q.LeadsTo(q.who, s.Path)
	}
	return withUse(s, q.nodes), most != 0 || q.LeadsTo(q.who, s.Path)
}

func (q *query) listTokens() (err *access.Error) {
	accounts, tokens, own := slices.Clone(q.caller.Accounts), q.tokens, q.caller.Token
	for _, space := range q.caller.Owns {
		accounts = slices.AppendSeq(accounts, maps.Keys(q.services[space]))
	}
	if q.Name != "" {
		if !q.managesTokens(&q.caller, q.Name) {
			return refused("only the role admin can list the tokens of others")
		}
		if accounts = []string{q.Name}; q.accounts[q.Name] == nil && q.tokensOf[q.Name] == nil {
			return missing("account", q.Name)
		}
	}
	if q.Name != "" || !q.caller.Admin {
		tokens = map[string]*token{}
		for _, name := range accounts {
			for id := range q.tokensOf[name] {
				tokens[id] = q.tokens[id]
			}
		}
	}
	q.Request = &access.Request{After: q.After}
	q.reply.Tokens, err = page(q, "token", tokens, func(k *token) (access.Token, bool) {
		return k.Token, k.Suspended == 0 && (own == nil || own.Limit == nil || own.ID == k.ID)
	})
	return err
}

// can answers whether a user may do something. Users ask about themselves, and owners about the nodes of their space.
func (q *query) can(server Server) *access.Error {
	who := q.who
	if user, bySASL := strings.CutPrefix(q.Name, sdk.SchemeSASL+":"); bySASL && (q.accounts[user] != nil || q.tokensOf[user] != nil || strings.Contains(user, ":")) {
		q.Request = &access.Request{Name: user, Operation: q.Operation, Path: q.Path} // as an ACL names an account or a provider's user
	}
	if q.Name != "" && !slices.Contains(q.caller.Accounts, q.Name) {
		if s := q.SpaceOf(q.Path); !q.caller.Admin && (s == nil || !slices.Contains(q.caller.Owns, s.Name)) {
			return refused("asking about another user needs the role admin, or the owner role of the path's space")
		}
		who = q.identitiesOf(q.Name)
		if who == nil && strings.Contains(q.Name, ":") {
			return failed(sdk.CodeNoNode, "%.300q is no identity, and no provider's user with a token, whose claims would tell its roles", q.Name)
		} else if who == nil {
			return failed(sdk.CodeNoNode, "there is no account %.300q: for another user, write its identity, such as sasl:NAME", q.Name)
		}
		if a := q.accounts[q.Name]; a != nil { // it may have no credential yet
			q.Table = q.withCredential(a, who[1].ID)
		}
		who = server.Listed.Mark(q.Table, q.Complete(who, server.IsSuper))
	}
	if q.Prefix {
		return q.canReadPrefix(who)
	}
	if right := access.Right(q.Operation); slices.Contains(access.AllRights(), right) {
		if q.Path != "" {
			return invalid("the right %s takes no path", right)
		}
		q.reply.Decision = new(q.decideRight(who, right))
		return nil
	}
	for perm, name := range permNames {
		if name == q.Operation {
			if err := sdk.ValidatePath(q.Path); err != nil {
				return invalid("%v", err)
			}
			q.reply.Decision = new(q.Decide(q.nodes, who, perm, q.Path))
			if why := server.WhyRefused(who, &sdk.Op{Kind: opThatNeeds[perm], Path: q.Path}); why != "" && q.reply.Decision.Allowed {
				q.reply.Decision = &access.Decision{Because: why}
			}
			if !q.reply.Decision.Allowed {
				q.reply.Decision.Because += q.exceptAtEtcd(who, perm)
			}
			return nil
		}
	}
	return invalid("%.40q is no operation: use read, write, create, delete or admin with a path, or one of %s", q.Operation, rightNames)
}

// identitiesOf returns the identities of an account, of a provider's user with a token, or of SCHEME:ID. It returns nil for
// any other name.
func (q *query) identitiesOf(name string) []sdk.Identity {
	if a := q.accounts[name]; a != nil {
		return Proves(name + "/" + suffixFor(a.Space != ""))
	}
	var newest *token
	for id := range q.tokensOf[name] {
		if k := q.tokens[id]; !k.Revoked && k.Suspended == 0 && (newest == nil || k.Created > newest.Created) {
			newest = k
		}
	}
	if newest != nil {
		return Proves(newest.credential())
	}
	scheme, id, _ := strings.Cut(name, ":")
	if !slices.Contains([]string{"world", "ip", "x509", sdk.SchemeSASL, sdk.SchemeDigest}, scheme) || id == "" {
		return nil
	}
	return []sdk.Identity{{Scheme: scheme, ID: id}}
}

// withCredential returns a view of the table in which an account has the only credential.
func (t *Table) withCredential(a *account, id string) *Table {
	view := *t
	view.credentials = map[string]credential{id: newLogin(a.Name, nil)}
	return &view
}

func (q *query) decideRight(who []sdk.Identity, right access.Right) access.Decision {
	switch role := q.roleWithRight(who, right); {
	case role != "":
		return access.Decision{Allowed: true, Because: "the role " + role + " has the right " + string(right)}
	case sdk.IsSuper(who):
		return access.Decision{Allowed: true, Because: "auth.super makes the user a superuser"}
	}
	var byACL access.Decision // these two rights were permissions on nodes before there were roles
	switch right {
	case access.RightMembers:
		byACL = q.Decide(q.nodes, who, sdk.PermWrite, membersPath)
	case access.RightRules:
		byACL = q.Decide(q.nodes, who, sdk.PermCreate, rulesRoot+"/NAME")
	}
	switch token := q.Caller(who).Token; {
	case byACL.Allowed:
		return byACL
	case token != nil && token.Limit != nil && !slices.Contains(token.Limit.Rights, right):
		return access.Decision{Because: "the token " + token.ID + " does not have the right " + string(right)}
	}
	return access.Decision{Because: "no role of the user has the right " + string(right)}
}
