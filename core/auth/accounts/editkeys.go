package accounts

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// A request with access.Request.Keys follows etcd's rules. CodeInvalidACL stands for etcd's "invalid auth management".

// authorizeKeys lets the clients of a root manage its accounts and roles: all of them while no space has any of its keys,
// and otherwise the role root and Grove's administrators. Any user may read its own account and roles.
func (t *Table) authorizeKeys(who []sdk.Identity, c *access.Caller, r *access.Request) *access.Error {
	root, _, ofKeys := access.SplitKeyName(r.Name)
	isUser := func(id sdk.Identity) bool { return id.Scheme == sdk.SchemeKeys && id != access.KeysFrontend(r.Keys) }
	switch {
	case !slices.Contains(who, access.KeysFrontend(r.Keys)):
		return refused("only the frontend of %.300s makes requests about the users of its keys", r.Keys)
	case r.Name != "" && (!ofKeys || root != r.Keys):
		return invalid("%.300q is no name of a user or a role of %.300s", r.Name, r.Keys)
	case c.Admin, r.Do == access.KeysState, t.SpaceOf(string(r.Keys)) == nil && t.spaceBelow(string(r.Keys)) == nil:
		return nil
	case !t.Keys[r.Keys].Enabled, c.Token != nil && c.Token.Limit != nil:
	case slices.Contains(c.Roles, access.KeyName(r.Keys, access.RootName)),
		r.Do == access.ListAccounts && slices.Contains(c.Accounts, r.Name),
		r.Do == access.ListRoles && slices.Contains(c.Roles, r.Name):
		return nil
	case len(c.Accounts) == 0 && slices.ContainsFunc(who, isUser):
		return missing("caller", who[slices.IndexFunc(who, isUser)].ID)
	}
	return refused("managing the users of %.300s needs their role root, or the role admin", r.Keys)
}

// answerOfKeys answers a request of a root's clients that changes nothing.
func (q *query) answerOfKeys() (err *access.Error) {
	if err := q.authorizeKeys(q.who, &q.caller, q.Request); err != nil {
		return err
	}
	ofRoot := func(name string) bool {
		root, _, _ := access.SplitKeyName(name)
		return root == q.Request.Keys
	}
	switch q.Do {
	case access.KeysState:
		q.reply.Keys = new(q.Table.Keys[q.Request.Keys])
	case access.ListAccounts:
		q.reply.Accounts, err = page(q, "account", q.accounts, func(a *account) (access.Account, bool) {
			return access.Account{Name: a.Name, Roles: a.Roles}, ofRoot(a.Name)
		})
	case access.ListRoles:
		q.reply.Roles, err = page(q, "role", q.roles, func(r *access.Role) (access.Role, bool) { return *r, ofRoot(r.Name) })
	default:
		err = invalid("%.40q is no request about the users of keys", q.Do)
	}
	return err
}

// requestOfKeys carries out a change for a client of a root.
func (e *edit) requestOfKeys(r *access.Request) (err *access.Error) {
	switch e.OtherRights = true; {
	case r.Do == access.EnableKeys:
		return e.enableKeys(r.Keys)
	case r.Do == access.DisableKeys:
		return e.disableKeys(r.Keys)
	case r.Name == "":
		return invalid("the request names no user or role")
	}
	switch r.Do {
	case access.AddAccount:
		if err = checkNewOfKeys(e.at.Level, r.Name, "users", e.accounts, access.MaxAccounts); err == nil {
			err = e.putAccount(r)
		}
	case access.ChangeAccount:
		old := e.accounts[r.Name]
		if old != nil && len(without(r.RemoveRoles, old.Roles)) > 0 {
			return missing("grant", r.RemoveRoles[0])
		}
		if err = e.putAccount(r); err == nil && len(r.Roles) > 0 && len(without(r.Roles, old.Roles)) == 0 {
			return nil // etcd does not count a role that the user has
		}
	case access.RemoveAccount:
		err = e.removeAccount(r.Name)
	case access.AddRole, access.ChangeRole:
		err = e.putRoleOfKeys(r)
	case access.RemoveRole:
		err = e.removeRole(r.Name)
	default:
		err = invalid("%.40q is no change of the users of keys", r.Do)
	}
	if err == nil {
		e.countChange(r.Keys)
	}
	return err
}

