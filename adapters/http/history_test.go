package http_test

import (
	"strings"
	"testing"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/digest"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

func TestHistory(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{})
		alice := a.as("alice", "secret")
		a.fails("GET", "/v1/history?path=/h", "", 404, "NoHistory")
		for _, path := range []string{"/grove", "/grove/history", "/grove/history/on"} {
			a.send("POST", "/v1/node", `{"path":"`+path+`"}`)
		}
		a.ask("POST", "/v1/node", `{"path":"/grove/history/on/%2Fh","data":"{\"keep\":5}"}`, nil)
		if got := a.send("GET", "/v1/history?path=/h", ""); !strings.Contains(got.text, `"/h: the history is on, but`) {
			t.Error(got.text)
		}
		a.ask("POST", "/v1/node", `{"path":"/h","data":"one\ntwo\n"}`, nil)
		alice.ask("PUT", "/v1/node", `{"path":"/h","data":"one\nthree\n"}`, nil)
		a.ask("PUT", "/v1/node", `{"path":"/h","data_base64":"/w=="}`, nil)

		var h struct {
			Changes []struct {
				Number, Version, Size int
				Kind, From, Session   string
				Who                   []string
			}
		}
		a.ask("GET", "/v1/history?path=/h", "", &h)
		if len(h.Changes) != 3 || h.Changes[0].Kind != "created" || h.Changes[0].Size != 8 || h.Changes[1].Version != 1 ||
			strings.Join(h.Changes[1].Who, " ") != "digest:alice" || h.Changes[1].From != "127.0.0.1" || !strings.HasPrefix(h.Changes[1].Session, "0x") {
			t.Errorf("%+v", h)
		}

		var n node
		if a.ask("GET", "/v1/version?path=/h&version=0", "", &n); n.Data == nil || *n.Data != "one\ntwo\n" {
			t.Errorf("%+v", n)
		}
		a.fails("GET", "/v1/version?path=/h&version=7", "", 404, "NoVersion")
		if got := a.send("GET", "/v1/diff?path=/h&from=0&to=1", ""); !strings.Contains(got.text, `-two\n+three\n`) {
			t.Error(got.text)
		}
		if got := a.send("GET", "/v1/diff?path=/h&from=1&to=2", ""); !strings.Contains(got.text, `"equal":false}`) {
			t.Error(got.text)
		}

		a.ask("POST", "/v1/rollback", `{"path":"/h","to":1}`, &n)
		if n.Stat.Version != 3 {
			t.Errorf("%+v", n)
		}
		a.ask("DELETE", "/v1/node?path=/h", "", nil)
		a.fails("POST", "/v1/rollback", `{"path":"/h","to":9}`, 404, "NoVersion")
		a.fails("POST", "/v1/rollback", `{"path":"/h"}`, 400, "BadArguments")
		a.ask("POST", "/v1/rollback", `{"path":"/h","to":0}`, nil)
		if a.ask("GET", "/v1/node?path=/h", "", &n); *n.Data != "one\ntwo\n" {
			t.Errorf("%+v", n)
		}
		a.ask("POST", "/v1/node", `{"path":"/h/child"}`, nil)
		if got := a.send("POST", "/v1/rollback", `{"path":"/h","to":0}`); !strings.Contains(got.text, `"note":"the children of /h are left alone`) {
			t.Error(got.text)
		}
	})
}

// TestVersionsOfAnEarlierNode: the number of a change tells equal versions apart.
func TestVersionsOfAnEarlierNode(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{})
		for _, path := range []string{"/grove", "/grove/history", "/grove/history/on"} {
			a.send("POST", "/v1/node", `{"path":"`+path+`"}`)
		}
		a.ask("POST", "/v1/node", `{"path":"/grove/history/on/%2Fh","data":"{\"keep\":9}"}`, nil)
		a.ask("POST", "/v1/node", `{"path":"/h","data":"first"}`, nil)
		a.ask("DELETE", "/v1/node?path=/h", "", nil)
		a.ask("POST", "/v1/node", `{"path":"/h","data":"second"}`, nil)
		var h struct{ Changes []struct{ Number int } }
		a.ask("GET", "/v1/history?path=/h", "", &h)
		first, deleted := jsonNumber(h.Changes[0].Number), jsonNumber(h.Changes[1].Number)

		a.fails("GET", "/v1/version?path=/h&version=0", "", 409, "AmbiguousVersion")
		a.says("GET", "/v1/version?path=/h&number="+first, "", "first")
		a.says("GET", "/v1/diff?path=/h&numbers=true&from="+first+"&to="+jsonNumber(h.Changes[2].Number), "", "-first", "+second")
		a.says("GET", "/v1/version?path=/h&version=0&number="+first, "", "first")
		a.fails("GET", "/v1/version?path=/h&version=1&number="+first, "", 404, "NoVersion")
		a.fails("POST", "/v1/rollback", `{"path":"/h","to":0,"number":`+deleted+`}`, 404, "NoVersion")
		a.fails("POST", "/v1/rollback", `{"path":"/h","to":0,"number":-1}`, 400, "BadArguments")
		a.ask("POST", "/v1/rollback", `{"path":"/h","to":0,"number":`+first+`}`, nil)
		a.says("GET", "/v1/node?path=/h", "", `"first"`, `"version":1`)
	})
}

