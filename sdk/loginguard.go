package sdk

import (
	"context"
	"errors"
	"strings"
)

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
