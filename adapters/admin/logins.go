package admin

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/grove-coordination/grove/adapters/internal/clientip"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

var (
	errNotSuper   = errors.New("the user is not in auth.super, or the password is wrong")
	errNotChecked = fmt.Errorf("%w: it is starting or has no leader, and cannot check the login yet", sdk.ErrNotServing)
)

// guardLogins passes the login of each request that has one through Config.Account or Config.Logins,
// before pages answers it.
func (s *Server) guardLogins(host sdk.Host, pages http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		login := s.logIn(host, r)
		err := login.err
		if errors.Is(err, sdk.ErrNoAccount) {
			err = s.admit(r)
		} else {
			r = r.WithContext(context.WithValue(r.Context(), accountKey{}, login))
		}
		if errors.Is(err, sdk.ErrTooManyLogins) || err != nil && r.Context().Err() != nil {
			w.Header().Set("Retry-After", "1")
			http.Error(w, err.Error(), http.StatusTooManyRequests)
			return
		}
		// A liveness probe must not kill a member that cannot check its login yet. The page shows no data.
		isLiveness := r.URL.Path == "/healthz" && errors.Is(err, sdk.ErrNotServing)
		if s.lacksCertificate(r) && len(s.proved(r)) == 0 && !isLiveness {
			askForLogin(w, r, "the admin port needs a client certificate, or the right password or token")
			return
		}
		pages.ServeHTTP(w, r)
	})
}

// lacksCertificate reports whether only a password or a token can get a request in.
func (s *Server) lacksCertificate(r *http.Request) bool {
	exempt := s.cfg.OpenMonitoring && slices.Contains([]string{"/healthz", "/readyz", "/metrics"}, r.URL.Path)
	return s.cfg.RequireLogin && !exempt && !hasCertificate(r)
}

// accountLogin is the outcome of a login to an account. The context of its request has it under accountKey.
type accountLogin struct {
	who []sdk.Identity
	err error
}

type accountKey struct{}

// logIn checks the password or the token of a request. The error is sdk.ErrNoAccount if the request names no account.
func (s *Server) logIn(host sdk.Host, r *http.Request) (login accountLogin) {
	user, secret, _ := r.BasicAuth()
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	bearer := strings.EqualFold(scheme, "Bearer")
	if bearer {
		secret = strings.TrimSpace(token)
	}
	// Scrapers and proxies send a bearer token of their own to every target, which is no failed login.
	ofProvider := (bearer || access.IsAnyToken(secret)) && (usesLogin(r) || s.lacksCertificate(r)) && s.cfg.HasProviders != nil && s.cfg.HasProviders()
	if s.cfg.Account == nil || user == "" && !access.IsToken(secret) && !ofProvider {
		return accountLogin{err: sdk.ErrNoAccount}
	}
	address := clientip.Of(r.RemoteAddr)
	ctx := r.Context()
	if status, err := host.Status(ctx); err == nil && !status.Serving {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, loginTimeout(r))
		defer cancel()
	}
	login.who, login.err = s.cfg.Account(ctx, sdk.Credentials{
		User: user, Secret: secret, Frontend: s.Name(), Address: address, AccountsOnly: true,
	})
	if errors.Is(login.err, context.DeadlineExceeded) && ctx.Err() != nil {
		login.err = errNotChecked
	}
	return login
}

// loginTimeout limits a login at a member that does not serve. The login could otherwise wait for the replay of a long log.
func loginTimeout(r *http.Request) time.Duration {
	if r.URL.Path == "/healthz" || r.URL.Path == "/readyz" {
		return 500 * time.Millisecond // a probe often has a limit of one second
	}
	return sdk.OutageDelay
}

func usesLogin(r *http.Request) bool {
	return isProfile(r) || slices.Contains([]string{
		"/feed", "/top", "/uses", "/vitals", "/validators", "/validators/denials/cluster", "/validators/denials/counts",
	}, r.URL.Path)
}

// superuser reports whether a request has a login, and whether that is one of a superuser.
func (s *Server) superuser(r *http.Request) (given, super bool) {
	if login, ok := r.Context().Value(accountKey{}).(accountLogin); ok {
		return true, sdk.IsSuper(login.who)
	}
	user, password, given := r.BasicAuth()
	if !given && sdk.IsSuper(s.proved(r)) { // by its certificate
		return true, true
	}
	return given, s.cfg.Super(user, password)
}

// clusterDenials shows the denials of all members, with the reasons that the login may see.
func (s *Server) clusterDenials(w http.ResponseWriter, r *http.Request) {
	login, isAccount := r.Context().Value(accountKey{}).(accountLogin)
	switch user, password, given := r.BasicAuth(); {
	case login.err != nil:
		askForLogin(w, r, login.err.Error())
	case isAccount, !given && s.cfg.Teams != nil:
		s.show(w, s.cfg.AccountDenials(r.Context(), s.proved(r)))
	default:
		s.show(w, s.cfg.ClusterDenials(r.Context(), user, password))
	}
}

// denialCounts shows the counts of audit mode that the login may see.
func (s *Server) denialCounts(w http.ResponseWriter, r *http.Request) {
	login, isAccount := r.Context().Value(accountKey{}).(accountLogin)
	switch user, password, given := r.BasicAuth(); {
	case login.err != nil:
		askForLogin(w, r, login.err.Error())
	case isAccount, !given && s.cfg.Teams != nil:
		s.show(w, s.cfg.DenialCounts(r.Context(), s.proved(r), "", ""))
	default:
		s.show(w, s.cfg.DenialCounts(r.Context(), nil, user, password))
	}
}

// askForLogin refuses a request for its login. If the server could not check that login, it tells the client to try again.
func askForLogin(w http.ResponseWriter, r *http.Request, why string) {
	login, _ := r.Context().Value(accountKey{}).(accountLogin)
	if login.err != nil && !errors.Is(login.err, sdk.CodeAuthFailed) {
		w.Header().Set("Retry-After", "1")
		http.Error(w, login.err.Error(), http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("WWW-Authenticate", `Basic realm="grove"`)
	http.Error(w, why, http.StatusUnauthorized)
}

func (s *Server) admit(r *http.Request) error {
	user, password, given := r.BasicAuth()
	if !given || s.cfg.Logins == nil {
		return nil
	}
	address := clientip.Of(r.RemoteAddr)
	attempt := sdk.LoginAttempt{Frontend: s.Name(), Mechanism: sdk.MechanismBasic, Address: address, User: user, Password: password}
	onlySuper := r.URL.Path == "/feed" || r.URL.Path == "/top" || isProfile(r)
	if onlySuper && !s.cfg.Super(user, password) {
		return s.cfg.Logins.Admit(r.Context(), attempt, errNotSuper)
	}
	return s.cfg.Logins.AdmitPassword(r.Context(), attempt)
}

// reportCertificate tells Config.Logins about a connection of a TLS listener that has ended because of the client's
// certificate.
func (s *Server) reportCertificate(conn net.Conn, state http.ConnState) {
	if secure, ok := conn.(*tls.Conn); ok && state == http.StateClosed { // Handshake returns the past result
		address := clientip.Of(conn.RemoteAddr().String())
		sdk.ReportCertificate(s.cfg.Logins, s.Name(), address, secure.Handshake())
	}
}
