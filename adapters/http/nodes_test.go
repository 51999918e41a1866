package http_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// node is a node as the API shows it.
type node struct {
	Path   string
	Zxid   int64
	Data   *string
	Base64 []byte `json:"data_base64"`
	Stat   struct {
		Version, Aversion, NumChildren int32
		Mzxid                          int64
	}
	ACL []struct{ Perms, Scheme, ID string }
}

func TestNodes(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{})
		var n node
		a.ask("POST", "/v1/node", `{"path":"/a","data":"é\n"}`, &n)
		made := n.Zxid
		a.ask("GET", "/v1/node?path=/a", "", &n)
		if n.Path != "/a" || n.Data == nil || *n.Data != "é\n" || n.Stat.Version != 0 || n.Stat.Mzxid != made {
			t.Errorf("%+v", n)
		}
		a.fails("POST", "/v1/node", `{"path":"/a"}`, 409, "NodeExists")
		a.fails("POST", "/v1/node", `{"path":"/x/y"}`, 404, "NoNode")
		a.fails("GET", "/v1/node?path=/x", "", 404, "NoNode")
		a.ask("PUT", "/v1/node", `{"path":"/a","data_base64":"/wA=","version":0}`, nil)
		a.fails("PUT", "/v1/node", `{"path":"/a","version":0}`, 412, "BadVersion")
		n = node{}
		a.ask("GET", "/v1/node?path=/a&sync=true", "", &n)
		if n.Data != nil || string(n.Base64) != "\xff\x00" || n.Stat.Version != 1 {
			t.Errorf("%+v", n)
		}
		a.ask("PUT", "/v1/node", `{"path":"/a"}`, nil)
		if got := a.send("GET", "/v1/node?path=/a", ""); !strings.Contains(got.text, `"data":null`) {
			t.Errorf("without data: %s", got.text)
		}
		a.ask("PUT", "/v1/node", `{"path":"/a","data":""}`, nil)
		if got := a.send("GET", "/v1/node?path=/a&encoding=base64", ""); !strings.Contains(got.text, `"data_base64":""`) {
			t.Errorf("empty data: %s", got.text)
		}
		a.ask("POST", "/v1/node", `{"path":"/a/b"}`, nil)
		a.fails("DELETE", "/v1/node?path=/a", "", 409, "NotEmpty")
		a.fails("DELETE", "/v1/node?path=/a/b&version=7", "", 412, "BadVersion")
		a.ask("DELETE", "/v1/node?path=/a/b&version=0", "", nil)
		a.ask("DELETE", "/v1/node?path=/a", "", nil)
	})
}

func TestModes(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{})
		for _, test := range []struct{ body, want string }{
			{`{"path":"/s-","mode":"sequential"}`, "/s-0000000000"},
			{`{"path":"/c","mode":"container"}`, "/c"},
			{`{"path":"/t","mode":"ttl","ttl":60000}`, "/t"},
			{`{"path":"/t/","mode":"ttl_sequential","ttl":600000}`, "/t/0000000000"},
		} {
			var n node
			if a.ask("POST", "/v1/node", test.body, &n); n.Path != test.want {
				t.Errorf("%s: %s, want %s", test.body, n.Path, test.want)
			}
		}
		for _, body := range []string{
			`{"path":"/e","mode":"ephemeral"}`, `{"path":"/e","mode":"ttl"}`, `{"path":"/e","ttl":5}`, `{"path":"/e","version":5}`,
			`{"path":"/e/"}`, `{"path":"/e","op":"create"}`, `{"path":"/e","mode":"ttl","ttl":-1}`,
		} {
			a.fails("POST", "/v1/node", body, 400, "BadArguments")
		}
		a.fails("PUT", "/v1/node", `{"path":"/c","mode":"container"}`, 400, "BadArguments")
	})
}

func TestRawData(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{MaxData: 1000})
		a.ask("POST", "/v1/node", `{"path":"/a"}`, nil)
		data := strings.Repeat("\x00\xff<b>", 100)
		a.with("Content-Type", "application/x-www-form-urlencoded").ask("PUT", "/v1/data?path=/a&version=0", data, nil)
		got := a.send("GET", "/v1/data?path=/a", "")
		if got.text != data || got.header.Get("Grove-Version") != "1" || got.header.Get("Content-Type") != "application/octet-stream" {
			t.Errorf("%d %q", got.status, got.header)
		}
		a.fails("PUT", "/v1/data?path=/a&version=0", data, 412, "BadVersion")
		a.fails("PUT", "/v1/data?path=/a", strings.Repeat("x", 1001), 413, "TooLarge")
		a.fails("PUT", "/v1/data?path=/a", strings.Repeat("x", 999), 413, "TooLarge")
		a.fails("PUT", "/v1/node", `{"path":"/a","data":"`+strings.Repeat("x", 999)+`"}`, 413, "TooLarge")
		a.ask("PUT", "/v1/data?path=/a", strings.Repeat("x", 998), nil)
	})
}

