package http

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

var errTooManyLogins = &failure{http.StatusTooManyRequests, "Busy", sdk.ErrTooManyLogins.Error()}

// guardLogin passes the password of a request through Config.Logins. refusal is why the server does not serve the caller,
// or nil. guardLogin returns it, unless the guard refuses the request for other reasons.
func (c *call) guardLogin(refusal error) error {
	guard := c.cfg.Logins
	if guard == nil || !c.login.basic {
		return refusal
	}
	attempt := sdk.LoginAttempt{
		Frontend: c.Name(), Mechanism: sdk.MechanismBasic, Address: c.login.address, User: c.login.user, Password: c.login.password,
	}
	var err error
	if refusal != nil {
		err = guard.Admit(c.ctx, attempt, errors.New("the user is unknown, or the password is wrong"))
	} else {
		err = guard.AdmitPassword(c.ctx, attempt)
	}
	if err != nil {
		return errTooManyLogins
	}
	return refusal
}

// mentionPassword adds a wrong password as the cause to a refusal that the caller would also get without a login. It cannot
// tell that for a password that only ACLs know.
func (c *call) mentionPassword(f *failure) *failure {
	switch {
	case !c.login.basic || slices.ContainsFunc(c.who, func(id sdk.Identity) bool { return id.Scheme == "sasl" }):
	case f.name == "AuthRequired" && slices.Contains(c.cfg.Require, "sasl"):
		return &failure{f.status, f.name, fmt.Sprintf("the user %q is unknown, or the password is wrong; %s", c.login.user, f.message)}
	case f.name == "NoAuth" && c.cfg.WrongPassword != nil && c.cfg.WrongPassword(sdk.MechanismBasic, c.login.user, c.login.password):
		return &failure{f.status, f.name, fmt.Sprintf("%s; the password of %q is wrong", f.message, c.login.user)}
	}
	return f
}

// reportCertificate tells Config.Logins about a connection that has ended because of the client's certificate.
func (s *Server) reportCertificate(conn net.Conn, state http.ConnState) {
	if secure, ok := conn.(*tls.Conn); ok && state == http.StateClosed { // Handshake returns the past result
		sdk.ReportCertificate(s.cfg.Logins, s.Name(), name(conn.RemoteAddr().String()), secure.Handshake())
	}
}
