package network

import (
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
)

// DownloadClient uses a proxy for the internet, and HTTPClient does not. Go reads the variables once for each process and
// ignores them for loopback, so the test looks at the transports.
func TestOnlyDownloadsUseAProxy(t *testing.T) {
	usesProxy := func(c *http.Client) bool { return c.Transport == nil || c.Transport.(*http.Transport).Proxy != nil }
	for _, secure := range []*tls.Config{nil, {}} {
		if usesProxy(HTTPClient(t.Context(), secure)) {
			t.Errorf("the client for servers uses the proxy; TLS: %t", secure != nil)
		}
	}
	if !usesProxy(DownloadClient(t.Context())) {
		t.Error("the client for downloads ignores the proxy")
	}
}

// Only an admin port that cannot be reached is asked through the proxy, and a failure names both ways.
func TestTheProxyIsTheSecondWayToAnAdminPort(t *testing.T) {
	port := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer port.Close()
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/readyz" {
			http.Error(w, "no leader", http.StatusServiceUnavailable)
		} else {
			w.WriteHeader(http.StatusForbidden)
		}
	}))
	defer proxy.Close()
	client := http.Client{Transport: proxyFallback(func(*http.Request) (*url.URL, error) { return url.Parse(proxy.URL) })}
	get := func(address string) string {
		response, err := client.Get(address)
		if err != nil {
			return err.Error()
		}
		defer response.Body.Close()
		return response.Status
	}
	const unreachable = "http://127.0.0.1:0" // nothing can listen there
	if got := get(port.URL + "/readyz"); got != "200 OK" {
		t.Errorf("a port that answers: %s", got)
	}
	if got := get(unreachable + "/readyz"); got != "503 Service Unavailable" {
		t.Errorf("a port behind the proxy: %s", got)
	}
	if got := get(unreachable + "/status"); !strings.Contains(got, "dial tcp") || !strings.HasSuffix(got, "HTTP_PROXY: 403 Forbidden") {
		t.Errorf("a port that the proxy refuses: %s", got)
	}
}
