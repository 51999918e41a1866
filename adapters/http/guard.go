package http

import (
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// checkHost refuses requests for a host that is not this one. The name of a foreign site can point to the address of this
// server, and its pages then count as pages of this server.
func (s *Server) checkHost(r *http.Request) error {
	if r.TLS == nil && !s.isNamed(name(r.Host)) { // with TLS, the name has to be in the certificate
		return unknownHost(name(r.Host))
	}
	return nil
}

func unknownHost(host string) error {
	return &failure{http.StatusMisdirectedRequest, "UnknownHost", fmt.Sprintf(
		"the request is for the host %q, which this server does not know as its own name; http.hosts lists such names", host)}
}

// consoleHeader marks the requests of the console. A page of another site cannot send it without asking first, and the
// server never allows that.
const consoleHeader = "Grove-Console"

// checkOrigin refuses requests that a browser has sent for a page of another site. Behind a proxy the header Host may differ
// from the address of the page. Then the browser must confirm that the page is of this site, with Sec-Fetch-Site, which it
// sends only to secure addresses, or by sending consoleHeader.
func (s *Server) checkOrigin(r *http.Request) error {
	site, origin := r.Header.Get("Sec-Fetch-Site"), r.Header.Get("Origin")
	if site != "" && site != "same-origin" && site != "none" {
		return errForeign
	}
	page, err := url.Parse(origin)
	switch {
	case origin == "" || err == nil && page.Host == r.Host:
		return nil
	case err != nil || page.Host == "" || site != "same-origin" && r.Header.Get(consoleHeader) == "":
		return errForeign
	case page.Scheme != "https" && !s.isNamed(page.Hostname()): // the proxy has hidden the name from checkHost
		return unknownHost(page.Hostname())
	}
	return nil
}

var errForeign = &failure{http.StatusForbidden, "ForeignOrigin", "a page of another site must not use this server"}

// isNamed reports whether a host in a request means this server: an address, localhost, or one of its names.
func (s *Server) isNamed(host string) bool {
	host = strings.ToLower(strings.TrimSuffix(host, "."))
	if _, err := netip.ParseAddr(strings.Trim(host, "[]")); err == nil {
		return true
	}
	return host == "localhost" || strings.HasSuffix(host, ".localhost") ||
		slices.ContainsFunc(s.cfg.Hosts, func(own string) bool { return strings.EqualFold(own, host) })
}

// login has the address and the credentials of a request. Requests with the same login share a session.
type login struct {
	address        string // without the port
	subject        string // of the client certificate; "" for none
	basic          bool   // with a user and a password
	user, password string
	edition        uint64 // see Config.Edition
}

// loginOf reads who has sent a request.
func (s *Server) loginOf(r *http.Request) (login, error) {
	l := login{address: name(r.RemoteAddr)}
	if s.cfg.Edition != nil {
		l.edition = s.cfg.Edition()
	}
	if r.TLS != nil && len(r.TLS.VerifiedChains) > 0 {
		l.subject = s.cfg.Subject(r.TLS.VerifiedChains[0][0].RawSubject)
	}
	l.user, l.password, l.basic = r.BasicAuth()
	if r.Header.Get("Authorization") != "" && !l.basic {
		return l, &failure{http.StatusUnauthorized, "AuthFailed", "the header Authorization is not one of basic authentication"}
	}
	return l, nil
}

// identities are what a login proves, except that of the scheme digest, whose hash the session computes.
func (s *Server) identities(l *login) []sdk.Identity {
	who := []sdk.Identity{{Scheme: "ip", ID: l.address}}
	if l.subject != "" {
		who = append(who, sdk.Identity{Scheme: "x509", ID: l.subject})
	}
	if l.basic {
		who = append(who, s.cfg.Login(l.user, l.password)...)
	}
	return who
}

// admit refuses a caller that has not proved what Config.Require asks for.
func (s *Server) admit(l *login, who []sdk.Identity) error {
	proved := func(scheme string) bool {
		return scheme == sdk.SchemeDigest && l.basic || slices.ContainsFunc(who, func(id sdk.Identity) bool { return id.Scheme == scheme })
	}
	if len(s.cfg.Require) == 0 || slices.ContainsFunc(s.cfg.Require, proved) {
		return nil
	}
	return &failure{http.StatusUnauthorized, "AuthRequired", "this server serves only callers that prove an identity of the scheme " +
		strings.Join(s.cfg.Require, " or ")}
}
