package http_test

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	nethttp "net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/digest"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// event is one server-sent event.
type event struct{ id, name, data string }

// changes are the kinds and paths in an event.
func (e event) changes() string {
	var c struct {
		Changes []struct{ Kind, Path string }
	}
	_ = json.Unmarshal([]byte(e.data), &c) // of another event there are none
	var list []string
	for _, one := range c.Changes {
		list = append(list, one.Kind+" "+one.Path)
	}
	return strings.Join(list, ", ")
}

// stream is an answer with events, which leave ends.
type stream struct {
	t     testing.TB
	lines *bufio.Scanner
	leave func()
}

func (a *api) watch(query string, last string) *stream {
	a.t.Helper()
	return a.events("/v1/watch?"+query, last)
}

func (a *api) events(address string, last string) *stream {
	a.t.Helper()
	ctx, cancel := context.WithCancel(a.t.Context())
	request, err := nethttp.NewRequestWithContext(ctx, "GET", a.url+address, nil)
	if err != nil {
		a.t.Fatal(err)
	}
	if a.user != "" {
		request.SetBasicAuth(a.user, a.password)
	}
	if token := a.header.Get("Authorization"); token != "" {
		request.Header.Set("Authorization", token)
	}
	if last != "" {
		request.Header.Set("Last-Event-ID", last)
	}
	response, err := a.client.Do(request)
	if err != nil || response.StatusCode != 200 {
		a.t.Fatal(response, err)
	}
	leave := func() {
		cancel()
		response.Body.Close()
	}
	a.t.Cleanup(leave)
	lines := bufio.NewScanner(response.Body)
	lines.Buffer(nil, 4<<20)
	return &stream{a.t, lines, leave}
}

// next returns the next event that is more than a place.
func (s *stream) next() (e event) {
	s.t.Helper()
	for s.lines.Scan() {
		key, value, _ := strings.Cut(s.lines.Text(), ": ")
		switch {
		case key == "id":
			e.id = value
		case key == "event":
			e.name = value
		case key == "data":
			e.data = value
		case e.name != "":
			ref := map[string]string{"change": "Change", "leader": "LockState", "unavailable": "Problem"}[e.name]
			if ref == "" {
				ref = "Place"
			}
			schema{"#/components/schemas/" + ref}.check(s.t, e.data)
			return e
		}
	}
	s.t.Fatalf("the events end: %v", s.lines.Err())
	return e
}

func (s *stream) want(name, changes string) event {
	s.t.Helper()
	e := s.next()
	if e.name != name || e.changes() != changes {
		s.t.Errorf("%+v, want %s %s", e, name, changes)
	}
	return e
}

// TestWatch: a client that comes back with the id of its last event misses nothing and sees nothing twice.
func TestWatch(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{})
		s := a.watch("pattern=/w/**&pattern=/v", "")
		s.want("ready", "")
		a.ask("POST", "/v1/node", `{"path":"/other"}`, nil)
		a.ask("POST", "/v1/multi", `{"ops":[{"op":"create","path":"/w"},{"op":"create","path":"/x"},{"op":"create","path":"/w/1"}]}`, nil)
		last := s.want("change", "created /w, created /w/1")
		s.leave()
		a.ask("PUT", "/v1/node", `{"path":"/w/1"}`, nil)
		a.ask("PUT", "/v1/acl", `{"path":"/w","acl":[{"perms":"cdrwa","scheme":"world","id":"anyone"}]}`, nil)
		s = a.watch("pattern=/w/**&pattern=/v&since=0", last.id)
		if ready := s.want("ready", ""); ready.id != last.id {
			t.Errorf("it begins at %s, not %s", ready.id, last.id)
		}
		s.want("change", "changed /w/1")
		s.want("change", "acl /w")
		a.ask("DELETE", "/v1/node?path=/w/1", "", nil)
		s.want("change", "deleted /w/1")
	})
}

