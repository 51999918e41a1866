package http_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// lease grants a lease that outlasts the test.
func (a *api) lease() string {
	a.t.Helper()
	var granted struct{ Lease string }
	a.ask("POST", "/v1/lease", `{"ttl":3600000}`, &granted)
	return granted.Lease
}

func TestLeaseTakesItsNodesWithIt(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		node := open(t, core.Config{})
		a, other := serve(t, node, http.Config{}).as("ann", "secret"), serve(t, node, http.Config{})
		id := a.lease()
		for _, name := range []string{"a", "b", "stays"} {
			a.ask("PUT", "/v1/data?create=true&path=/s/"+name+"&lease="+id, "", nil)
		}
		a.ask("PUT", "/v1/node", `{"path":"/s/a","create":true,"data":"still attached"}`, nil)
		a.ask("PUT", "/v1/node", `{"path":"/s/stays","create":true,"lease":"none"}`, nil)
		a.has("GET", "/v1/lease?lease="+id, "", `"nodes":["/s/a","/s/b"]`)
		other.fails("DELETE", "/v1/lease?lease="+id, "", 403, "NoAuth")
		other.as("ann", "secret").has("PUT", "/v1/lease?lease="+id, "", `"ttl":3600000`)

		s := a.watch("pattern=/s/*", "")
		s.want("ready", "")
		a.ask("DELETE", "/v1/lease?lease="+id, "", nil)
		s.want("change", "deleted /s/b, deleted /s/a")
		for _, method := range []string{"GET", "PUT", "DELETE"} {
			a.fails(method, "/v1/lease?lease="+id, "", 404, "NoLease")
		}
		if got := a.fails("PUT", "/v1/data?create=true&path=/s/a&lease="+id, "", 404, "NoLease"); got != "lease "+id+": lease does not exist" {
			t.Error(got)
		}
	})
}

func TestBadRequestsForLeasesAndLocksNameTheCause(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{})
		for _, test := range []struct{ method, address, body, want string }{
			{"POST", "/v1/lease", `{"ttl":10}`, "milliseconds from 1000"},
			{"PUT", "/v1/lease?lease=", "", "not the id of a lease"},
			{"PUT", "/v1/data?path=/a&create=true&lease=", "", "not the id of a lease"},
			{"PUT", "/v1/node", `{"path":"/a","lease":"1"}`, "set with create"},
			{"PUT", "/v1/node", `{"path":"/a","create":true,"version":1}`, "a version cannot be used"},
			{"PUT", "/v1/node", `{"path":"/a","create":true,"mode":"ttl"}`, "persistent or sequential"},
			{"PUT", "/v1/node", `{"path":"/a","mzxid":1}`, "for a check"},
			{"POST", "/v1/multi", `{"ops":[{"op":"set","path":"/a","recursive":true}]}`, "recursive is for delete"},
			{"DELETE", "/v1/node?path=/a&recursive=true&version=1", "", "a version cannot be used"},
			{"POST", "/v1/multi", `{"ops":[{"op":"check","path":"/","mzxid":1,"absent":true}]}`, "only one of"},
			{"POST", "/v1/multi", `{"ops":[{"op":"check","path":"/","token":null}]}`, "token must be a number"},
			{"GET", "/v1/children?path=/&data=true&limit=1001", "", "from 1 to 1000"},
			{"POST", "/v1/lock", `{"path":"/l"}`, "not the id of a lease"},
			{"POST", "/v1/lock", `{"path":"/l","lease":"1","wait":3600001}`, "from 0 to 3600000"},
			{"POST", "/v1/lock", `{"path":"/zookeeper/l","lease":"1"}`, "nodes of the server itself"},
			{"PUT", "/v1/election", `{"path":"/l","lease":"1"}`, "token is missing"},
		} {
			if got := a.fails(test.method, test.address, test.body, 400, "BadArguments"); !strings.Contains(got, test.want) {
				t.Errorf("%s %s %s: %s", test.method, test.address, test.body, got)
			}
		}
		a.fails("POST", "/v1/lock", `{"path":"/l","lease":"1","data":"`+strings.Repeat("x", 1<<18)+`"}`, 413, "TooLarge")
	})
}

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
