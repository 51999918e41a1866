package access

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/grove-coordination/grove/sdk"
)

// Account is a user. It proves the identity sasl:NAME in ACLs, unless it has a [KeyName].
type Account struct {
	Name       string         `json:"name"`
	Roles      []string       `json:"roles,omitempty"`
	Identities []sdk.Identity `json:"identities,omitempty"` // subjects of certificates, Kerberos names and addresses that log in to it
	Passwords  []PasswordInfo `json:"passwords,omitempty"`  // the current one comes first
	Created    int64          `json:"created,omitempty"`

	// Space is set for a service account. The owners of that space manage the account, which has only roles of the space.
	Space string `json:"space,omitempty"`
}

// CheckName returns an error for a text that cannot be the name of an account.
func CheckName(name string) error {
	unfit := func(r rune) bool {
		return unicode.IsControl(r) || r == utf8.RuneError || strings.ContainsRune(":/,", r)
	}
	switch {
	case name == "" || len(name) > MaxName:
		return fmt.Errorf("the name of an account has 1 to %d bytes", MaxName)
	case strings.ContainsFunc(name, unfit) || strings.Count(name, "@") > 1 || strings.TrimSpace(name) != name:
		return fmt.Errorf("the name %q has a control character, a blank at an end, a second @, a colon, a slash or a comma", name)
	}
	return nil
}

// PasswordInfo describes a password of an account.
type PasswordInfo struct {
	Created int64 `json:"created"`
	Expires int64 `json:"expires,omitempty"` // only of a password that was replaced
	SASL    bool  `json:"sasl,omitempty"`    // it works with DIGEST-MD5, so the cluster also stores a fast hash of it
}

// AdminRole is the role of the administrators, who are superusers. It always exists, and cannot be changed.
const AdminRole = "admin"

// OwnerRole returns the role of those who manage a space. It exists as long as the space, and cannot be changed.
func OwnerRole(space string) string { return space + ".owner" }

// Role is a set of rights. A role with the name SPACE.NAME belongs to that space, and grants nothing outside it.
type Role struct {
	Name   string  `json:"name"`
	Grants []Grant `json:"grants,omitempty"` // in the order of their paths
	Rights []Right `json:"rights,omitempty"`
	Ranges []Range `json:"ranges,omitempty"` // only of a role with a [KeyName]; in the order of their starts
}

// Grant allows operations on the node at a path and on all below it. Create and delete count for the node that is created
// or deleted.
type Grant struct {
	Path  string `json:"path"`
	Perms Perms  `json:"perms"`
}

// Perms is a set of permissions that is written with the letters cdrwa.
type Perms sdk.Perm

const letters = "cdrwa"

var ofLetter = [len(letters)]sdk.Perm{sdk.PermCreate, sdk.PermDelete, sdk.PermRead, sdk.PermWrite, sdk.PermAdmin}

// String returns the letters of the permissions.
func (p Perms) String() string {
	var text []byte
	for i, perm := range ofLetter {
		if sdk.Perm(p)&perm != 0 {
			text = append(text, letters[i])
		}
	}
	return string(text)
}

// MarshalText implements encoding.TextMarshaler.
func (p Perms) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (p *Perms) UnmarshalText(text []byte) error {
	*p = 0
	for _, letter := range string(text) {
		i := strings.IndexRune(letters, letter)
		if i < 0 {
			return fmt.Errorf("%q is no permission: the letters are c (create), d (delete), r (read), w (write) and a (admin)", letter)
		}
		*p |= Perms(ofLetter[i])
	}
	return nil
}

// Right is a task of an operator.
type Right string

// The rights of operators. Administrators have all of them, and alone manage accounts and spaces.
const (
	RightBackup   Right = "backup"   // read backups, which have all data and the hashes of all passwords
	RightMembers  Right = "members"  // change the members, raise the feature level, migrate, and restart frontends
	RightRules    Right = "rules"    // install and remove validators for any path
	RightSessions Right = "sessions" // list and end the sessions of others, and revoke their leases
)

// AllRights returns the rights of operators, in the order of their names.
func AllRights() []Right { return []Right{RightBackup, RightMembers, RightRules, RightSessions} }

// Limit is the most that a token allows, also outside spaces. Its account must allow it too.
type Limit struct {
	Grants []Grant `json:"grants,omitempty"`
	Rights []Right `json:"rights,omitempty"`
}

// LoginComment begins the comment of a token from grove login. Such a token makes room at a limit when it is not in use.
const LoginComment = "login at "

