// Package holdings records to which user each session and lease belongs. It is part of the state in core/state/fsm, so
// it has no clock, goroutine, I/O or randomness. The table is empty below feature level 5.
//
// A user is what access.UserOf names; below feature level 6 only an account or PROVIDER:USER. A session belongs to the user
// of its client's last login, and a lease to the user that has asked for it.
package holdings

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/auth/accounts"
)

// Table holds the users of sessions and leases. Only Apply changes it.
type Table struct {
	logins map[int64]Login // by session
	leases map[int64]lease
	users  map[string]*Use  // follows from the other two
	groups map[string]int64 // the bytes of leases, by accounts.GroupOf; likewise

	services map[int64]string // by lease: the service account that has asked for it
}

// Login is the last login of a session's client.
type Login struct {
	Credential string
	Epoch      uint32 // of the session at that login

	// Deadline is the steady time until which the client must log in again, because it has returned after the end of its
	// credential. It is 0 otherwise.
	Deadline int64
}

type lease struct {
	user   *Use
	bytes  int64
	shared bool // another client has attached a node to it
}

// Use says what one user holds.
type Use struct {
	User             string
	Sessions, Leases int64
	LeaseBytes       int64 // of memory
}

// New returns an empty table.
func New() *Table {
	return &Table{
		logins: map[int64]Login{}, leases: map[int64]lease{}, users: map[string]*Use{}, groups: map[string]int64{},
		services: map[int64]string{},
	}
}

// Empty reports whether no session or lease has a user.
func (t *Table) Empty() bool { return len(t.users) == 0 }

// Of returns what a user holds.
func (t *Table) Of(user string) Use {
	if use := t.users[user]; use != nil {
		return *use
	}
	return Use{User: user}
}

// Users yields the users that hold something, in any order. The entries must not be changed.
func (t *Table) Users() iter.Seq[*Use] { return maps.Values(t.users) }

// entry returns the entry of a user, which it adds if necessary.
func (t *Table) entry(user string) *Use {
	use := t.users[user]
	if use == nil {
		use = &Use{User: strings.Clone(user)}
		t.users[use.User] = use
	}
	return use
}

func (t *Table) dropIfIdle(use *Use) {
	if use.Sessions == 0 && use.Leases == 0 {
		delete(t.users, use.User)
	}
}

// LoginOf returns the last login of a session. It reports false if the session belongs to nobody.
func (t *Table) LoginOf(session int64) (Login, bool) {
	login, owned := t.logins[session]
	return login, owned
}

// SetLogin gives a session to the user of a login.
func (t *Table) SetLogin(session int64, login Login) {
	t.DropSession(session)
	login.Credential = strings.Clone(login.Credential) // it would keep an entry of the log in memory
	t.logins[session] = login
	t.entry(accounts.UserOfCredential(login.Credential)).Sessions++
}

// DropSession takes a session from its user, if it has one.
func (t *Table) DropSession(session int64) {
	login, owned := t.logins[session]
	if !owned {
		return
	}
	delete(t.logins, session)
	use := t.users[accounts.UserOfCredential(login.Credential)]
	use.Sessions--
	t.dropIfIdle(use)
}

// servicePrefix begins the name of no user.
const servicePrefix = ","

// Service returns the name by which AddLease and snapshots know a service account. Its leases belong to the account, and
// count against accounts.UserOfService.
func Service(account string) string { return servicePrefix + account }

// AddLease gives a new lease to a user.
func (t *Table) AddLease(id int64, user string, bytes int64) {
	if account, ok := strings.CutPrefix(user, servicePrefix); ok {
		t.services[id], user = account, accounts.UserOfService(account)
	}
	use := t.entry(user)
	t.leases[id] = lease{user: use, bytes: bytes}
	use.Leases++
	t.addLeaseBytes(use, bytes)
}

// UserOfLease returns the user or the service account of a lease, or "".
func (t *Table) UserOfLease(id int64) string {
	if l, owned := t.leases[id]; owned {
		return cmp.Or(t.services[id], l.user.User)
	}
	return ""
}

// IsShared reports whether a client other than its user has attached a node to a lease.
func (t *Table) IsShared(id int64) bool { return t.leases[id].shared }

// Attach records that a user, or with "" a client without one, has attached a node to a lease.
func (t *Table) Attach(id int64, user string) {
	if l, owned := t.leases[id]; owned && t.UserOfLease(id) != user {
		l.shared = true
		t.leases[id] = l
	}
}

// DropLease takes a lease from its user, if it has one.
func (t *Table) DropLease(id int64) {
	l, owned := t.leases[id]
	if !owned {
		return
	}
	delete(t.leases, id)
	delete(t.services, id)
	l.user.Leases--
	t.addLeaseBytes(l.user, -l.bytes)
	t.dropIfIdle(l.user)
}

// OwnLeases returns the leases of a user in ascending order, without those to which others have attached nodes.
func (t *Table) OwnLeases(user string) (ids []int64) {
	for id, account := range t.services {
		if account == user && !t.leases[id].shared {
			ids = append(ids, id)
		}
	}
	if use := t.users[user]; use != nil && use.Leases > 0 {
		for id, l := range t.leases {
			if l.user == use && !l.shared && t.services[id] == "" {
				ids = append(ids, id)
			}
		}
	}
	slices.Sort(ids)
	return ids
}

// Keep drops the sessions and leases that do not exist.
func (t *Table) Keep(hasSession, hasLease func(id int64) bool) {
	for id := range t.logins {
		if !hasSession(id) {
			t.DropSession(id)
		}
	}
	for id := range t.leases {
		if !hasLease(id) {
			t.DropLease(id)
		}
	}
}
