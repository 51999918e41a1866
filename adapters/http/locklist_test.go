package http_test

import (
	"slices"
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/simtest"
)

func TestLockList(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		host := open(t, core.Config{})
		a := serve(t, host, http.Config{})
		var list struct {
			Complete bool
			Locks    []struct {
				Path             string
				Holding, Waiting int
				Contenders       []struct {
					Holds, Shared  bool
					Session, Lease string
				}
			}
		}
		if a.ask("GET", "/v1/locks", "", &list); !list.Complete || len(list.Locks) != 0 {
			t.Fatalf("%+v", list)
		}
		var granted hold
		ann := a.as("ann", "x")
		ann.ask("POST", "/v1/lease", `{"ttl":3600000}`, &granted)
		ann.take(granted.Lease)
		session, err := host.Open(t.Context(), sdk.Login{Timeout: time.Minute})
		if err != nil {
			t.Fatal(err)
		}
		client := sdk.NewCaller(session)
		defer client.Close(t.Context())
		a.ask("POST", "/v1/node", `{"path":"/rw"}`, nil)
		for _, name := range []string{"a__READ__", "b__READ__", "c__WRIT__", "d__READ__"} {
			if _, err := client.Do(t.Context(), sdk.Op{Kind: sdk.OpCreate, Path: "/rw/" + name, Mode: sdk.ModeEphemeralSequential, ACL: sdk.OpenACL()}); err != nil {
				t.Fatal(err)
			}
		}
		if ann.ask("GET", "/v1/locks?sync=true", "", &list); !list.Complete || len(list.Locks) != 2 {
			t.Fatalf("%+v", list)
		}
		if l := list.Locks[0]; l.Path != "/l" || l.Holding != 1 || l.Waiting != 0 || l.Contenders[0].Lease != granted.Lease {
			t.Errorf("the lock of a lease: %+v", l)
		}
		if l := list.Locks[1]; l.Holding != 2 || l.Waiting != 2 || !l.Contenders[1].Holds || l.Contenders[3].Holds || l.Contenders[0].Session == "" {
			t.Errorf("a read lock: %+v", l)
		}
		for query, want := range map[string]int{"path=/rw": 4, "path=/l": 0, "path=/l&leases=true&name=latch": 1} {
			var page struct{ Matches []struct{ Ephemeral bool } }
			ann.ask("GET", "/v1/search?"+query, "", &page)
			if got := slices.DeleteFunc(page.Matches, func(m struct{ Ephemeral bool }) bool { return !m.Ephemeral }); len(got) != want {
				t.Errorf("a search with %s marks %d nodes as ephemeral", query, len(got))
			}
		}
		if a.ask("GET", "/v1/locks", "", &list); list.Complete || len(list.Locks) != 1 {
			t.Errorf("for a caller that may not use the lease: %+v", list)
		}
	})
}
