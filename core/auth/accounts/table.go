package accounts

import (
	"slices"
	"strconv"
	"strings"

	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// Table holds the accounts, roles, tokens and spaces of a cluster. Only Apply changes it.
type Table struct {
	head
	accounts map[string]*account
	roles    map[string]*access.Role
	tokens   map[string]*token // by id
	spaces   spaceTable

	// The rest follows from the fields above.
	credentials  map[string]credential // by the ID of their identity
	links        map[sdk.Identity]link
	addresses    addressTable
	tokensOf     map[string]map[string]struct{} // the ids, by account
	groupTokens  map[string]int                 // their number, by GroupOf
	tokenBytes   map[string]int                 // of the grants in the tokens of each owner
	streams      map[string]*stream             // by streamName
	services     map[string]map[string]struct{} // the names of the service accounts, by space
	keyAccounts  int                            // those with an access.KeyName
	admins       int                            // accounts for which account.isLastingAdmin holds
	rolesVersion uint64                         // grows when roles, spaces or the roles of an account change
	schedule     Schedule

	reserved []string // see Reserve

	keysByRoles, anonymousKeys, spacePrefixes bool // see SetLevel
}

// head has the fields of a table that are no entries.
type head struct {
	Changes     uint64 `json:"changes"` // counts them, and numbers the passwords and links
	HadAccounts bool   `json:"had_accounts"`

	StreamsChanged int64 `json:"streams_changed,omitempty"` // the zxid of the last change of a stream

	ExternalStreams map[string][]stream `json:"external_streams,omitempty"` // by a provider's user; a change replaces the map

	// FirstLevel is the feature level at the first change, or 0 if that was below feature.LoginStreams.
	FirstLevel feature.Level `json:"first_level,omitempty"`

	// Unlinked has the identities that have lost their account, the oldest first; see unlinked.go. A change replaces the list.
	Unlinked []sdk.Identity `json:"unlinked,omitempty"`

	RuleVersions *ruleVersions `json:"rule_versions,omitempty"`

	Keys map[sdk.KeyRoot]access.KeyAccess `json:"keys,omitempty"` // a change replaces the map
}

type account struct {
	Name      string     `json:"name"`
	Roles     []string   `json:"roles,omitempty"` // sorted
	Links     []link     `json:"links,omitempty"`
	Passwords []Password `json:"passwords,omitempty"` // the current one comes first
	Created   int64      `json:"created"`

	Space string `json:"space,omitempty"` // of a service account

	GuestRoles []string `json:"guest_roles,omitempty"` // those of Roles that owners have given, the oldest first

	Streams []stream `json:"streams,omitempty"`
}

// Password is a password of an account.
type Password struct {
	access.Password
	Credential string `json:"credential"`
	Created    int64  `json:"created"`
	Expires    int64  `json:"expires,omitempty"`
	lifetime
}

// link lets a certificate, a Kerberos name or an address log in to an account.
type link struct {
	Identity   sdk.Identity `json:"identity"`
	Credential string       `json:"credential"`
}

type token struct {
	access.Token
	Hash   []byte `json:"hash"`
	Parent string `json:"parent,omitempty"` // the credential with which it ends; see also passwordtokens.go
	Own    bool   `json:"own,omitempty"`    // its account has made it, at feature level 6 or later
	Used   int64  `json:"used,omitempty"`   // the last use that a member has reported; see tokenroom.go

	Service bool `json:"service,omitempty"` // its account is a service account

	WithoutPassword bool `json:"without_password,omitempty"` // it is Own, and from no password, at feature level 8 or later
	lifetime
}

// credential is one way to log in to an account. Its ID is ACCOUNT/KIND-NUMBER, which serviceSuffix may follow.
type credential struct {
	account string
	token   *token  // nil for a password or a link
	old     bool    // a password that was replaced, and is kept for a while
	stream  *stream // nil unless it is the credential of a stream
	reach   *lazyReach
}

// New returns the table of a new cluster.
func New() *Table {
	return &Table{
		accounts: map[string]*account{}, roles: map[string]*access.Role{}, tokens: map[string]*token{}, spaces: newSpaceTable(),
		credentials: map[string]credential{}, links: map[sdk.Identity]link{}, tokensOf: map[string]map[string]struct{}{},
		schedule: emptySchedule, streams: map[string]*stream{}, tokenBytes: map[string]int{}, groupTokens: map[string]int{},
		services: map[string]map[string]struct{}{},
	}
}

// Version returns a number that grows with every change. It is 0 for a cluster that has never used the table.
func (t *Table) Version() uint64 { return t.Changes }

// Counts says how many entries a table has.
type Counts struct{ Accounts, Admins, Roles, Tokens, Spaces, KeyAccounts int }

// Counts returns the number of entries. It counts only the administrators who have a password or a link that does not
// expire. Accounts leaves out those of keys, which need no administrator.
func (t *Table) Counts() Counts {
	return Counts{len(t.accounts) - t.keyAccounts, t.admins, len(t.roles), len(t.tokens), len(t.spaces.byName), t.keyAccounts}
}

// Schedule returns when passwords and tokens expire.
func (t *Table) Schedule() Schedule { return t.schedule }

// newCredential returns the ID for a password or a link that the current change adds. Index tells several apart.
func (t *Table) newCredential(a *account, kind string, index int) string {
	id := a.Name + "/" + kind + "-" + strconv.FormatUint(t.Changes+1, 10)
	if index > 0 {
		id += "." + strconv.Itoa(index)
	}
	return id + suffixFor(a.Space != "")
}

// AccountOf returns the name in the ID of a credential, also of one that has ended.
func AccountOf(credential string) string {
	return credential[:max(strings.LastIndexByte(credential, '/'), 0)]
}

func (k *token) credential() string { return k.Account + "/token-" + k.ID + suffixFor(k.Service) }

func (a *account) isLastingAdmin() bool {
	return a != nil && slices.Contains(a.Roles, access.AdminRole) && len(a.Links)+len(a.Passwords) > 0
}

// putAccount adds or replaces an account, and ends the tokens that were bound to a credential that it no longer has.
func (t *Table) putAccount(a *account) {
	t.unindex(a.Name)
	t.accounts[a.Name] = a
	if a.Space != "" {
		if t.services[a.Space] == nil {
			t.services[a.Space] = map[string]struct{}{}
		}
		t.services[a.Space][a.Name] = struct{}{}
	}
	if a.isLastingAdmin() {
		t.admins++
	}
	if IsOfKeys(a.Name) {
		t.keyAccounts++
	}
	for _, p := range a.Passwords {
		c := newLogin(a.Name, nil)
		c.old = p.Expires != 0
		if t.credentials[p.Credential] = c; c.old {
			t.schedule.add(p.lifetime, p.Expires)
		}
	}
	for _, l := range a.Links {
		t.credentials[l.Credential], t.links[l.Identity] = newLogin(a.Name, nil), l
		t.addresses.put(l)
	}
	indexStreams(t, a.Streams)
	for id := range t.tokensOf[a.Name] {
		if _, lasts := t.credentials[t.tokens[id].Parent]; t.tokens[id].Parent != "" && !lasts {
			t.dropToken(id)
		}
	}
	for _, p := range a.Passwords {
		if p.Suspended != 0 { // its tokens stay, and are suspended with it
			delete(t.credentials, p.Credential)
		}
	}
}

// dropAccount removes an account and its tokens.
func (t *Table) dropAccount(name string) {
	t.unindex(name)
	delete(t.accounts, name)
	for id := range t.tokensOf[name] {
		t.dropToken(id)
	}
}

func (t *Table) unindex(name string) {
	a := t.accounts[name]
	if a == nil {
		return
	}
	if a.isLastingAdmin() {
		t.admins--
	}
	if IsOfKeys(name) {
		t.keyAccounts--
	}
	delete(t.services[a.Space], name)
	if len(t.services[a.Space]) == 0 {
		delete(t.services, a.Space)
	}
	for _, p := range a.Passwords {
		delete(t.credentials, p.Credential)
	}
	for _, l := range a.Links {
		delete(t.credentials, l.Credential)
		delete(t.links, l.Identity)
		t.addresses.drop(l)
	}
	unindexStreams(t, a.Streams)
}

// putToken adds or replaces a token.
func (t *Table) putToken(k *token) {
	if t.tokens[k.ID] == nil {
		countToken(t, k.Account, 1)
	}
	countGrants(t, t.tokens[k.ID], -1)
	countGrants(t, k, 1)
	t.tokens[k.ID] = k
	t.schedule.add(k.lifetime, k.date(t.accounts[k.Account]))
	if t.tokensOf[k.Account] == nil {
		t.tokensOf[k.Account] = map[string]struct{}{}
	}
	t.tokensOf[k.Account][k.ID] = struct{}{}
	if k.Revoked || k.Suspended != 0 {
		delete(t.credentials, k.credential())
	} else {
		t.credentials[k.credential()] = newLogin(k.Account, k)
	}
}

func (t *Table) dropToken(id string) {
	k := t.tokens[id]
	delete(t.tokens, id)
	countToken(t, k.Account, -1)
	countGrants(t, k, -1)
	delete(t.credentials, k.credential())
	delete(t.tokensOf[k.Account], id)
	if len(t.tokensOf[k.Account]) == 0 {
		delete(t.tokensOf, k.Account)
	}
}

// dropRole removes a role, and takes it from the accounts that have it.
func (t *Table) dropRole(name string) {
	delete(t.roles, name)
	for _, a := range t.accounts {
		if slices.Contains(a.Roles, name) {
			changed := *a
			changed.Roles, changed.GuestRoles = without(a.Roles, []string{name}), without(a.GuestRoles, []string{name})
			t.accounts[a.Name] = &changed // its credentials stay
		}
	}
}

// rolesOf returns the names of the roles behind a credential.
func (t *Table) rolesOf(c credential) []string {
	if c.token != nil && c.token.External {
		return c.token.Roles
	}
	if c.stream != nil && c.stream.Automatic {
		return c.stream.acceptedRoles(t.accounts[c.account])
	}
	return t.accounts[c.account].Roles
}

// limit returns the limit of a token, or nil.
func (c credential) limit() *access.Limit {
	if c.token == nil {
		return nil
	}
	return c.token.Limit
}

// without returns a copy of a list without some of its entries.
func without[T comparable](list, remove []T) []T {
	return slices.DeleteFunc(slices.Clone(list), func(entry T) bool { return slices.Contains(remove, entry) })
}

// merged returns a sorted list of the entries of list and add that are not in remove.
func merged[T ~string](list, add, remove []T) []T {
	all := without(slices.Concat(list, add), remove)
	slices.Sort(all)
	return slices.Compact(all)
}
