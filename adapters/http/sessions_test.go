package http_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

type sessions struct {
	Sessions []struct {
		ID, Address       string
		Who, Ephemerals   []string
		Opened, Connected int64
		Member            string
		EphemeralCount    int `json:"ephemeral_count"`
	}
	Next string
}

// locker is a client of the host that holds an ephemeral node.
func locker(t *testing.T, host sdk.Host, path string) sdk.Session {
	t.Helper()
	s, err := host.Open(t.Context(), sdk.Login{Timeout: 30 * time.Second, Identities: []sdk.Identity{{Scheme: "ip", ID: "10.0.0.7"}, {Scheme: "sasl", ID: "bob"}}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	if err := s.Submit(t.Context(), 1, &sdk.Op{Kind: sdk.OpCreate, Path: path, Mode: sdk.ModeEphemeral, ACL: sdk.OpenACL()}); err != nil {
		t.Fatal(err)
	}
	reply := make([]sdk.Message, 1)
	if _, err := s.Next(t.Context(), reply); err != nil || reply[0].Code != sdk.OK {
		t.Fatal(reply[0].Code, err)
	}
	return s
}

func TestSessions(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		ended := make(chan *core.Audited, 3)
		host := open(t, core.Config{Audit: func(a *core.Audited) {
			if a.Operation == "endSession" {
				ended <- a
			}
		}})
		a := serve(t, host, http.Config{})
		super := a.as("super", "admin")
		s := locker(t, host, "/lock")
		var all sessions
		super.ask("GET", "/v1/sessions", "", &all)
		i := slices.IndexFunc(all.Sessions, func(s struct {
			ID, Address       string
			Who, Ephemerals   []string
			Opened, Connected int64
			Member            string
			EphemeralCount    int `json:"ephemeral_count"`
		}) bool {
			return s.EphemeralCount == 1
		})
		if i < 0 {
			t.Fatalf("%+v", all)
		}
		held := all.Sessions[i]
		if held.Address != "10.0.0.7" || strings.Join(held.Who, " ") != "sasl:bob" || held.Ephemerals[0] != "/lock" || held.Member != "n1" || held.Connected == 0 {
			t.Errorf("%+v", held)
		}
		if got := a.send("GET", "/v1/sessions", ""); strings.Contains(got.text, "10.0.0.7") || !strings.Contains(got.text, "/lock") {
			t.Errorf("without a login: %s", got.text)
		}

		a.fails("DELETE", "/v1/sessions?id="+held.ID, "", 403, "NoAuth")
		a.ask("GET", "/v1/node?path=/lock", "", nil)
		super.ask("DELETE", "/v1/sessions?id="+held.ID, "", nil)
		a.fails("GET", "/v1/node?path=/lock", "", 404, "NoNode")
		if _, err := s.Next(t.Context(), make([]sdk.Message, 1)); !errors.Is(err, sdk.ErrSessionClosed) {
			t.Errorf("the client gets %v", err)
		}
		super.fails("DELETE", "/v1/sessions?id="+held.ID, "", 404, "NoSession")
		for _, want := range []sdk.Code{sdk.CodeNoAuth, sdk.OK, sdk.CodeSessionExpired} {
			if len(ended) == 0 {
				t.Fatalf("no audit line with the code %v", want)
			}
			line := <-ended
			named := slices.Contains(line.Who, superuser[0])
			if line.Reply.Code != want || line.Request != held.ID || named == (want == sdk.CodeNoAuth) || line.Who[0].Scheme != "ip" {
				t.Errorf("audited %+v, want the code %v", line, want)
			}
		}
	})
}

func TestSessionPages(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		host := open(t, core.Config{})
		a := serve(t, host, http.Config{})
		for _, path := range []string{"/a", "/b", "/c", "/d"} {
			locker(t, host, path)
		}
		var got []string
		for after := ""; ; {
			var page sessions
			a.ask("GET", "/v1/sessions?limit=2"+after, "", &page)
			for _, s := range page.Sessions {
				got = append(got, s.Ephemerals...)
			}
			if page.Next == "" {
				break
			}
			after = "&after=" + page.Next
		}
		if strings.Join(got, "") != "/a/b/c/d" {
			t.Errorf("%q", got)
		}
	})
}

