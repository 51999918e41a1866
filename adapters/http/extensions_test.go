package http_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/simtest"
)

const onlyCreator = `"acl":[{"perms":"cdrwa","scheme":"auth","id":""}]`

// has sends a request that must succeed with an answer that contains all the parts.
func (a *api) has(method, address, body string, parts ...string) {
	a.t.Helper()
	got := a.send(method, address, body)
	if got.status >= 300 || slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(got.text, part) }) {
		a.t.Errorf("%s %s %s: %d %s, want %q", method, address, body, got.status, got.text, parts)
	}
}

// write sends a write, and returns its zxid.
func (a *api) write(method, address, body string) int64 {
	a.t.Helper()
	var done struct{ Zxid int64 }
	a.ask(method, address, body, &done)
	return done.Zxid
}

// lease grants a lease that outlasts the test.
func (a *api) lease() string {
	a.t.Helper()
	var granted struct{ Lease string }
	a.ask("POST", "/v1/lease", `{"ttl":3600000}`, &granted)
	return granted.Lease
}

func TestPutCreatesParentsAndOneDeleteRemovesThem(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{})
		ann := a.as("ann", "secret")
		a.fails("PUT", "/v1/node", `{"path":"/a/b/c","data":"x"}`, 404, "NoNode")
		a.has("PUT", "/v1/node", `{"path":"/a/b/c","data":"x","create":true}`, `"version":0`)
		a.has("PUT", "/v1/data?path=/a/b/c&create=true", "y", `"version":1`)
		a.has("PUT", "/v1/node", `{"path":"/a/q/","create":true,"mode":"sequential"}`, `"/a/q/0000000000"`)
		ann.ask("PUT", "/v1/node", `{"path":"/a/ann","create":true,`+onlyCreator+`}`, nil)
		ann.ask("PUT", "/v1/data?path=/a/ann/secret&create=true", "s", nil)
		a.fails("GET", "/v1/node?path=/a/ann/secret", "", 403, "NoAuth")

		a.fails("DELETE", "/v1/node?path=/a", "", 409, "NotEmpty")
		a.fails("DELETE", "/v1/node?path=/a&recursive=true", "", 403, "NoAuth")
		a.has("GET", "/v1/node?path=/a/b/c", "", `"data":"y"`)
		s := a.watch("pattern=/a/b/**", "")
		s.want("ready", "")
		ann.ask("DELETE", "/v1/node?path=/a&recursive=true", "", nil)
		s.want("change", "deleted /a/b/c, deleted /a/b")
	})
}

func TestExactChecksStopStaleWrites(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{})
		guarded := func(check string, args ...any) string {
			return `{"ops":[{"op":"check",` + fmt.Sprintf(check, args...) + `},{"op":"put","path":"/out/x"}]}`
		}
		first := a.write("PUT", "/v1/data?path=/app/a&create=true", "1")
		a.ask("POST", "/v1/multi", guarded(`"path":"/app/a","mzxid":%d`, first), nil)
		a.ask("POST", "/v1/multi", guarded(`"path":"/app","unchanged_since":%d`, first), nil)
		a.ask("POST", "/v1/multi", guarded(`"path":"/app/b","absent":true`), nil)

		a.ask("POST", "/v1/multi", `{"ops":[{"op":"delete_tree","path":"/out"},{"op":"delete","path":"/app/a"},{"op":"put","path":"/app/a"}]}`, nil)
		a.fails("POST", "/v1/multi", guarded(`"path":"/app/a","mzxid":%d`, first), 412, "BadVersion")
		a.fails("POST", "/v1/multi", guarded(`"path":"/app","unchanged_since":%d`, first), 412, "BadVersion")
		a.fails("POST", "/v1/multi", guarded(`"path":"/app/a","absent":true`), 409, "NodeExists")
		a.fails("GET", "/v1/node?path=/out", "", 404, "NoNode")
	})
}

func TestPagesOfChildrenHaveTheDataThatTheCallerMayRead(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{})
		a.as("ann", "secret").ask("POST", "/v1/multi", `{"ops":[{"op":"put","path":"/p/a","data":"1"},
		{"op":"put","path":"/p/b","data":"2",`+onlyCreator+`},{"op":"put","path":"/p/c","data_base64":"/w=="}]}`, nil)
		a.has("GET", "/v1/children?path=/p&data=true&limit=2", "",
			`"children":["a","b"]`, `"next":"b"`, `{"path":"/p/a","data":"1","stat":{`, `{"path":"/p/b","error":"NoAuth"}`)
		a.has("GET", "/v1/children?path=/p&data=true&after=b", "", `"children":["c"],"zxid"`, `"data_base64":"/w=="`)
	})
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

