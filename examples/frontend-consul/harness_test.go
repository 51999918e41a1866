package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/clienttest"
)

// site is a member on virtual time, with the frontend and the owners of two spaces.
type site struct {
	t          *testing.T
	server     *clienttest.Server
	front      *frontend
	cancel     func() // asks the frontend to stop
	admin      sdk.Nodes
	shop, bank client
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func simulate(t *testing.T, story func(s *site)) {
	synctest.Test(t, func(t *testing.T) {
		s := &site{t: t, server: clienttest.StartSecured(t)}
		admin := sdk.NewReopeningCaller(s.server.Host(), sdk.Login{Identities: []sdk.Identity{sdk.Super}})
		t.Cleanup(admin.Close)
		s.start()
		s.admin, s.shop, s.bank = sdk.NewNodes(admin), s.addTeam("shop"), s.addTeam("bank")
		story(s)
	})
}

func (s *site) start() {
	host := s.server.FrontendHost(s.t, "kv", "keys:/consul", "leases", "as:frontend:kv")
	ctx, cancel := context.WithCancel(s.t.Context())
	s.front, s.cancel = &frontend{Root: "/consul"}, cancel
	s.t.Cleanup(must(s.front.start(ctx, host)))
}

func (s *site) manage(request access.Request) { s.server.Manage(s.t, request) }

func (s *site) addTeam(name string) client {
	token, hash := access.NewToken()
	s.manage(access.Request{Do: access.AddSpace, Name: name, Path: "/consul/" + name})
	s.manage(access.Request{Do: access.AddAccount, Name: name, Roles: []string{name + ".owner"}})
	s.manage(access.Request{Do: access.AddToken, Name: name, TokenHash: hash})
	return client{s, token}
}

type client struct {
	site  *site
	token string
}

// send takes a request as "METHOD PATH [BODY]".
func (c client) send(request string) *httptest.ResponseRecorder {
	parts := append(strings.SplitN(request, " ", 3), "")
	w, r := httptest.NewRecorder(), httptest.NewRequest(parts[0], "/v1/"+parts[1], strings.NewReader(parts[2]))
	r.Header.Set("X-Consul-Token", c.token)
	c.site.front.ServeHTTP(w, r)
	return w
}

// expect compares the reply with "STATUS BODY", in which * matches any text. It returns the index of the reply.
func (c client) expect(request, want string) string {
	c.site.t.Helper()
	w := c.send(request)
	got := strings.TrimSpace(fmt.Sprint(w.Code, " ", w.Body))
	if !regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(want), `\*`, ".*") + "$").MatchString(got) {
		c.site.t.Errorf("%.200s\n got %.400s\nwant %s", request, got, want)
	}
	return w.Header().Get("X-Consul-Index")
}

// expectAfter checks that a request blocks for five seconds, and returns right after an event.
func (c client) expectAfter(request string, event func(), want string) {
	c.site.t.Helper()
	began, done := time.Now(), make(chan struct{})
	time.AfterFunc(5*time.Second, func() { event(); close(done) })
	c.expect(request, want)
	if took := time.Since(began); took.Truncate(time.Second) != 5*time.Second {
		c.site.t.Errorf("%s took %v", request, took)
	}
	<-done
}

func (c client) session(body string) string {
	c.site.t.Helper()
	var created struct{ ID string }
	if w := c.send("PUT session/create " + body); json.Unmarshal(w.Body.Bytes(), &created) != nil {
		c.site.t.Fatal(w.Body)
	}
	return created.ID
}

// txn takes each operation as "VERB KEY [FIELDS]".
func txn(ops ...string) string {
	for i, op := range ops {
		parts := append(strings.Fields(op), `"Flags":0`)
		ops[i] = fmt.Sprintf(`{"KV":{"Verb":%q,"Key":%q,%s}}`, parts[0], parts[1], parts[2])
	}
	return "PUT txn [" + strings.Join(ops, ",") + "]"
}
