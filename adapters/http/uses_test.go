package http_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk/simtest"
	"github.com/grove-coordination/grove/sdk/usage"
)

func (a *api) reports(want usage.Use) {
	a.t.Helper()
	synctest.Wait()
	if uses := usage.FromMetrics(a.server.Metrics()); !slices.Contains(uses, want) {
		a.t.Errorf("the uses are %v, want %v", uses, want)
	}
}

// Two users share an address. More tokens give neither of them more watches, and the refusal comes at once.
func TestWatchesCountAgainstTheirUser(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{})
		ann, bob := a.admin().addUser("ann"), a.admin().addUser("bob")
		first := ann.watch("", "")
		for range 511 {
			ann.watch("", "")
		}
		a.reports(usage.Use{Resource: usage.HTTPWatches, User: "ann", Amount: 512, Limit: 512})
		again := a.bearing(a.admin().makeToken(`{"user":"ann"}`).Secret)
		within(t, time.Second, func() {
			message := again.fails("GET", "/v1/watch", "", 503, "Busy")
			if !strings.Contains(message, "the user ann has 512 watches, and its limit is now 512") {
				t.Error(message)
			}
			first.leave()
			synctest.Wait()
			again.watch("", "").want("ready", "")
			bob.watch("", "").want("ready", "")
		})
	})
}

// The jobs of one user wait for a lock, each with its own token. Another user behind the same proxy still gets a session.
func TestLoginsCountAgainstTheirUser(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{})
		ann, bob := a.admin().addUser("ann"), a.admin().addUser("bob")
		ann.take(ann.lease())
		for range 61 {
			body := fmt.Sprintf(`{"path":"/l","lease":%q,"wait":3600000}`, ann.lease())
			a.begin("POST /v1/lock HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer %s\r\nContent-Type: application/json\r\n"+
				"Content-Length: %d\r\n\r\n%s", a.admin().makeToken(`{"user":"ann"}`).Secret, len(body), body)
		}
		time.Sleep(time.Second)
		bob.ask("GET", "/v1/node?path=/", "", nil)
		a.reports(usage.Use{Resource: usage.HTTPLogins, User: "ann", Amount: 61, Limit: 1024})
		a.reports(usage.Use{Resource: usage.HTTPLockWaits, User: "ann", Amount: 61, Limit: 2048})
	})
}
