package sdk

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sort"
	"strings"
)

const (
	// SchemeSASL is the scheme of a name that the server has verified. The account NAME proves sasl:NAME.
	SchemeSASL = "sasl"
	// SchemeCredential is the scheme of the identity that says with which password, token or certificate a client has logged
	// in to an account. It carries the account's roles, and ends with that credential. No ACL can name it. A login that rests
	// on the server's configuration gets one too, which means something only at the member that has checked it.
	SchemeCredential = "grove-credential"
	// SchemeKeys is the scheme of the users that the clients of a frontend for keys manage themselves; see access.KeyUser.
	// No ACL can name it.
	SchemeKeys = "keys"
	// SchemeAccount is a scheme of OpAuth. Its data is USER:SECRET, or a token alone. Unlike digest, it fails with
	// CodeAuthFailed unless the secret is right.
	SchemeAccount = "account"
)

// The errors of logins.
var (
	// ErrWrongLogin says that the user is unknown, or that the secret is wrong, has expired or was revoked.
	ErrWrongLogin = fmt.Errorf("%w: the user is unknown, or the password or token is wrong", CodeAuthFailed)
	// ErrNoAccount says that no account has the name; see Credentials.AccountsOnly.
	ErrNoAccount = errors.New("no account has this name")
	// ErrRevoked is in the error of a session, a feed or a snapshot whose login has ended or changed. The client must log in
	// again.
	ErrRevoked = errors.New("the login was revoked or has changed")
)

// Credentials are what a client sends to log in.
type Credentials struct {
	User   string // "" with a token, which names its account
	Secret string // a password, a token of Grove, or a token of an OpenID Connect provider

	Frontend string // for the log and the count of failed logins; the server sets it for a plugin
	Address  string // of the client, without a port

	// AccountsOnly is for a frontend that has users of its own. The server then ignores the users of its configuration, and
	// answers ErrNoAccount for a password of an unknown name, without counting a failure.
	AccountsOnly bool

	// Keys is the root of a frontend for keys. User is then a user of that root, or else any other account.
	Keys KeyRoot

	// AnyKeyUser lets the users of all roots log in by their full names, unless the server requires a login. Anybody may have
	// added such a user, so it is only for a frontend that otherwise serves clients without a login. A plugin cannot set it.
	AnyKeyUser bool

	// Link replaces User and Secret by an address or a certificate that the frontend has seen; see [LinkedLogin].
	Link Identity
}

// LogIn calls [Host.LogIn].
func LogIn(ctx context.Context, host Host, c Credentials) ([]Identity, error) {
	return host.LogIn(ctx, c)
}

// LinkedLogin returns the identities of the account to which an address (ip) or a certificate (x509) is linked, or nil if
// there is none. They work like those of LogIn. A session finds its links itself, so only a frontend that must know of them
// without a session needs this. A plugin needs the grant to claim that identity.
func LinkedLogin(ctx context.Context, host Host, link Identity) ([]Identity, error) {
	who, err := LogIn(ctx, host, Credentials{Link: link})
	if errors.Is(err, ErrNoAccount) {
		return nil, nil
	}
	return who, err
}

// Rights are the most that roles and the limit of a token allow a client. ACLs may allow less.
type Rights struct {
	Version  uint64        // is never 0, and changes with Subtrees, Keys, Admin and SpaceRemoved
	Subtrees []SubtreePerm // in the order of their paths; the first is "/"
	Keys     []KeyPerm     // what the client may do besides; in the order of their roots and keys, and none overlap
	Admin    bool          // no ACL allows less, as the client or the account of its limited token is an administrator

	// SpaceRemoved is the last zxid at which a space was removed where the client may now read, or 0. Its feeds leave out
	// that space's changes up to this zxid.
	SpaceRemoved int64

	// Changes counts the changes of anybody's rights at this member since its start. If it has grown by two, the client may
	// have had other rights in between, even with the same Version.
	Changes uint64
}

// KeyPerm is what a client may do to the nodes of some keys.
type KeyPerm struct {
	Root  KeyRoot
	Span  KeySpan
	Perms Perm
}

// KeyPermsAt returns the permissions at the node with a path, in a list like Rights.Keys.
func KeyPermsAt(list []KeyPerm, path string) (perms Perm) {
	for len(list) > 0 {
		root := list[0].Root
		count := sort.Search(len(list), func(i int) bool { return list[i].Root != root })
		if key, ok := root.Key(path); ok {
			if after := sort.Search(count, func(i int) bool { return list[i].Span.Start > key }); after > 0 && list[after-1].Span.Has(key) {
				perms |= list[after-1].Perms
			}
		}
		list = list[count:]
	}
	return perms
}

// SubtreePerm is the most that a client may do at a path, and below it down to the next entry.
type SubtreePerm struct {
	Path  string
	Perms Perm
}

// At returns the most that the client may do to the node at a path. Create and delete count for that node, and not for its
// children.
func (r Rights) At(path string) Perm {
	for i := len(r.Subtrees) - 1; i >= 0; i-- {
		if Below(path, r.Subtrees[i].Path) {
			return r.Subtrees[i].Perms | KeyPermsAt(r.Keys, path)
		}
	}
	return PermAll
}

