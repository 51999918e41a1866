package cluster

import (
	"net/http"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/system/network/networktest"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// A server without a quorum runs, and does not serve: the health check fails with the server's reason.
func TestReadyTellsWhyAServerDoesNotServe(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		mux := http.NewServeMux()
		mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) {
			http.Error(w, "no leader", http.StatusServiceUnavailable)
		})
		reply, _, err := fetchReadiness(networktest.Context(t), new(cli.AdminClient), networktest.ServeHTTP(t, mux.ServeHTTP))
		if err == nil || err.Error() != "the server does not serve clients: no leader" {
			t.Errorf("got %q, %v", reply, err)
		}
	})
}
