package admin

import (
	"crypto/tls"
	"errors"
	"net"
	"net/http"

	"github.com/grove-coordination/grove/sdk"
)

var errNotSuper = errors.New("the user is not in auth.super, or the password is wrong")

// guardLogins passes the password of each request that has one through Config.Logins, before pages answers it.
func (s *Server) guardLogins(pages http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := s.admit(r); err != nil {
			w.Header().Set("Retry-After", "1")
			http.Error(w, err.Error(), http.StatusTooManyRequests)
			return
		}
		pages.ServeHTTP(w, r)
	})
}

func (s *Server) admit(r *http.Request) error {
	user, password, given := r.BasicAuth()
	if !given || s.cfg.Logins == nil {
		return nil
	}
	address, _, _ := net.SplitHostPort(r.RemoteAddr) // "" if it is not known
	attempt := sdk.LoginAttempt{Frontend: s.Name(), Mechanism: sdk.MechanismBasic, Address: address, User: user, Password: password}
	if onlySuper := r.URL.Path == "/feed" || r.URL.Path == "/top"; onlySuper && !s.cfg.Super(user, password) {
		return s.cfg.Logins.Admit(r.Context(), attempt, errNotSuper)
	}
	return s.cfg.Logins.AdmitPassword(r.Context(), attempt)
}

// reportCertificate tells Config.Logins about a connection of a TLS listener that has ended because of the client's
// certificate.
func (s *Server) reportCertificate(conn net.Conn, state http.ConnState) {
	if secure, ok := conn.(*tls.Conn); ok && state == http.StateClosed { // Handshake returns the past result
		address, _, _ := net.SplitHostPort(conn.RemoteAddr().String())
		sdk.ReportCertificate(s.cfg.Logins, s.Name(), address, secure.Handshake())
	}
}
