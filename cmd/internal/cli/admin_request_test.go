package cli

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestAnAdminPortBehindARefusingProxy(t *testing.T) {
	for _, status := range []int{http.StatusForbidden, http.StatusOK} { // some proxies explain the refusal in a page
		proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "<p>no", status) }))
		t.Setenv("HTTP_PROXY", proxy.URL)
		t.Setenv("NO_PROXY", "other.invalid")
		err := loadEnv(t).Admin.GetJSON(t.Context(), "n1.invalid:9180", "/status", new(ServerStatus))
		proxy.Close()
		if err = (&noAdminError{"n1.invalid:2181", "n1.invalid:9180", err}); !strings.Contains(err.Error(), "the proxy "+proxy.URL) {
			t.Errorf("status %d: %v", status, err)
		}
	}
}
