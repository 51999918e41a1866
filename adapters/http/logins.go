package http

import (
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

var errTooManyLogins = &failure{http.StatusTooManyRequests, "Busy", sdk.ErrTooManyLogins.Error()}

// login has the address and the credentials of a request. Requests with the same login share a session.
type login struct {
	address        string // without the port
	subject        string // of the client certificate; "" for none
	basic          bool   // with a user and a password
	user, password string
	edition        uint64 // see Config.Edition
}

// logins finds out who has sent a request. Config describes its fields.
type logins struct {
	require       []string
	subject       func(rawSubject []byte) string
	login         func(user, password string) []sdk.Identity
	wrongPassword func(mechanism, user, password string) bool
	edition       func() uint64
	guard         sdk.LoginGuard
}

func (g *logins) routes() []route { return []route{{"GET /v1/whoami", "path", plain, g.whoAmI}} }

// identify sets the login of a call and the identities that it proves, except that of the scheme digest, whose hash the
// session computes. It returns an error if the server does not serve this caller.
func (g *logins) identify(c *call) error {
	l := &c.login
	l.address = name(c.r.RemoteAddr)
	if g.edition != nil {
		l.edition = g.edition()
	}
	if c.r.TLS != nil && len(c.r.TLS.VerifiedChains) > 0 {
		l.subject = g.subject(c.r.TLS.VerifiedChains[0][0].RawSubject)
	}
	l.user, l.password, l.basic = c.r.BasicAuth()
	if c.r.Header.Get("Authorization") != "" && !l.basic {
		return &failure{http.StatusUnauthorized, "AuthFailed", "the header Authorization is not one of basic authentication"}
	}
	c.who = []sdk.Identity{{Scheme: "ip", ID: l.address}}
	if l.subject != "" {
		c.who = append(c.who, sdk.Identity{Scheme: "x509", ID: l.subject})
	}
	if l.basic {
		c.who = append(c.who, g.login(l.user, l.password)...)
	}
	return g.guardLogin(c, g.admit(l, c.who))
}

// admit refuses a caller that has not proved what Config.Require asks for.
func (g *logins) admit(l *login, who []sdk.Identity) error {
	proved := func(scheme string) bool {
		return scheme == sdk.SchemeDigest && l.basic || slices.ContainsFunc(who, func(id sdk.Identity) bool { return id.Scheme == scheme })
	}
	if len(g.require) == 0 || slices.ContainsFunc(g.require, proved) {
		return nil
	}
	return &failure{http.StatusUnauthorized, "AuthRequired", "this server serves only callers that prove an identity of the scheme " +
		strings.Join(g.require, " or ")}
}

// guardLogin passes the password of a request through Config.Logins. refusal is why the server does not serve the caller,
// or nil. guardLogin returns it, unless the guard refuses the request for other reasons.
func (g *logins) guardLogin(c *call, refusal error) error {
	if g.guard == nil || !c.login.basic {
		return refusal
	}
	attempt := sdk.LoginAttempt{
		Frontend: frontend, Mechanism: sdk.MechanismBasic, Address: c.login.address, User: c.login.user, Password: c.login.password,
	}
	var err error
	if refusal != nil {
		err = g.guard.Admit(c.ctx, attempt, errors.New("the user is unknown, or the password is wrong"))
	} else {
		err = g.guard.AdmitPassword(c.ctx, attempt)
	}
	if err != nil {
		return errTooManyLogins
	}
	return refusal
}

// isWrong reports whether the configuration has another password for the user of a login.
func (g *logins) isWrong(l *login) bool {
	return l.basic && g.wrongPassword != nil && g.wrongPassword(sdk.MechanismBasic, l.user, l.password)
}

// mentionPassword adds a wrong password as the cause to a refusal that the caller would also get without a login. It cannot
// tell that for a password that only ACLs know.
func (g *logins) mentionPassword(c *call, f *failure) *failure {
	switch {
	case !c.login.basic || slices.ContainsFunc(c.who, func(id sdk.Identity) bool { return id.Scheme == "sasl" }):
	case f.name == "AuthRequired" && slices.Contains(g.require, "sasl"):
		return f.saying("the user %q is unknown, or the password is wrong; %s", c.login.user, f.message)
	case f.name == "NoAuth" && g.isWrong(&c.login):
		return f.saying("%s; the password of %q is wrong", f.message, c.login.user)
	}
	return f
}
