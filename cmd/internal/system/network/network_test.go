package network

import (
	"crypto/tls"
	"net/http"
	"net/url"
	"testing"
)

// Go reads the variables once for each process and ignores them for loopback, so the test looks at the transports.
func TestWhichClientsUseAProxy(t *testing.T) {
	usesProxy := func(c *http.Client) bool { return c.Transport == nil || c.Transport.(*http.Transport).Proxy != nil }
	for _, secure := range []*tls.Config{nil, {}} {
		if usesProxy(HTTPClient(t.Context(), secure)) {
			t.Errorf("the client for servers uses the proxy; TLS: %t", secure != nil)
		}
	}
	if !usesProxy(DownloadClient(t.Context())) || !usesProxy(AdminClient(t.Context())) {
		t.Error("the client for downloads or for an admin port ignores the proxy")
	}
}

func TestALoginNeverReachesTheProxy(t *testing.T) {
	proxy := unlessLogin(http.ProxyURL(&url.URL{Scheme: "http", Host: "proxy"}))
	for login, want := range map[string]bool{"": true, "Bearer secret": false} {
		got, err := proxy(&http.Request{Header: http.Header{"Authorization": {login}}})
		if err != nil || (got != nil) != want {
			t.Errorf("with the login %q: proxy %v, error %v", login, got, err)
		}
	}
}
