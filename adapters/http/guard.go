package http

import (
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

// sites are the names of this server. They keep the pages of other sites out.
type sites []string

// checkHost refuses requests for a host that is not this one. The name of a foreign site can point to the address of this
// server, and its pages then count as pages of this server.
func (s sites) checkHost(r *http.Request) error {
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
func (s sites) checkOrigin(r *http.Request) error {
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
func (s sites) isNamed(host string) bool {
	host = strings.ToLower(strings.TrimSuffix(host, "."))
	if _, err := netip.ParseAddr(strings.Trim(host, "[]")); err == nil {
		return true
	}
	return host == "localhost" || strings.HasSuffix(host, ".localhost") ||
		slices.ContainsFunc(s, func(own string) bool { return strings.EqualFold(own, host) })
}