// TestPrivateLocks: who cannot list a node's children does not learn their names from the sessions that hold them.
func TestPrivateLocks(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		host := open(t, core.Config{})
		a := serve(t, host, http.Config{})
		a.as("alice", "secret").ask("POST", "/v1/node", `{"path":"/p","acl":[{"perms":"cdrwa","scheme":"auth","id":""},{"perms":"c","scheme":"world","id":"anyone"}]}`, nil)
		locker(t, host, "/p/secret-name")
		if got := a.send("GET", "/v1/sessions", ""); strings.Contains(got.text, "secret-name") || !strings.Contains(got.text, `"ephemeral_count":1`) {
			t.Error(got.text)
		}
		if got := a.as("alice", "secret").send("GET", "/v1/sessions", ""); !strings.Contains(got.text, "/p/secret-name") {
			t.Error(got.text)
		}
	})
}

// TestDenials: the reason of a refused write can quote data, so only those learn of it who can read the node.
func TestDenials(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		denied := []sdk.Denial{
			{Time: 1, Validator: "v", Path: "/open", Op: "setData", Session: 7, Who: []sdk.Identity{{Scheme: "ip", ID: "10.0.0.7"}}, Reason: "port 99999"},
			{Time: 2, Validator: "v", Path: "/private", Op: "setData", Session: 7, Reason: "password too short: x"},
		}
		list := func(context.Context, []sdk.Identity, string, string) sdk.ClusterDenials {
			return sdk.ClusterDenials{Denials: denied}
		}
		a := serve(t, open(t, core.Config{}), http.Config{ClusterDenials: list})
		a.ask("POST", "/v1/node", `{"path":"/open"}`, nil)
		a.as("alice", "secret").ask("POST", "/v1/node", `{"path":"/private","acl":[{"perms":"cdrwa","scheme":"auth","id":""}]}`, nil)
		if got := a.send("GET", "/v1/denials", "").text; !strings.Contains(got, "99999") || strings.Contains(got, "password") || strings.Contains(got, "10.0.0.7") {
			t.Errorf("without a login: %s", got)
		}
		if got := a.as("super", "admin").send("GET", "/v1/denials", "").text; !strings.Contains(got, "password") || !strings.Contains(got, "10.0.0.7") {
			t.Errorf("super: %s", got)
		}
	})
}

// TestEndedCaller: when the session of a caller has ended, as after a change of the leader, its next request gets another.
func TestEndedCaller(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		host := open(t, core.Config{})
		a := serve(t, host, http.Config{})
		for range 5 {
			a.ask("GET", "/v1/node?path=/", "", nil)
			list, err := host.Sessions(t.Context())
			if err != nil || len(list) != 1 {
				t.Fatal(list, err)
			}
			if err := host.EndSession(t.Context(), list[0].ID); err != nil {
				t.Fatal(err)
			}
			a.ask("PUT", "/v1/node", `{"path":"/"}`, nil)
		}
	})
}

// TestWatches: the watches of clients are listed by path, as far as the caller may know of the nodes.
func TestWatches(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		node := open(t, core.Config{})
		a := serve(t, node, http.Config{})
		a.ask("POST", "/v1/node", `{"path":"/open"}`, nil)
		a.as("ann", "secret").ask("POST", "/v1/node", `{"path":"/closed","acl":[{"perms":"cdrwa","scheme":"auth","id":""}]}`, nil)
		s, err := node.Open(t.Context(), sdk.Login{Timeout: 30 * time.Second})
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		for _, path := range []string{"/open/b", "/open/a", "/closed/c"} {
			if err := s.Submit(t.Context(), 1, &sdk.Op{Kind: sdk.OpExists, Path: path, Watch: true}); err != nil {
				t.Fatal(err)
			}
		}
		var list struct {
			Total   int
			Watches []struct{ Path, Type, Session string }
		}
		a.ask("GET", "/v1/watches", "", &list)
		if list.Total != 3 || len(list.Watches) != 2 || list.Watches[0].Path != "/open/a" || list.Watches[0].Type != "data" || !strings.HasPrefix(list.Watches[0].Session, "0x") {
			t.Errorf("%+v", list)
		}
		a.as("super", "admin").ask("GET", "/v1/watches", "", &list)
		if len(list.Watches) != 3 {
			t.Errorf("super sees %+v", list)
		}
	})
}