// Token describes a token. The cluster has only the hash of its secret.
type Token struct {
	ID      string `json:"id"`
	Account string `json:"account"` // or PROVIDER:USER for the token of an OpenID Connect provider
	Comment string `json:"comment,omitempty"`
	Created int64  `json:"created"`
	Expires int64  `json:"expires"`
	Limit   *Limit `json:"limit,omitempty"` // nil: all that the account may do
	Bound   bool   `json:"bound,omitempty"` // it also ends with the password or certificate that has made it

	External bool     `json:"external,omitempty"` // a provider has made it
	Roles    []string `json:"roles,omitempty"`    // to which the provider's claims are mapped
	Revoked  bool     `json:"revoked,omitempty"`  // the token of a provider stays listed until it expires
}

// Space is the subtree of a team. In it, a role and the node's ACL must both allow a request.
type Space struct {
	Name     string `json:"name"`
	Path     string `json:"path"`
	Weight   int64  `json:"weight"`              // its share of the writes, relative to other spaces
	MaxNodes int64  `json:"max_nodes,omitempty"` // 0: no limit
	MaxBytes int64  `json:"max_bytes,omitempty"` // of data, names and ACLs; 0: no limit
	ForKeys  bool   `json:"for_keys,omitempty"`  // EnableKeys has made it; other spaces can lie in it

	Nodes int64 `json:"nodes,omitempty"` // in use
	Bytes int64 `json:"bytes,omitempty"`

	// HidesUse says that the use and the rates are left out, because the caller has only some of the keys in a space ForKeys.
	HidesUse bool `json:"hides_use,omitempty"`

	// Only a list has the rates. They are the mean of the last ten seconds, as the member that answers has counted.
	WriteRate float64 `json:"write_rate,omitempty"` // writes a second, through all members
	ByteRate  float64 `json:"byte_rate,omitempty"`  // their bytes a second
}

// Stream is a NATS stream that one account has for itself. It holds what the account may read below its paths.
type Stream struct {
	ID       int64    `json:"id"`
	Account  string   `json:"account"`
	Paths    []string `json:"paths"`               // sorted
	OfTokens bool     `json:"of_tokens,omitempty"` // it serves the tokens that may read just these paths, and no other login
	Created  int64    `json:"created"`
	Widened  int64    `json:"widened,omitempty"` // see sdk.Stream
	Demoted  int64    `json:"demoted,omitempty"`

	External bool     `json:"external,omitempty"` // Account is the user of a provider
	Roles    []string `json:"roles,omitempty"`    // with External: it serves that user's tokens with just these roles

	// Filled is the percentage of the earlier changes that NATS has stored. The stream's first consumer waits for 100.
	// Only ListStreams sets it, and only on a member whose NATS server runs.
	Filled *int `json:"filled,omitempty"`
}

// Caller describes the client that asks.
type Caller struct {
	Accounts []string `json:"accounts,omitempty"` // to which it has logged in
	Roles    []string `json:"roles,omitempty"`
	Rights   []Right  `json:"rights,omitempty"`
	Owns     []string `json:"owns,omitempty"` // the spaces that it manages through their owner roles
	Admin    bool     `json:"admin,omitempty"`
	Token    *Token   `json:"token,omitempty"` // with which it has logged in

	GuestRoles []string `json:"guest_roles,omitempty"` // those of Roles that owners have given, the oldest first

	OldPassword bool `json:"old_password,omitempty"` // it has logged in with a password that was replaced
}

// Decision says whether a user may do something.
type Decision struct {
	Allowed bool   `json:"allowed"`
	Because string `json:"because"` // names the entries that decide
}

// The limits of a cluster.
const (
	MaxAccounts = 100_000
	MaxRoles    = 10_000
	MaxTokens   = 200_000
	MaxSpaces   = 1000

	MaxName          = 256      // bytes of the name of an account, and of a token's comment
	MaxRoleName      = 64       // bytes of the name of a space, and of a role without its space
	MaxAccountRoles  = 256      // of one account without its guest roles; it can have an eighth as many of one space
	MaxAccountLinks  = 64       // identities of one account
	MaxAccountTokens = 1000     // of one account
	MaxSpaceRoles    = 100      // that belong to one space
	MaxSpaceGrants   = 1000     // of those roles together
	MaxGrants        = 256      // of one role or token
	MaxGrantBytes    = 16 << 10 // of the paths of one role or token
	MaxSpacePath     = 1024     // bytes
	MaxWeight        = 1000

	MaxStreams        = 256
	MaxAccountStreams = 16       // of one account
	MaxStreamBytes    = 64 << 10 // of the paths of those streams together

	DefaultTTL = 30 * 24 * 3600 * 1000   // of a token
	MaxTTL     = 3650 * 24 * 3600 * 1000 // of a token, and of a replaced password
)
