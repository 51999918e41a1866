package accounts

import (
	"cmp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// putAccount adds or changes an account.
func (e *edit) putAccount(r *access.Request) (err *access.Error) {
	adds, a := r.Do == access.AddAccount, account{Name: r.Name, Created: e.at.Time}
	if adds && r.Keys != "" {
		a.Links = []link{{identityOf(a.Name), e.newCredential(&a, "identity", 0)}} // for a certificate with that name
	} else if adds && r.Service {
		a.Space, err = spaceOfRole(r.Name), cmp.Or(e.checkNewAccount(r), e.checkNewService(r.Name))
	} else if adds {
		err = e.checkNewAccount(r)
	} else {
		a.Name, err = ownName(&e.caller, r.Name)
	}
	old := e.accounts[a.Name]
	if err == nil {
		err = checkPresence(adds, old != nil, "account", a.Name)
	}
	if old != nil {
		a = *old
	}
	steps := []func(*account, *access.Request) *access.Error{
		checkConfined, checkServiceRoles, e.setPasswords, e.setRoles, e.setLinks, checkNoAdminByAddress,
	}
	for _, step := range steps {
		if err == nil {
			err = step(&a, r)
		}
	}
	inUse := func(l link) bool {
		return slices.Contains(e.who, sdk.Identity{Scheme: sdk.SchemeCredential, ID: l.Credential})
	}
	removes := r.NoPassword || len(r.RemoveIdentities) > 0
	if err == nil && (!a.isLastingAdmin() || removes && len(a.Passwords) == 0 && !slices.ContainsFunc(a.Links, inUse)) {
		err = e.keepAnAdmin(old) // a link that the caller does not use may be mistyped
	}
	if err != nil {
		return err
	}
	e.endTokensOfPassword(old, r)
	e.Table.putAccount(&a)
	e.endWiderLogins(&a, old)
	if !adds {
		e.noteUnlinked(old.Links)
	}
	if e.HadAccounts = e.HadAccounts || !IsOfKeys(a.Name); adds {
		e.Added = a.Name
		e.warnOfACLs(a.Name, true)
	}
	e.Logins = adds && len(a.Links) > 0 || len(r.Identities)+len(r.RemoveIdentities) > 0 || !adds && (r.Password != nil ||
		r.DropOld || r.NoPassword || slices.Contains(old.Roles, access.AdminRole) != slices.Contains(a.Roles, access.AdminRole))
	e.Reply.Accounts = []access.Account{a.shownTo(&e.caller)}
	return nil
}

func (e *edit) checkNewAccount(r *access.Request) *access.Error {
	l, linked := e.links[sdk.Identity{Scheme: sdk.SchemeSASL, ID: r.Name}]
	switch unfit := access.CheckName(r.Name); {
	case r.First && e.HadAccounts:
		return failed(sdk.CodeNodeExists, "the cluster has its first account already")
	case unfit != nil:
		return invalid("%v", unfit)
	case linked:
		return invalid("sasl:%s logs in to the account %s", r.Name, AccountOf(l.Credential))
	case len(e.accounts) >= access.MaxAccounts:
		return invalid("the cluster has %d accounts, which is the limit", access.MaxAccounts)
	}
	return nil
}

// isPlain reports whether a text is one line of UTF-8. It needs no table of Unicode, which differs between versions of Go.
func isPlain(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool { return unicode.IsControl(r) || r == utf8.RuneError })
}

func (e *edit) setPasswords(a *account, r *access.Request) *access.Error {
	switch {
	case r.Password != nil && (r.NoPassword || !r.Password.Valid() && !(IsOfKeys(a.Name) && r.Password.IsBcrypt())):
		return invalid("the password is no hash of access.HashPassword, or the request also removes it")
	case r.KeepOld < 0 || r.KeepOld > access.MaxTTL:
		return invalid("an old password can be kept for 10 years at most")
	case r.KeepOld > 0 && (r.Password == nil || r.DropOld || len(a.Passwords) == 0):
		return invalid("only a password that is replaced can be kept")
	case r.KeepOld > 0 && len(a.usablePasswords()) > 1:
		return invalid("%s has two passwords already: drop the old one first", a.Name)
	case r.NoPassword:
		a.Passwords = nil
	case r.Password != nil:
		passwords := []Password{{Password: *r.Password, Credential: e.newCredential(a, "password", 0), Created: e.at.Time}}
		if r.KeepOld > 0 {
			passwords = append(passwords, a.Passwords[0])
			passwords[1].Expires, passwords[1].lifetime = e.at.Time+r.KeepOld, e.at.lasting(r.KeepOld)
		}
		if len(a.Passwords) > 0 && a.Passwords[0].SASL != nil && r.Password.SASL == nil {
			e.Reply.Warning = "the old password worked with SASL, and the new one does not"
		}
		a.Passwords = passwords
	case r.DropOld:
		a.Passwords = a.Passwords[:min(len(a.Passwords), 1)]
	}
	return nil
}

