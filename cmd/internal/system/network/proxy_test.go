package network

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// refusingProxy starts a proxy that refuses every request, and names it in the environment with a password.
func refusingProxy(t *testing.T) *httptest.Server {
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) }))
	t.Cleanup(proxy.Close)
	for _, variable := range []string{"HTTP_PROXY", "HTTPS_PROXY"} {
		t.Setenv(variable, strings.Replace(proxy.URL, "//", "//ann:secret@", 1))
	}
	t.Setenv("NO_PROXY", "direct.invalid")
	return proxy
}

func TestErrorsNameTheProxyWithoutItsLogin(t *testing.T) {
	proxy := refusingProxy(t)
	expect := func(err error, variable string) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), "the proxy "+proxy.URL+" of "+variable) || strings.Contains(err.Error(), "secret") {
			t.Errorf("the error is %v", err)
		}
	}
	response, err := AdminClient(t.Context()).Get("http://member.invalid/status")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	expect(NameAdminProxy(response, errors.New(response.Status)), "HTTP_PROXY")
	_, err = DownloadClient(t.Context()).Get("https://modules.invalid/")
	expect(err, "HTTPS_PROXY")
	proxy.Close()
	_, err = AdminClient(t.Context()).Get("http://member.invalid/status")
	expect(err, "HTTP_PROXY")
}

func TestWhichRequestsAvoidTheProxy(t *testing.T) {
	refusingProxy(t)
	if HTTPClient(t.Context(), nil).Transport.(*http.Transport).Proxy != nil {
		t.Error("the client for servers uses the proxy")
	}
	withLogin := httptest.NewRequest(http.MethodGet, "http://member.invalid/", nil)
	withLogin.Header.Set("Authorization", "Bearer secret")
	for _, r := range []*http.Request{withLogin, httptest.NewRequest(http.MethodGet, "http://direct.invalid/", nil)} {
		if proxy, err := AdminClient(t.Context()).Transport.(namingProxy).Proxy(r); proxy != nil || err != nil {
			t.Errorf("%s: proxy %v, error %v", r.URL, proxy, err)
		}
		if err := NameAdminProxy(&http.Response{Request: r}, errors.New("refused")); err.Error() != "refused" {
			t.Errorf("%s: %v", r.URL, err)
		}
	}
}
