package cluster

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/cli"
)

// A server without a quorum runs, and does not serve: the health check fails with the server's reason.
func TestReadyTellsWhyAServerDoesNotServe(t *testing.T) {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "no leader", http.StatusServiceUnavailable)
	})
	server := httptest.NewServer(mux)
	defer server.Close()
	reply, err := fetchReadiness(t.Context(), new(cli.AdminClient), strings.TrimPrefix(server.URL, "http://"))
	if err == nil || err.Error() != "the server does not serve clients: no leader" {
		t.Errorf("got %q, %v", reply, err)
	}
}