func TestEventsHaveOnlyDataThatTheCallerMayRead(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{})
		ann := a.as("ann", "secret")
		since := a.write("POST", "/v1/node", `{"path":"/w"}`)
		a.ask("PUT", "/v1/data?path=/w", "public", nil)
		for _, name := range []string{"closed", "opened", "replaced"} {
			ann.ask("POST", "/v1/node", `{"path":"/w/`+name+`","data":"secret `+name+`",`+onlyCreator+`}`, nil)
			ann.ask("PUT", "/v1/data?path=/w/"+name, "harmless", nil)
		}
		ann.ask("PUT", "/v1/acl", `{"path":"/w/opened","acl":[{"perms":"r","scheme":"world","id":"anyone"}]}`, nil)
		ann.ask("DELETE", "/v1/node?path=/w/replaced", "", nil)
		a.ask("POST", "/v1/node", `{"path":"/w/replaced"}`, nil)
		last := a.write("POST", "/v1/node", `{"path":"/w/last"}`)
		all := func(caller *api, query string) (text string) {
			s := caller.watch(fmt.Sprintf("since=%d%s", since, query), "")
			for e := s.next(); e.id != fmt.Sprint(last); e = s.next() {
				text += e.data
			}
			return text
		}
		if got := all(a, "&data=true"); strings.Contains(got, "secret") || !strings.Contains(got, `"data":"public"`) ||
			strings.Contains(got, "/w/closed") || !strings.Contains(got, `"kind":"acl","path":"/w/opened"`) {
			t.Errorf("without a login: %s", got)
		}
		if got := all(ann, "&data=true"); !strings.Contains(got, "secret closed") || !strings.Contains(got, "secret replaced") {
			t.Errorf("the owner: %s", got)
		}
		if got := all(ann, ""); strings.Contains(got, `"data`) {
			t.Errorf("without the parameter: %s", got)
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

// tampering is a host whose sessions pass each operation to a function first, which may change it or wait.
type tampering struct {
	sdk.Host
	before func(op *sdk.Op)
}

type tampered struct {
	sdk.Session
	before func(op *sdk.Op)
}

func (h tampering) Open(ctx context.Context, login sdk.Login) (sdk.Session, error) {
	s, err := h.Host.Open(ctx, login)
	return tampered{s, h.before}, err
}

func (s tampered) Submit(ctx context.Context, cookie uint64, op *sdk.Op) error {
	s.before(op)
	return s.Session.Submit(context.WithoutCancel(ctx), cookie, op)
}

func TestNewRequestsBelowLevel3NameTheUpgrade(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, tampering{open(t, core.Config{}), func(op *sdk.Op) {
			if op.Kind.IsExtension() && op.Kind.Writes() || slices.ContainsFunc(op.Ops, func(part sdk.Op) bool { return part.Kind.IsExtension() }) {
				*op = sdk.Op{Kind: 999} // which gets the same code
			}
		}}, http.Config{})
		a.ask("POST", "/v1/multi", `{"ops":[{"op":"create","path":"/a"},{"op":"check","path":"/a"}]}`, nil)
		a.ask("PUT", "/v1/data?path=/a", "x", nil)
		for _, test := range [][3]string{
			{"POST", "/v1/lease", `{"ttl":1000}`}, {"GET", "/v1/lease?lease=1"}, {"POST", "/v1/lock", `{"path":"/l","lease":"1"}`},
			{"PUT", "/v1/data?path=/a&create=true"}, {"DELETE", "/v1/node?path=/a&recursive=true"},
			{"POST", "/v1/multi", `{"ops":[{"op":"check","path":"/b","absent":true}]}`},
		} {
			if got := a.fails(test[0], test[1], test[2], 501, "Unimplemented"); !strings.HasSuffix(got, "'grove member upgrade' turns on") {
				t.Errorf("%s: %s", test, got)
			}
		}
		a.ask("DELETE", "/v1/node?path=/a", "", nil)
	})
}