// TestGap: a client learns that changes are missing, and then gets those that follow.
func TestGap(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{Feed: feed.Limits{Bytes: 4 << 10, Age: feed.Default().Age}}), http.Config{})
		a.ask("POST", "/v1/node", `{"path":"/g"}`, nil)
		for range 20 {
			a.ask("PUT", "/v1/node", `{"path":"/g","data":"`+strings.Repeat("x", 1000)+`"}`, nil)
		}
		for _, since := range []string{"0", "99999999999999999"} {
			s := a.watch("since="+since, "")
			s.want("gap", "")
			a.ask("PUT", "/v1/node", `{"path":"/g"}`, nil)
			s.want("change", "changed /g")
		}
	})
}

// TestSlowReader: the server holds nothing for a client that does not read, and later tells it that changes are missing.
func TestSlowReader(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{Feed: feed.Limits{Bytes: 2 << 20, Age: feed.Default().Age}}), http.Config{})
		s := a.watch("", "")
		s.want("ready", "")
		var ops []string
		for i := range 100 {
			path := fmt.Sprintf("/%s%d", strings.Repeat("n", 4000), i)
			ops = append(ops, `{"op":"create","path":"`+path+`"},{"op":"delete","path":"`+path+`"}`)
		}
		for range 16 { // more than the connection holds
			a.ask("POST", "/v1/multi", `{"ops":[`+strings.Join(ops, ",")+`]}`, nil)
		}
		for {
			if e := s.next(); e.name == "gap" {
				break
			}
		}
		a.ask("POST", "/v1/node", `{"path":"/after"}`, nil)
		for e := s.next(); e.changes() != "created /after"; e = s.next() {
			if e.name == "ready" {
				t.Fatalf("%+v", e)
			}
		}
	})
}

// TestPrivateChanges: a caller learns of the nodes that it can read, whatever hashes the passwords, and also from a host
// that cannot filter.
func TestPrivateChanges(t *testing.T) {
	sha256, err := digest.ParseAlgorithm("SHA-256")
	if err != nil {
		t.Fatal(err)
	}
	simtest.Run(t, func(t *testing.T) { privateChanges(t, open(t, core.Config{Digest: sha256})) })
}

func privateChanges(t *testing.T, host sdk.Host) {
	a := serve(t, host, http.Config{})
	alice := a.as("alice", "secret")
	mine := `"acl":[{"perms":"cdrwa","scheme":"auth","id":""}]`
	alice.ask("POST", "/v1/node", `{"path":"/mine",`+mine+`}`, nil)
	hers, others := alice.watch("", ""), a.watch("", "")
	hers.want("ready", "")
	others.want("ready", "")
	alice.ask("POST", "/v1/node", `{"path":"/mine/a",`+mine+`}`, nil)
	hers.want("change", "created /mine/a")
	alice.ask("DELETE", "/v1/node?path=/mine/a", "", nil)
	hers.want("change", "deleted /mine/a")
	a.ask("POST", "/v1/node", `{"path":"/open"}`, nil)
	hers.want("change", "created /open")
	others.want("change", "created /open")
}

// An owner that comes back learns of a private subtree that was created and deleted meanwhile.
func TestOwnerResumesOverDeletedPrivateNodes(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{})
		alice := a.as("alice", "secret")
		last := alice.watch("", "").want("ready", "")
		alice.ask("POST", "/v1/node", `{"path":"/mine",`+onlyCreator+`}`, nil)
		alice.ask("POST", "/v1/node", `{"path":"/mine/a",`+onlyCreator+`}`, nil)
		alice.ask("DELETE", "/v1/node?path=/mine&recursive=true", "", nil)
		a.ask("POST", "/v1/node", `{"path":"/open"}`, nil)
		hers, others := alice.watch("", last.id), a.as("alice", "wrong").watch("", last.id)
		hers.want("ready", "")
		for _, changes := range []string{"created /mine", "created /mine/a", "deleted /mine/a, deleted /mine", "created /open"} {
			hers.want("change", changes)
		}
		others.want("ready", "")
		others.want("change", "created /open")
	})
}

func TestWatchRefuses(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{})
		for _, query := range []string{"pattern=app", "pattern=/grove/**", "since=x", "since=-4", "path=/a", "since=1&since=2"} {
			a.fails("GET", "/v1/watch?"+query, "", 400, "BadArguments")
		}
	})
}