// keepRoot refuses to take the role root from the user root while they count, whoever asks.
func (t *Table) keepRoot(r *access.Request) *access.Error {
	root, name, _ := access.SplitKeyName(r.Name)
	removes := r.Do == access.RemoveAccount || r.Do == access.RemoveRole || slices.Contains(r.RemoveRoles, r.Name)
	if removes && name == access.RootName && t.Keys[root].Enabled {
		return failed(sdk.CodeInvalidACL, "the user %s keeps the role %[1]s until 'etcdctl auth disable'", r.Name)
	}
	return nil
}

// checkConfined refuses all that would let an account of keys do more than use them: whoever manages it sets its password.
func checkConfined(a *account, r *access.Request) *access.Error {
	root, _, ofKeys := access.SplitKeyName(a.Name)
	foreign := func(role string) bool {
		other, _, _ := access.SplitKeyName(role)
		return other != root
	}
	if ofKeys && (slices.ContainsFunc(r.Roles, foreign) || len(r.Identities)+len(r.RemoveIdentities) > 0 || r.Password != nil && r.Password.SASL != nil) {
		return invalid("%s is a user of the keys at %s, and can have only their roles, no links, and no password for SASL", a.Name, root)
	}
	return nil
}

// putRoleOfKeys adds a role, or changes one of its ranges.
func (e *edit) putRoleOfKeys(r *access.Request) *access.Error {
	adds, old := r.Do == access.AddRole, e.roles[r.Name]
	if g := r.Range; g != nil && g.Perms != 0 && (g.Start == "" || g.Span().Empty() || sdk.Perm(g.Perms)&^keyPerms != 0) {
		return failed(sdk.CodeInvalidACL, "a range has at least one key, and permissions of cdrw")
	}
	err := checkPresence(adds, old != nil, "role", r.Name)
	if adds {
		old, err = &access.Role{}, cmp.Or(err, checkNewOfKeys(e.at.Level, r.Name, "roles", e.roles, access.MaxRoles))
	}
	if err != nil {
		return err
	}
	role := &access.Role{Name: r.Name, Ranges: old.Ranges}
	if r.Range != nil {
		if role.Ranges, err = e.mergedRanges(old.Ranges, *r.Range); err != nil {
			return err
		}
	}
	e.roles[role.Name] = role
	return nil
}

// mergedRanges returns a list in which a range is added, replaced or removed.
func (t *Table) mergedRanges(old []access.Range, change access.Range) ([]access.Range, *access.Error) {
	ranges := slices.Clone(old)
	switch at := slices.IndexFunc(old, func(g access.Range) bool { return g.Span() == change.Span() }); {
	case at < 0 && change.Perms == 0:
		return nil, missing("grant", change.String())
	case change.Perms == 0:
		return slices.Delete(ranges, at, at+1), nil
	case at >= 0:
		ranges[at] = change
		return ranges, nil
	}
	ranges = append(ranges, change)
	slices.SortStableFunc(ranges, func(a, b access.Range) int { return cmp.Compare(a.Start, b.Start) })
	count, bytes := 1, len(change.Start)+len(change.End)
	for _, role := range t.roles {
		count, bytes = count+len(role.Ranges), bytes+keyBytes(role.Ranges)
	}
	switch {
	case len(ranges) > access.MaxRanges || keyBytes(ranges) > access.MaxRangeBytes:
		return nil, invalid("a role can have %d ranges, with %d bytes of keys", access.MaxRanges, access.MaxRangeBytes)
	case count > fullRoles*access.MaxRanges || bytes > fullRoles*access.MaxRangeBytes:
		return nil, invalid("all roles can have %d ranges, with %d bytes of keys", fullRoles*access.MaxRanges, fullRoles*access.MaxRangeBytes)
	}
	return ranges, nil
}

// fullRoles limits the ranges of all roles to those of so many full ones, because Apply sorts the ranges of a writer.
const fullRoles = 16

func keyBytes(ranges []access.Range) (bytes int) {
	for _, g := range ranges {
		bytes += len(g.Start) + len(g.End)
	}
	return bytes
}