// TestPrivateHistory: the history is as private as its node, and a node that is created again stays private.
func TestPrivateHistory(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{})
		alice := a.as("alice", "secret")
		for _, path := range []string{"/grove", "/grove/history", "/grove/history/on"} {
			a.send("POST", "/v1/node", `{"path":"`+path+`"}`)
		}
		a.ask("POST", "/v1/node", `{"path":"/grove/history/on/%2Fh","data":"{\"keep\":5}"}`, nil)
		alice.ask("POST", "/v1/node", `{"path":"/h","data":"x","acl":[{"perms":"cdrwa","scheme":"auth","id":""}]}`, nil)
		a.fails("GET", "/v1/history?path=/h", "", 403, "NoAuth")
		a.fails("GET", "/v1/version?path=/h&version=0", "", 403, "NoAuth")
		alice.ask("DELETE", "/v1/node?path=/h", "", nil)
		a.fails("POST", "/v1/rollback", `{"path":"/h","to":0}`, 403, "NoAuth")
		alice.ask("POST", "/v1/rollback", `{"path":"/h","to":0}`, nil)
		a.fails("GET", "/v1/node?path=/h", "", 403, "NoAuth")
		alice.ask("GET", "/v1/node?path=/h", "", nil)
	})
}

// TestRestoringLocksNobodyOut: the server hides bob's password from alice, so only the superuser can restore bob's node.
func TestRestoringLocksNobodyOut(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		identity := func(user string) sdk.Identity { return digest.Algorithm{}.Identity([]byte(user + ":secret")) }
		a := serve(t, open(t, core.Config{}), http.Config{})
		alice, bob, root := a.as("alice", "secret"), a.as("bob", "secret"), a.as("super", "admin")
		for _, path := range []string{"/grove", "/grove/history", "/grove/history/on"} {
			a.send("POST", "/v1/node", `{"path":"`+path+`"}`)
		}
		a.ask("POST", "/v1/node", `{"path":"/grove/history/on/%2Fh","data":"{\"keep\":5}"}`, nil)
		alice.ask("POST", "/v1/node", `{"path":"/h","data":"x","acl":[{"perms":"cdrwa","scheme":"auth","id":""},`+
			`{"perms":"r","scheme":"digest","id":"`+identity("bob").ID+`"}]}`, nil)
		alice.ask("DELETE", "/v1/node?path=/h", "", nil)
		alice.fails("POST", "/v1/rollback", `{"path":"/h","to":0}`, 403, "NoAuth")
		root.ask("POST", "/v1/rollback", `{"path":"/h","to":0}`, nil)
		alice.ask("GET", "/v1/node?path=/h", "", nil)
		bob.ask("GET", "/v1/node?path=/h", "", nil)
		a.fails("GET", "/v1/node?path=/h", "", 403, "NoAuth")
	})
}

// TestGuardedRollback: with an mzxid, a rollback replaces only the data that its sender has seen.
func TestGuardedRollback(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{})
		for _, path := range []string{"/grove", "/grove/history", "/grove/history/on"} {
			a.send("POST", "/v1/node", `{"path":"`+path+`"}`)
		}
		a.ask("POST", "/v1/node", `{"path":"/grove/history/on/%2Fh","data":"{\"keep\":9}"}`, nil)
		var first, second struct{ Zxid int }
		a.ask("POST", "/v1/node", `{"path":"/h","data":"first"}`, &first)
		a.ask("PUT", "/v1/node", `{"path":"/h","data":"second"}`, &second)
		seen := func(mzxid int) string { return `{"path":"/h","to":0,"mzxid":` + jsonNumber(mzxid) + `}` }
		a.fails("POST", "/v1/rollback", seen(first.Zxid), 412, "BadVersion")
		a.fails("POST", "/v1/rollback", seen(0), 412, "BadVersion")
		a.has("POST", "/v1/rollback", seen(second.Zxid), `"version":2`)
		a.ask("DELETE", "/v1/node?path=/h", "", nil)
		a.fails("POST", "/v1/rollback", seen(second.Zxid), 412, "BadVersion")
		a.has("POST", "/v1/rollback", seen(0), `"version":0`)
	})
}

// TestDiffOfTexts: the server compares texts that are not stored, up to a limit.
func TestDiffOfTexts(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{})
		a.has("POST", "/v1/diff", `{"before":"a\nb\n","after":"a\nc\n"}`, ` a\n-b\n+c\n`)
		a.has("POST", "/v1/diff", `{"before":"`+strings.Repeat("x", http.MaxFile)+`","after":""}`, `-xxx`)
		a.fails("POST", "/v1/diff", `{"before":"`+strings.Repeat("x", http.MaxFile)+`","after":"y"}`, 413, "TooLarge")
	})
}
