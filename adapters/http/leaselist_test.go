package http_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk/simtest"
)

type leasePage struct {
	Leases []struct {
		Lease     string
		TTL, Left int64
		NodeCount int `json:"node_count"`
		Nodes     []string
	}
	Hidden int
	Next   string
}

func (a *api) leases(query string) (page leasePage) {
	a.t.Helper()
	a.ask("GET", "/v1/leases?"+query, "", &page)
	return page
}

// TestLeaseList: a caller sees the leases that it may use, with the time since their renewal, and no path of another space.
func TestLeaseList(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{})
		a.says("GET", "/v1/leases", "", `{"leases":[],"hidden":0}`)
		ann := a.admin().addUser("ann")
		var own, shared hold
		ann.ask("POST", "/v1/lease", `{"ttl":60000}`, &own)
		a.ask("POST", "/v1/lease", `{"ttl":60000}`, &shared) // is older than the space, so its nodes can join
		a.admin().ask("POST", "/v1/spaces", `{"name":"shop","path":"/shop"}`, nil)
		a.admin().ask("PATCH", "/v1/users?name=ann", `{"roles":["shop.owner"]}`, nil)
		for i := range 25 {
			ann.ask("PUT", fmt.Sprintf("/v1/data?create=true&path=/shop/%02d&lease=%s", i, own.Lease), "", nil)
		}
		ann.ask("PUT", "/v1/data?create=true&path=/shop/secret&lease="+shared.Lease, "", nil)
		a.ask("PUT", "/v1/data?create=true&path=/open&lease="+shared.Lease, "", nil)
		time.Sleep(20 * time.Second)
		ann.ask("PUT", "/v1/lease?lease="+own.Lease, "", nil)

		first := ann.leases("limit=1")
		if l := first.Leases[0]; first.Next != own.Lease || l.Lease != own.Lease || l.Left < 59000 || l.NodeCount != 25 || len(l.Nodes) != 20 {
			t.Errorf("%+v", first)
		}
		last := ann.leases("limit=1&after=" + first.Next)
		if l := last.Leases[0]; last.Next != "" || l.Lease != shared.Lease || l.Left < 38000 || l.Left > 42000 || l.NodeCount != 2 {
			t.Errorf("%+v", last)
		}
		if got := a.leases(""); got.Hidden != 1 || len(got.Leases) != 1 || !slices.Equal(got.Leases[0].Nodes, []string{"/open"}) {
			t.Errorf("a stranger sees %+v", got)
		}
		a.fails("GET", "/v1/leases?after=x", "", 400, "BadArguments")
		time.Sleep(45 * time.Second)
		if got := a.admin().leases(""); len(got.Leases) != 1 || got.Leases[0].Lease != own.Lease {
			t.Errorf("after the end of a lease the list is %+v", got)
		}
	})
}