// enableKeys lets the accounts and roles of a root count, and makes it a space unless it is in one.
func (e *edit) enableKeys(root sdk.KeyRoot) *access.Error {
	state, name := e.Keys[root], access.KeyName(root, access.RootName)
	switch user := e.accounts[name]; {
	case state.Enabled:
		return nil
	case user == nil:
		return missing("account", name)
	case !slices.Contains(user.Roles, name):
		return missing("grant", name)
	}
	if e.SpaceOf(string(root)) == nil {
		if err := e.addSpaceForKeys(string(root)); err != nil {
			return err
		}
	}
	for id, k := range e.tokens { // as in etcd, no login outlasts a time without logins
		if other, _, _ := access.SplitKeyName(k.Account); other == root && k.Bound {
			e.dropToken(id)
			e.Logins = true
		}
	}
	state.Enabled = true
	e.setKeys(root, state)
	return nil
}

func (e *edit) addSpaceForKeys(path string) *access.Error {
	if e.at.RulesEndedBy != nil {
		if rules := e.at.RulesEndedBy(path); len(rules) > 0 {
			return invalid("these rules would no longer judge the keys, unless an administrator of Grove installs them again: %.300s",
				strings.Join(rules, ", "))
		}
	}
	_, word := sdk.SplitPath(path)
	if checkWord("space", word+"-1000") != nil {
		word = "keys"
	}
	name := word
	for n := 2; e.spaces.byName[name] != nil || e.checkNameIsFree(name) != nil; n++ {
		name = word + "-" + strconv.Itoa(n)
	}
	return e.putSpace(&access.Request{Do: access.AddSpace, Name: name, Path: path}, true)
}

// disableKeys removes the space that enableKeys has made, unless an administrator has built on it.
func (e *edit) disableKeys(root sdk.KeyRoot) *access.Error {
	s := cmp.Or(e.SpaceOf(string(root)), e.spaceBelow(string(root)))
	switch {
	case s == nil:
		return nil
	case s.ForKeys && e.spaceInside(s) != nil:
		return invalid("the space %s lies among the keys, so they need logins until an administrator of Grove removes it", e.spaceInside(s).Name)
	case !s.ForKeys || s.Path != string(root) || e.isBuiltOn(s):
		return invalid("an administrator of Grove has made the space %s, or has given it roles, rules or limits: "+
			"only 'grove space remove --force %[1]s' opens its keys", s.Name)
	}
	return e.removeSpace(&access.Request{Name: s.Name, Force: true}, true)
}

// isBuiltOn reports whether removing a space would change anything but the space and an owner role that nobody has.
func (e *edit) isBuiltOn(s *access.Space) bool {
	owner := access.OwnerRole(s.Name)
	for name, role := range e.roles {
		inside := slices.ContainsFunc(role.Grants, func(g access.Grant) bool { return sdk.Below(g.Path, s.Path) })
		if name != owner && (inside || spaceOfRole(name) == s.Name) {
			return true
		}
	}
	for _, a := range e.accounts {
		if slices.Contains(a.Roles, owner) || a.Space == s.Name {
			return true
		}
	}
	return s.Weight != 1 || s.MaxNodes != 0 || s.MaxBytes != 0 || len(RulesAndModules(e.at.Nodes, s.Name)) > 0
}

// disableKeysIn ends the accounts and roles of the roots in a space that is being removed.
func (t *Table) disableKeysIn(space string) {
	for root, state := range t.Keys {
		if state.Enabled && sdk.Below(string(root), space) {
			t.setKeys(root, access.KeyAccess{Changes: state.Changes + 1})
		}
	}
}

func (t *Table) countChange(root sdk.KeyRoot) {
	t.setKeys(root, access.KeyAccess{Enabled: t.Keys[root].Enabled, Changes: t.Keys[root].Changes + 1})
}

func (t *Table) setKeys(root sdk.KeyRoot, state access.KeyAccess) {
	all := map[sdk.KeyRoot]access.KeyAccess{}
	maps.Copy(all, t.Keys)
	all[root] = state
	t.Keys = all
}
