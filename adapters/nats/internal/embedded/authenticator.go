package embedded

import (
	"cmp"
	"context"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"net"
	"regexp"
	"strings"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nkeys"
	"golang.org/x/crypto/bcrypt"

	"github.com/grove-coordination/grove/adapters/internal/clientip"
	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/sdk"
)

// frontendName is the frontend that the log and the metrics name for a failed login.
const frontendName = "nats"

var (
	errNoLogin        = errors.New("the client has sent no user")
	errWrongPassword  = errors.New("the user is unknown, or the password is wrong")
	errWrongKey       = errors.New("the key is unknown, or the signature is wrong")
	errConnectionType = errors.New("allowed_connection_types of the user lacks STANDARD")
)

// authenticator checks the logins of clients in place of nats-server, which has no other way to slow them down. It runs in
// the goroutine of the client's connection.
type authenticator struct{ *Server }

// Check implements server.Authentication. Only the publisher may publish changes, write to buckets and alter streams. The
// other users may do everything else, unless their own permissions are narrower.
//
// A user of the settings comes before an account of the same name, because the two may have different passwords.
func (a authenticator) Check(c server.ClientAuthentication) bool {
	if c.Kind() != server.CLIENT || a.accounts != nil && a.accounts.Has(c.GetID()) { // a second login would stay in the NATS account of the first
		return false
	}
	if own := a.ownUser(c); own != nil {
		c.RegisterUser(own)
		return true
	}
	if a.turnsAway(c) {
		return false
	}
	if !a.diversion.awaitStart() {
		a.postpone(c)
		return false
	}
	admitted := a.admitClient(c)
	if admitted {
		a.noteLogin(c)
	}
	return admitted
}

// admitClient checks the login of a client that is none of the adapter's own connections.
func (a authenticator) admitClient(c server.ClientAuthentication) bool {
	if saysNothing(c) {
		if err := a.admitAccount(c); !errors.Is(err, sdk.ErrNoAccount) && !errors.Is(err, sdk.ErrWrongLogin) {
			return err == nil
		}
	}
	checked := a.access.current()
	user, failure := checked.authenticate(c)
	if errors.Is(failure, errWrongPassword) {
		isUser := checked.users[c.GetOpts().Username] != nil // then the guard must count a guess of its password too
		if err := a.admitAccount(c); err == nil || !isUser && !errors.Is(err, sdk.ErrNoAccount) {
			return err == nil
		}
	}
	if a.guard != nil {
		failure = cmp.Or(a.guard.Admit(context.Background(), attemptOf(c), failure), failure)
	}
	if errors.Is(failure, sdk.ErrTooManyLogins) {
		a.postpone(c)
	}
	if failure != nil {
		return false
	}
	a.access.mu.RLock() // a reload either sees the registered user, or is seen here
	defer a.access.mu.RUnlock()
	if checked.revokes(&a.access.rules.logins, user.Username) {
		return false
	}
	c.RegisterUser(&server.User{Username: user.Username, Permissions: deny(user.Permissions, a.denied)})
	return true
}

// postpone closes a connection without an error, so that its client tries again. A client gives up after a refused login.
func (a authenticator) postpone(c server.ClientAuthentication) {
	_ = a.NATS.DisconnectClientByID(c.GetID()) // the client may have gone
}

// ownUser returns the user of one of the adapter's own connections, or nil for another client.
func (a authenticator) ownUser(c server.ClientAuthentication) (user *server.User) {
	switch c.GetOpts().Nkey {
	case publicKey(a.keys.publisher):
		user = &server.User{}
	case publicKey(a.keys.service):
		user = &server.User{Permissions: deny(nil, a.denied)}
	case publicKey(a.keys.system):
		user = &server.User{Account: a.NATS.SystemAccount()}
	}
	if user == nil || !hasSigned(c) {
		return nil
	}
	switch name := c.GetOpts().Name; {
	case strings.HasPrefix(name, jsapi.StreamAccountPrefix): // LookupAccount would refuse it while it counts as expired; see StreamAccounts.Open
		user.Account, _ = a.NATS.LookupOrRegisterAccount(name)
	case strings.HasPrefix(name, LoginAccountPrefix):
		loginAccount, err := a.NATS.LookupAccount(name)
		if err != nil {
			return nil
		}
		user.Account = loginAccount
	}
	return user
}

func attemptOf(c server.ClientAuthentication) sdk.LoginAttempt {
	said := c.GetOpts()
	attempt := sdk.LoginAttempt{Frontend: frontendName, Mechanism: sdk.MechanismPassword, User: said.Username, Password: said.Password}
	if key := said.Nkey; key != "" {
		attempt.Mechanism, attempt.User = sdk.MechanismNKey, "a malformed key" // it may be the seed
		if nkeys.IsValidPublicUserKey(key) {
			attempt.User = key
		}
	}
	if remote, ok := c.RemoteAddress().(*net.TCPAddr); ok {
		attempt.Address = clientip.Of(remote.String())
	}
	return attempt
}

// authenticate returns the user that a client has proved to be.
func (l *logins) authenticate(c server.ClientAuthentication) (user *server.User, err error) {
	switch said := c.GetOpts(); {
	case l.isAnonymous(said):
		user = l.anonymous
	case said.Nkey != "":
		if user = l.nkeys[said.Nkey]; user == nil || !hasSigned(c) {
			return nil, errWrongKey
		}
	case said.Username != "" || said.Password != "" || said.Token != "":
		if user = l.users[said.Username]; user == nil || !passwordFits(user.Password, said.Password) {
			return nil, errWrongPassword
		}
	default:
		return nil, errNoLogin
	}
	if _, ok := user.AllowedConnectionTypes[jwt.ConnectionTypeStandard]; !ok && len(user.AllowedConnectionTypes) > 0 {
		return nil, errConnectionType
	}
	return user, nil
}

// isAnonymous reports whether a client gets the user of no_auth_user. It may name that user without a proof: nats-server
// allows this for a key, and fills in the name itself when a client that is already served sends CONNECT.
func (l *logins) isAnonymous(said *server.ClientOpts) bool {
	name := cmp.Or(said.Nkey, said.Username)
	return l.anonymous != nil && said.Password == "" && said.Token == "" && (name == "" || name == l.anonymous.Username)
}

// hasSigned reports whether a client has signed the nonce of its connection with the key that it names.
func hasSigned(c server.ClientAuthentication) bool {
	signature, err := base64.RawURLEncoding.DecodeString(c.GetOpts().Sig)
	if err != nil {
		signature, err = base64.StdEncoding.DecodeString(c.GetOpts().Sig)
	}
	key, keyErr := nkeys.FromPublicKey(c.GetOpts().Nkey)
	return err == nil && keyErr == nil && len(c.GetNonce()) > 0 && key.Verify(c.GetNonce(), signature) == nil
}

var bcryptHash = regexp.MustCompile(`^\$2[abxy]\$\d\d\$`)

// passwordFits compares a client's password with the configured one, which may be a bcrypt hash.
func passwordFits(configured, given string) bool {
	if bcryptHash.MatchString(configured) {
		return bcrypt.CompareHashAndPassword([]byte(configured), []byte(given)) == nil
	}
	return subtle.ConstantTimeCompare([]byte(configured), []byte(given)) == 1
}