func (e *edit) setRoles(a *account, r *access.Request) *access.Error {
	if len(r.Roles)+len(r.RemoveRoles) > 2*access.MaxAccountRoles {
		return invalid("an account can have %d roles", access.MaxAccountRoles)
	}
	for _, role := range slices.Concat(r.Roles, r.RemoveRoles) {
		if e.roles[role] == nil && role != access.AdminRole && !isRootRole(role) {
			return missing("role", role)
		}
	}
	a.GuestRoles = e.guestRolesAfter(a, r)
	a.Roles = merged(a.Roles, r.Roles, r.RemoveRoles)
	e.acceptSpaces(a, r.Roles)
	ofSpace := map[string]int{}
	for _, role := range a.Roles {
		if space := spaceOfRole(role); space != "" {
			if ofSpace[space]++; ofSpace[space] > access.MaxAccountRoles/8 {
				return invalid("an account can have %d roles of one space", access.MaxAccountRoles/8)
			}
		}
	}
	if len(a.Roles)-len(a.GuestRoles) > access.MaxAccountRoles {
		return invalid("an account can have %d roles", access.MaxAccountRoles)
	}
	return nil
}

func (e *edit) setLinks(a *account, r *access.Request) *access.Error {
	for _, id := range r.RemoveIdentities {
		at := slices.IndexFunc(a.Links, func(l link) bool { return l.Identity == spelled(id) })
		if at < 0 {
			return failed(sdk.CodeNoNode, "%.40s:%.300s does not log in to %s", id.Scheme, id.ID, a.Name)
		}
		a.Links = slices.Delete(slices.Clone(a.Links), at, at+1)
	}
	for i, id := range r.Identities {
		kind := "identity"
		if id.Scheme == schemeIP {
			if err := e.checkAddress(id); err != nil {
				return err
			}
			id, kind = spelled(id), addressKind
		}
		l, linked := e.links[id]
		switch {
		case !slices.Contains([]string{"x509", sdk.SchemeSASL, schemeIP}, id.Scheme) || id.ID == "" || len(id.ID) > 1024 || !isPlain(id.ID):
			return invalid("only x509:SUBJECT and sasl:NAME of up to 1024 bytes, and ip:ADDRESS, can log in to an account")
		case linked && AccountOf(l.Credential) != a.Name:
			return invalid("%s:%s logs in to the account %s already", id.Scheme, id.ID, AccountOf(l.Credential))
		case id.Scheme == sdk.SchemeSASL && id.ID != a.Name && e.accounts[id.ID] != nil:
			return invalid("sasl:%s is the identity of another account", id.ID)
		case slices.ContainsFunc(a.Links, func(l link) bool { return l.Identity == id }):
		case len(a.Links) >= access.MaxAccountLinks:
			return invalid("an account can have %d identities", access.MaxAccountLinks)
		default:
			a.Links = append(slices.Clip(a.Links), link{id, e.newCredential(a, kind, i)})
		}
	}
	return nil
}

// keepAnAdmin returns an error if an account is the last administrator. Another one counts if it has a password or is the
// caller, because a link that nobody has used may be mistyped. A user of auth.super can still get in, and may go on.
func (e *edit) keepAnAdmin(a *account) *access.Error {
	if !a.isLastingAdmin() || slices.Contains(e.who, sdk.Super) && len(e.caller.Accounts) == 0 {
		return nil
	}
	for _, other := range e.accounts {
		if other != a && other.isLastingAdmin() && (len(other.Passwords) > 0 || slices.Contains(e.caller.Accounts, other.Name)) {
			return nil
		}
	}
	return invalid("%s is the last administrator: give the role admin to an account with a password, or log in as another administrator", a.Name)
}

func (e *edit) removeAccount(name string) *access.Error {
	if e.accounts[name] == nil {
		return missing("account", name)
	}
	if err := e.keepAnAdmin(e.accounts[name]); err != nil {
		return err
	}
	e.deleteAccount(name)
	return nil
}

// deleteAccount removes an account without any check.
func (e *edit) deleteAccount(name string) {
	if len(e.accounts[name].Streams) > 0 {
		e.StreamsChanged = e.at.Zxid
	}
	links := e.accounts[name].Links
	e.dropAccount(name)
	e.noteUnlinked(links)
	e.warnOfACLs(name, false)
	e.Logins, e.Removed = true, append(e.Removed, name)
}

// shownTo returns what a client may see of an account. Of another user, the owner of a space sees the roles of that space.
// The owner sees all of a service account.
func (a *account) shownTo(c *access.Caller) access.Account {
	if !c.Admin && !slices.Contains(c.Accounts, a.Name) && !slices.Contains(c.Owns, a.Space) {
		return access.Account{Name: a.Name, Roles: slices.DeleteFunc(slices.Clone(a.Roles), func(role string) bool {
			return !slices.Contains(c.Owns, spaceOfRole(role))
		})}
	}
	shown := access.Account{Name: a.Name, Roles: slices.Clone(a.Roles), Created: a.Created, Space: a.Space}
	for _, l := range a.Links {
		shown.Identities = append(shown.Identities, l.Identity)
	}
	for _, p := range a.usablePasswords() {
		shown.Passwords = append(shown.Passwords, access.PasswordInfo{Created: p.Created, Expires: p.Expires, SASL: p.SASL != nil})
	}
	return shown
}