// TestPages: names that are there all the time come once, whatever is created and deleted between the pages.
func TestPages(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{})
		a.ask("POST", "/v1/node", `{"path":"/p"}`, nil)
		var ops, want []string
		for i := range 50 {
			name := fmt.Sprintf("n%02d", i)
			ops, want = append(ops, `{"op":"create","path":"/p/`+name+`"}`), append(want, name)
		}
		a.ask("POST", "/v1/multi", `{"ops":[`+strings.Join(ops, ",")+`]}`, nil)
		var got []string
		after := ""
		for number := 0; ; number++ {
			var page struct {
				Children []string
				Stats    []*struct{ Version int32 }
				Next     string
			}
			a.ask("GET", "/v1/children?stat=true&limit=7&path=/p&after="+after, "", &page)
			if got = append(got, page.Children...); len(page.Stats) != len(page.Children) {
				t.Errorf("%d names and %d stats", len(page.Children), len(page.Stats))
			}
			if page.Next == "" {
				break
			}
			after = page.Next
			a.ask("POST", "/v1/node", fmt.Sprintf(`{"path":"/p/a%d"}`, number), nil) // before all pages that follow
			a.ask("DELETE", "/v1/node?path=/p/"+after, "", nil)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%q", got)
		}
		a.fails("GET", "/v1/children?path=/none", "", 404, "NoNode")
	})
}

func TestMulti(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{})
		var done struct{ Results []node }
		a.ask("POST", "/v1/multi", `{"ops":[{"op":"create","path":"/m","data":"1"},{"op":"create","path":"/m/s","mode":"sequential"},
		{"op":"set","path":"/m","data":"2","version":0},{"op":"check","path":"/m","version":1},{"op":"delete","path":"/m/s0000000000"}]}`, &done)
		if len(done.Results) != 5 || done.Results[1].Path != "/m/s0000000000" || done.Results[2].Stat.Version != 1 {
			t.Errorf("%+v", done)
		}
		message := a.fails("POST", "/v1/multi", `{"ops":[{"op":"delete","path":"/m"},{"op":"check","path":"/m","version":9}]}`, 404, "NoNode")
		if !strings.Contains(message, "ops[1]") || !strings.Contains(message, "nothing was changed") {
			t.Error(message)
		}
		a.ask("GET", "/v1/node?path=/m", "", nil)
		a.fails("POST", "/v1/multi", `{"ops":[{"op":"read","path":"/m"}]}`, 400, "BadArguments")
		a.ask("POST", "/v1/multi", `{"ops":[]}`, nil)
	})
}

// TestPermissions: a login proves an identity of the scheme digest, and without one a caller is world:anyone.
func TestPermissions(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{})
		alice, bob := a.as("alice", "secret"), a.as("bob", "secret")
		alice.ask("POST", "/v1/node", `{"path":"/mine","data":"x","acl":[{"perms":"cdrwa","scheme":"auth","id":""}]}`, nil)
		alice.ask("GET", "/v1/node?path=/mine", "", nil)
		for _, other := range []*api{a, bob, a.as("alice", "wrong")} {
			other.fails("GET", "/v1/node?path=/mine", "", 403, "NoAuth")
			other.fails("PUT", "/v1/node", `{"path":"/mine"}`, 403, "NoAuth")
			other.fails("PUT", "/v1/acl", `{"path":"/mine","acl":[{"perms":"cdrwa","scheme":"world","id":"anyone"}]}`, 403, "NoAuth")
		}
		var n node
		if alice.ask("GET", "/v1/acl?path=/mine", "", &n); len(n.ACL) != 1 || n.ACL[0].Scheme != "digest" || n.ACL[0].Perms != "cdrwa" {
			t.Errorf("%+v", n)
		}
		alice.fails("PUT", "/v1/acl", `{"path":"/mine","acl":[{"perms":"r","scheme":"world","id":"anyone"}],"version":4}`, 412, "BadVersion")
		alice.fails("PUT", "/v1/acl", `{"path":"/mine","acl":[{"perms":"rx","scheme":"world","id":"anyone"}]}`, 400, "BadArguments")
		alice.fails("PUT", "/v1/acl", `{"path":"/mine","acl":[]}`, 400, "InvalidACL")
		alice.ask("PUT", "/v1/acl", `{"path":"/mine","acl":[{"perms":"r","scheme":"world","id":"anyone"}],"version":0}`, nil)
		bob.ask("GET", "/v1/node?path=/mine", "", nil)
		a.as("super", "admin").ask("PUT", "/v1/node", `{"path":"/mine","data":"y"}`, nil)
	})
}