// ailing is a host that fails with an error for as long as it has one.
type ailing struct {
	sdk.Host
	err atomic.Pointer[error]
}

func (h *ailing) Status(ctx context.Context) (sdk.Status, error) {
	if err := h.err.Load(); err != nil {
		return sdk.Status{}, *err
	}
	return h.Host.Status(ctx)
}

// An EventSource gives up after any status but 200. It gets that status during every temporary failure, keeps its place, and
// continues there. Other clients get the status of the failure, and so does a request that can never succeed.
func TestEventSourceOutlastsTemporaryFailures(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		host := &ailing{Host: open(t, core.Config{})}
		a := serve(t, host, http.Config{})
		last := a.watch("", "").want("ready", "")
		a.ask("POST", "/v1/node", `{"path":"/meanwhile"}`, nil)
		browser := a.with("Accept", "text/event-stream").with("Last-Event-ID", last.id)
		for err, status := range map[error]int{sdk.ErrNotServing: 503, context.DeadlineExceeded: 504, sdk.CodeSystemError: 500} {
			host.err.Store(&err)
			got := browser.send("GET", "/v1/watch", "")
			if got.status != 200 || got.header.Get("Content-Type") != "text/event-stream" ||
				!strings.HasPrefix(got.text, "retry: 1000\nid: "+last.id+"\nevent: unavailable\ndata: {\"error\":") {
				t.Errorf("%v: an EventSource gets %+v", err, got)
			}
			if got := a.send("GET", "/v1/watch", ""); got.status != status {
				t.Errorf("%v: another client gets %+v", err, got)
			}
		}
		browser.fails("GET", "/v1/watch?pattern=app", "", 400, "BadArguments")
		host.err.Store(nil)
		s := a.watch("", last.id)
		s.want("ready", "")
		s.want("change", "created /meanwhile")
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

func TestAWatchGetsAGapWhenItsNodesAreHiddenOrRevealed(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		admin := serve(t, open(t, core.Config{}), http.Config{}).admin()
		bob := admin.addUser("bob")
		above, beside := bob.watch("pattern=/sh*/**", ""), bob.watch("pattern=/public/**", "")
		above.want("ready", "")
		beside.want("ready", "")

		admin.ask("POST", "/v1/spaces", `{"name":"shop","path":"/shop"}`, nil)
		above.want("gap", "")
		admin.ask("POST", "/v1/node", `{"path":"/shop/hidden"}`, nil)
		admin.ask("POST", "/v1/node", `{"path":"/shelf"}`, nil)
		above.want("change", "created /shelf")
		admin.ask("PATCH", "/v1/users?name=bob", `{"roles":["shop.owner"]}`, nil)
		above.want("gap", "")
		admin.ask("POST", "/v1/node", `{"path":"/shop/seen"}`, nil)
		above.want("change", "created /shop/seen")
		admin.ask("PATCH", "/v1/users?name=bob", `{"remove_roles":["shop.owner"]}`, nil)
		above.want("gap", "")
		admin.ask("PATCH", "/v1/users?name=bob", `{"roles":["shop.owner"]}`, nil)
		above.want("gap", "")
		admin.ask("DELETE", "/v1/spaces?name=shop&force=true", "", nil) // that would close private keys
		above.want("gap", "")

		admin.ask("POST", "/v1/node", `{"path":"/public"}`, nil)
		beside.want("change", "created /public")
	})
}

func TestAWatchResumesFromBeforeAChangeOfRights(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		admin := serve(t, open(t, core.Config{}), http.Config{}).admin()
		bob := admin.addUser("bob")
		admin.ask("POST", "/v1/node", `{"path":"/shelf"}`, nil)
		admin.ask("POST", "/v1/spaces", `{"name":"shop","path":"/shop"}`, nil)
		watch := bob.watch("pattern=/sh*/**&since=0", "")
		watch.want("ready", "")
		watch.want("change", "created /shelf")
	})
}