// ErrTooManyLogins is returned by a [LoginGuard] for a login that the frontend must refuse, whether it is right or wrong.
var ErrTooManyLogins = errors.New("too many logins of this user from this address have failed; try again later")

// The values of LoginAttempt.Mechanism.
const (
	MechanismDigest      = "digest"      // a user and a password in OpAuth
	MechanismSASL        = "sasl"        // DIGEST-MD5
	MechanismKerberos    = "kerberos"    // GSSAPI
	MechanismBasic       = "basic"       // HTTP's basic authentication
	MechanismCertificate = "certificate" // a client certificate in a TLS handshake
	MechanismPassword    = "password"    // a password of an account, or of a NATS user
	MechanismToken       = "token"       // a token of Grove, or of an OpenID Connect provider
	MechanismNKey        = "nkey"        // a signature of a NATS user
)

// LoginAttempt describes a login.
type LoginAttempt struct {
	Frontend  string
	Mechanism string
	Address   string // of the client, without a port; "" if it is not known
	User      string // the name that the client claims; "" for none
	Password  string // "" if the mechanism does not show it to the server; a guard neither logs nor keeps it
	Resumed   bool   // the client returns to a session that it has used before, and which may hold locks
	Optional  bool   // the client continues after a failure, so a guard may delay the login but does not refuse it
}

// A LoginGuard logs, counts and slows down the failed logins of all frontends in a process. A frontend calls one of the
// methods for each login, also for a right one, before the client can learn the outcome. Otherwise a client could tell a
// right password by the quick answer.
//
// The methods may wait for a second, so the caller must not hold up other clients. After an error, which is
// [ErrTooManyLogins] or that of ctx, the frontend refuses the client and does not tell whether the login was right.
type LoginGuard interface {
	// Admit is for a login that the frontend has checked. failure says why it is wrong, and is nil for a right one. It goes
	// to the log, and must not contain a password.
	Admit(ctx context.Context, attempt LoginAttempt, failure error) error
	// AdmitPassword is for a password that proves an identity of the scheme digest, as every password does. It counts as
	// wrong if the server's configuration has another password for the user.
	AdmitPassword(ctx context.Context, attempt LoginAttempt) error
}

// AdmitAuth passes the password of an OpAuth of the scheme digest through a guard. It returns nil for other operations.
func AdmitAuth(ctx context.Context, guard LoginGuard, frontend, address string, op *Op) error {
	if op.Kind != OpAuth || op.Scheme != SchemeDigest {
		return nil
	}
	user, password, _ := strings.Cut(string(op.Data), ":")
	return guard.AdmitPassword(ctx, LoginAttempt{Frontend: frontend, Mechanism: MechanismDigest, Address: address, User: user, Password: password})
}

// ReportCertificate tells a guard, which may be nil, about a failed TLS handshake if the client's certificate is missing or
// not trusted. It reports whether it has done so. It reads the text of the error, because package tls has no value for a
// missing certificate, and some servers pass on only the text.
func ReportCertificate(guard LoginGuard, frontend, address string, handshake error) bool {
	if guard == nil || handshake == nil {
		return false
	}
	text := handshake.Error()
	if !strings.Contains(text, "tls: failed to verify certificate") && !strings.Contains(text, "tls: client didn't provide a certificate") {
		return false
	}
	attempt := LoginAttempt{Frontend: frontend, Mechanism: MechanismCertificate, Address: address}
	_ = guard.Admit(context.Background(), attempt, handshake) // the connection ends anyway
	return true
}

// Requirement says what a client must prove before it is served. The zero value admits every client.
//
// The gate of a server enforces the one in [Login] for each operation. A frontend calls Admits itself for a request that has
// no session, or that it leaves unread.
type Requirement struct {
	// Schemes lists schemes, of which the client needs one identity. A credential counts for the scheme digest.
	Schemes []string

	// Named asks for an identity that says who the client is. An address does not, and a digest only with AnyDigest,
	// because every password proves one.
	Named, AnyDigest bool
}

// Admits reports whether a client with these identities meets the requirement.
func (r Requirement) Admits(who []Identity) bool {
	return (len(r.Schemes) == 0 || slices.ContainsFunc(who, r.listsScheme)) && (!r.Named || slices.ContainsFunc(who, r.namesClient))
}

func (r Requirement) listsScheme(id Identity) bool {
	return slices.Contains(r.Schemes, id.Scheme) || id.Scheme == SchemeCredential && slices.Contains(r.Schemes, SchemeDigest)
}

func (r Requirement) namesClient(id Identity) bool {
	return id.Scheme != Anyone.Scheme && id.Scheme != "ip" && (id.Scheme != SchemeDigest || r.AnyDigest)
}

// NeedsLogin reports whether a session must meet its [Requirement] before such an operation. It may always log in, stay
// alive and end, and its frontend may always answer with an error.
func (k OpKind) NeedsLogin() bool {
	return k != OpAuth && k != OpSASL && k != OpPing && k != OpCloseSession && k != OpError
}
