package http

import (
	"crypto/tls"
	"errors"
	"net"
	"net/http"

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
	attempt := sdk.LoginAttempt{Frontend: c.Name(), Mechanism: sdk.MechanismBasic, Address: c.login.address, User: c.login.user}
	var err error
	if refusal != nil {
		err = guard.Admit(c.ctx, attempt, errors.New("the user is unknown, or the password is wrong"))
	} else {
		err = guard.AdmitPassword(c.ctx, attempt, c.login.password)
	}
	if err != nil {
		return errTooManyLogins
	}
	return refusal
}

// reportCertificate tells Config.Logins about a connection that has ended because of the client's certificate.
func (s *Server) reportCertificate(conn net.Conn, state http.ConnState) {
	if secure, ok := conn.(*tls.Conn); ok && state == http.StateClosed { // Handshake returns the past result
		sdk.ReportCertificate(s.cfg.Logins, s.Name(), name(conn.RemoteAddr().String()), secure.Handshake())
	}
}