// TestNewNodesStayPrivate: no request without an ACL makes an open node below a private parent, whether or not the caller
// sees all of the parent's ACL.
func TestNewNodesStayPrivate(t *testing.T) {
	for _, perms := range []string{"cdrwa", "cdrw"} { // only an administrator sees the hash
		t.Run(perms, func(t *testing.T) {
			simtest.Run(t, func(t *testing.T) {
				anyone := serve(t, open(t, core.Config{}), http.Config{})
				ann := anyone.as("ann", "secret")
				ann.ask("POST", "/v1/node", `{"path":"/p","acl":[{"perms":"`+perms+`","scheme":"auth","id":""}]}`, nil)
				var sequential struct{ Path string }
				var lock, leader hold
				zxid := ann.write("POST", "/v1/node", `{"path":"/p/node"}`)
				ann.ask("POST", "/v1/node", `{"path":"/p/n-","mode":"sequential"}`, &sequential)
				ann.ask("POST", "/v1/node", `{"path":"/p/ttl","mode":"ttl","ttl":60000}`, nil)
				ann.ask("POST", "/v1/node", `{"path":"/p/container","mode":"container"}`, nil)
				ann.ask("PUT", "/v1/data?path=/p/put/child&create=true", "x", nil)
				if later := ann.write("POST", "/v1/multi", `{"ops":[{"op":"create","path":"/p/m"},{"op":"create","path":"/p/m/child"}]}`); zxid <= 0 || later <= zxid {
					t.Errorf("the writes have the zxids %d and %d", zxid, later)
				}
				ann.ask("POST", "/v1/lock", `{"path":"/p/locks/a","lease":"`+ann.lease()+`"}`, &lock)
				ann.ask("POST", "/v1/election", `{"path":"/p/leader","lease":"`+ann.lease()+`"}`, &leader)
				for _, path := range []string{
					"/p/node", sequential.Path, "/p/ttl", "/p/container", "/p/put", "/p/put/child", "/p/m", "/p/m/child",
					"/p/locks", "/p/locks/a", lock.Node, "/p/leader", leader.Node,
				} {
					ann.ask("GET", "/v1/node?path="+path, "", nil)
					anyone.fails("GET", "/v1/node?path="+path, "", 403, "NoAuth")
				}
				ann.fails("POST", "/v1/node", `{"path":"/p/node"}`, 409, "NodeExists")
				ann.fails("POST", "/v1/node", `{"path":"/p/none/a"}`, 404, "NoNode")
				ann.fails("POST", "/v1/node", `{"path":"/p/a","acl":[]}`, 400, "InvalidACL")
				anyone.fails("POST", "/v1/node", `{"path":"/p/a"}`, 403, "NoAuth")
				if message := anyone.fails("POST", "/v1/node", `{"path":"/p/a","mode":"container"}`, 403, "NoAuth"); !strings.Contains(message, "ACL of /p") {
					t.Error(message)
				}
				ann.ask("POST", "/v1/node", `{"path":"/p/open","acl":[{"perms":"r","scheme":"world","id":"anyone"}]}`, nil)
				anyone.ask("GET", "/v1/node?path=/p/open", "", nil)
			})
		})
	}
}

func TestTheAnswerToAWriteHasItsWarnings(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{}).as("ann", "secret")
		a.ask("POST", "/v1/multi", `{"ops":[{"op":"create","path":"/grove"},{"op":"create","path":"/grove/validators"}]}`, nil)
		await(t, func() bool { // until the cluster has its feature level
			const rule = `{"paths":["/p/*"],"mode":"warn","cel":"path != '/p/old'","message":"outdated"}`
			return a.send("POST", "/v1/node", `{"path":"/grove/validators/r","data":`+strconv.Quote(rule)+`}`).status < 300
		})
		a.ask("POST", "/v1/node", `{"path":"/p","acl":[{"perms":"cdrw","scheme":"auth","id":""}]}`, nil)
		for _, c := range []struct {
			method, address, body string
			op                    int
		}{
			{"POST", "/v1/node", `{"path":"/p/old"}`, 0},
			{"PUT", "/v1/data?path=/p/old", "x", 0},
			{"DELETE", "/v1/node?path=/p/old", "", 0},
			{"POST", "/v1/multi", `{"ops":[{"op":"create","path":"/p/new"},{"op":"create","path":"/p/old"}]}`, 1},
		} {
			var got struct{ Warnings []sdk.Warning }
			a.ask(c.method, c.address, c.body, &got)
			if want := (sdk.Warning{Validator: "r", Reason: "/p/old: outdated", Op: c.op, Path: "/p/old"}); len(got.Warnings) != 1 || got.Warnings[0] != want {
				t.Errorf("%s %s: %+v", c.method, c.address, got)
			}
		}
	})
}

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
