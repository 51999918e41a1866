package server_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/server"
	"github.com/grove-coordination/grove/cmd/internal/server/servertest"
	"github.com/grove-coordination/grove/cmd/internal/system/network"
	"github.com/grove-coordination/grove/cmd/internal/system/network/networktest"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// apiCaller sends requests to the HTTP API with a token, or without a login.
type apiCaller struct {
	t      *testing.T
	client *http.Client
	url    string
	token  string // "super" stands for the superuser's password
}

// send sends "METHOD ADDRESS BODY". Of a stream it reads up to an event that has the word secret, or to the first heartbeat.
func (a apiCaller) send(request string) (status int, text string) {
	a.t.Helper()
	parts := append(strings.SplitN(request, " ", 3), "")
	r, err := http.NewRequestWithContext(a.t.Context(), parts[0], a.url+parts[1], strings.NewReader(parts[2]))
	if err != nil {
		a.t.Fatal(err)
	}
	if r.Header.Set("Content-Type", "application/json"); a.token == "super" {
		r.SetBasicAuth("super", "secret")
	} else if a.token != "" {
		r.Header.Set("Authorization", "Bearer "+a.token)
	}
	response, err := a.client.Do(r)
	if err != nil {
		a.t.Fatal(err)
	}
	defer response.Body.Close()
	if response.Header.Get("Content-Type") != "text/event-stream" {
		body, _ := io.ReadAll(response.Body)
		return response.StatusCode, string(body)
	}
	began := time.Now()
	for lines := bufio.NewScanner(response.Body); !strings.Contains(text, "secret") && time.Since(began) < 10*time.Second && lines.Scan(); {
		text += lines.Text()
	}
	return response.StatusCode, text
}

// get sends a request that must succeed, and returns the value of a key in the answer.
func (a apiCaller) get(key, request string) string {
	a.t.Helper()
	status, text := a.send(request)
	var answer map[string]json.RawMessage
	if err := json.Unmarshal([]byte(text), &answer); err != nil || status >= 300 {
		a.t.Fatalf("%s: %d %s", request, status, text)
	}
	return strings.Trim(string(answer[key]), `"`)
}

func (a apiCaller) do(requests ...string) {
	a.t.Helper()
	for _, request := range requests {
		a.get("", request)
	}
}

// withToken makes a token, and returns its holder.
func (a apiCaller) withToken(body string) apiCaller {
	a.token = a.get("token", "POST /tokens "+body)
	return a
}

// shop is a server with a space whose nodes, locks, clients, rules, roles and users all have the word secret.
type shop struct {
	super, owner apiCaller
	fill         *strings.Replacer // puts in what the requests below need
}

func openShop(t *testing.T) shop {
	free := simtest.Listen(t)
	cfg := servertest.Config(t.TempDir())
	cfg.Listen.HTTP = free.Addr().String()
	free.Close()
	running, err := servertest.Start(networktest.Context(t), cfg, server.Options{})
	if err != nil {
		t.Fatal(err)
	}
	transport := &http.Transport{DialContext: simtest.NetworkOf(t).DialContext}
	t.Cleanup(func() {
		if transport.CloseIdleConnections(); running.Stop() != nil {
			t.Error(running.Stop())
		}
	})
	super := apiCaller{t, &http.Client{Transport: transport, Timeout: time.Minute}, "http://" + cfg.Listen.HTTP + "/v1", "super"}
	for range 100 { // until the server has a leader and its feature level
		if status, _ := super.send(`POST /spaces {"name":"shop","path":"/shop","max_nodes":777}`); status == http.StatusCreated {
			break
		}
		<-time.After(100 * time.Millisecond)
	}
	super.do(`POST /users {"name":"ann","roles":["shop.owner"]}`, `POST /roles {"name":"shop.secret"}`,
		`POST /users {"name":"secret-app","roles":["shop.owner","shop.secret"]}`)
	for _, parent := range []string{"/grove", "/grove/history", "/grove/history/on"} {
		super.send(`POST /node {"path":"` + parent + `"}`) // it may exist
	}
	super.do(`POST /node {"path":"/grove/history/on/%2Fshop","data":"{\"keep\":10}"}`)
	owner, since := super.withToken(`{"user":"ann"}`), super.get("zxid", "GET /status")
	lease := owner.get("lease", `POST /lease {"ttl":3600000,"acl":[{"perms":"w","scheme":"world","id":"anyone"}]}`)
	owner.do(`POST /node {"path":"/shop/item","data":"secret 0"}`, `PUT /node {"path":"/shop/item","data":"secret 1"}`,
		`POST /node {"path":"/shop/item/secret"}`, `POST /lock {"path":"/shop/secret-lock","lease":"`+lease+`"}`,
		`POST /validators {"name":"shop:secret","paths":["/shop/item/*"],"cel":"false"}`, `PUT /node {"path":"/shop/item/secret"}`,
		`PUT /validators {"name":"shop:secret","mode":"enforce"}`)
	if status, text := owner.send(`PUT /node {"path":"/shop/item/secret"}`); status != http.StatusBadRequest {
		t.Fatalf("the rule does not refuse: %s", text)
	}
	token := owner.get("token", `POST /election {"path":"/shop/leader","lease":"`+lease+`","data":"secret"}`)

	login := client.Credential{Scheme: sdk.SchemeAccount, Secret: []byte(super.withToken(`{"user":"secret-app"}`).token)}
	app, err := network.DialSession(networktest.Context(t), client.Config{Servers: []string{running.ZooKeeper}, Auth: []client.Credential{login}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { app.Close() })
	if _, err := app.Create(t.Context(), "/shop/secret-client", nil, sdk.ModeEphemeral, sdk.OpenACL()); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{"/shop", "/shop/item/secret", "/grove/validators/shop:secret"} {
		if _, _, _, err := app.ExistsW(t.Context(), path); err != nil {
			t.Fatal(err)
		}
	}
	return shop{super, owner, strings.NewReplacer("SINCE", since, "LEASE", lease, "TOKEN", token, "SESSION", fmt.Sprintf("%#x", app.SessionID()))}
}

// routesOfShop has every route of the API, with the status that a caller without a role in the space gets (0: it depends on
// the caller), and a text that only the owner of the space gets. With "-" the owner does not send the request.
var routesOfShop = []struct {
	request string
	status  int
	inside  string
}{
	{"GET /node?path=/shop/item", 403, "secret"},
	{"GET /data?path=/shop/item", 403, "secret"},
	{"GET /acl?path=/shop/item", 403, "anyone"},
	{"GET /permissions?path=/shop/item", 403, "secret"},
	{"GET /children?path=/shop/item", 403, "secret"},
	{"GET /children?path=/&data=true", 0, `"path":"/shop","data"`},
	{"GET /children?path=/grove/validators", 0, "secret"},
	{"GET /search?path=/", 0, "secret"},
	{"GET /search?path=/shop&leases=true", 403, "secret"},
	{"GET /snapshot?path=/", 200, "secret"},
	{"GET /watch?since=SINCE&data=true", 200, "secret"},
	{"GET /history?path=/shop/item", 403, `"size":8`},
	{"GET /version?path=/shop/item&version=0", 403, "secret"},
	{"GET /diff?path=/shop/item&from=0&to=1", 403, "secret"},
	{"GET /transactions?path=/shop", 403, "secret"},
	{"GET /transaction?path=/shop&zxid=SINCE", 403, "-"},
	{`POST /revert {"path":"/shop","zxid":SINCE,"dry_run":true}`, 403, "-"},
	{"GET /export?path=/shop", 403, "secret"},
	{"GET /export?path=/", 0, "-"},
	{`POST /copy {"from":"/shop/item","to":"/loot","dry_run":true}`, 403, "secret"},
	{`POST /import {"data":"- path: /shop/item\n  data: x\n","overwrite":true,"dry_run":true}`, 403, "secret"},
	{"GET /watches", 200, `"total":3`}, // before an observer adds some
	{"GET /lease?lease=LEASE", 0, "secret"},
	{"GET /leases", 0, "secret"},
	{"GET /keys?prefix=/", 0, "-"},
	{`POST /keys {"key":"/shop/new"}`, 0, "-"},
	{"DELETE /keys?key=/shop/item&mod_revision=2", 0, "-"},
	{`POST /diff {"before":"a","after":"b"}`, 200, "-"},
	{"GET /lock?path=/shop/leader", 403, "secret"},
	{"GET /election?path=/shop/leader", 403, "secret"},
	{"GET /election/observe?path=/shop/leader", 403, "secret"},
	{"GET /locks", 200, "secret"},
	{"GET /sessions", 200, "SESSION"},
	{"GET /sessions?limit=1000", 200, "secret"},
	{"GET /watches", 200, "SESSION"},
	{"GET /validators", 0, "secret"},
	{"GET /denials/counts", 200, "secret"},
	{"GET /denials/counts", 200, "sasl:ann"},
	{"GET /denials", 200, "secret"},
	{"GET /denials", 200, "sasl:ann"},
	{`POST /validators/try {"paths":["/shop/**"],"cel":"false"}`, 200, "secret"},
	{"GET /users", 0, "secret"},
	{"GET /roles", 0, "secret"},
	{"GET /spaces", 0, `"max_nodes":777`},
	{"GET /uses", 0, `"space":"shop"`},
	{"GET /can?user=secret-app&operation=read&path=/shop", 403, `"allowed"`},
	{"GET /tokens?user=secret-app", 403, "-"},
	{"GET /whoami?path=/shop", 200, `"owns":["shop"]`},
	{"GET /members", 200, ""},
	{"GET /doctor", 200, ""},
	{"GET /status", 200, ""},
	{"GET /counters", 200, ""},
	{"GET /frontends", 200, ""},
	{"GET /openapi.json", 200, ""},

	{"GET /consumers", 501, "-"}, // this server has no NATS; TestConsumersAndRulesOfEachAccount has one
	{`POST /node {"path":"/shop/new"}`, 403, "zxid"},
	{`PUT /node {"path":"/shop/new"}`, 403, "zxid"},
	{"PUT /data?path=/shop/new x", 403, "zxid"},
	{`PUT /acl {"path":"/shop/new","acl":[{"perms":"cdrwa","scheme":"world","id":"anyone"}]}`, 403, "zxid"},
	{`POST /multi {"ops":[{"op":"check","path":"/shop/none","absent":true}]}`, 403, "results"},
	{`POST /rollback {"path":"/shop/item","to":0}`, 403, "zxid"},
	{"DELETE /node?path=/shop/new", 403, "zxid"},
	{`POST /lock {"path":"/shop/leader","lease":"LEASE"}`, 403, "TOKEN"},
	{`POST /election {"path":"/shop/leader","lease":"LEASE"}`, 403, "TOKEN"},
	{`PUT /election {"path":"/shop/leader","lease":"LEASE","token":TOKEN}`, 403, "node"},
	{"DELETE /election?path=/shop/leader&lease=LEASE&token=TOKEN", 403, "released"},
	{"DELETE /lock?path=/shop/leader&lease=LEASE&token=TOKEN", 403, "released"},
	{`POST /lease {"ttl":60000}`, 0, ""},
	{"PUT /lease?lease=LEASE", 0, ""},
	{"DELETE /lease?lease=1", 0, "-"},
	{`POST /validators {"name":"shop:more","paths":["/shop/more"],"cel":"false"}`, 403, `"name"`},
	{`PUT /validators {"name":"shop:more","mode":"off"}`, 403, `"name"`},
	{`POST /roles {"name":"shop.more"}`, 403, `"name"`},
	{`PATCH /roles?name=shop.more {"grants":[{"path":"/shop","perms":"r"}]}`, 403, `"name"`},
	{`PATCH /users?name=ann {"roles":["shop.more"]}`, 403, `"name"`},
	{"DELETE /roles?name=shop.more", 403, `"name"`},
	{"DELETE /sessions?id=SESSION", 403, "-"},
	{`POST /users {"name":"more"}`, 403, "-"},
	{"DELETE /users?name=ann", 403, "-"},
	{`POST /tokens {"user":"ann"}`, 403, "-"},
	{"DELETE /tokens?id=1", 0, "-"},
	{"GET /review?action=change-space&name=shop", 0, `"max_nodes":777`},
	{"GET /review?action=remove-space&name=shop", 0, "-"},
	{`POST /spaces {"name":"more","path":"/more"}`, 403, "-"},
	{`PATCH /spaces?name=shop {"weight":2}`, 403, "-"},
	{"DELETE /spaces?name=shop&force=true", 403, "-"},
}

// TestRoutesHideASpace calls every route as an anonymous client, as the owner of another space, with limited tokens of the
// space's owner and of an administrator, and as the owner.
func TestRoutesHideASpace(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		s := openShop(t)
		s.super.do(`POST /spaces {"name":"farm","path":"/farm"}`, `POST /users {"name":"eve","roles":["farm.owner"]}`,
			`POST /users {"name":"root","roles":["admin"]}`)
		const limit = `"limit":{"grants":[{"path":"/farm","perms":"cdrwa"}]}`
		outsiders := map[string]apiCaller{
			"anonymous": {t, s.super.client, s.super.url, ""}, "outsider": s.super.withToken(`{"user":"eve"}`),
			"owner's limited token": s.super.withToken(`{"user":"ann",` + limit + `}`), "limited admin": s.super.withToken(`{"user":"root",` + limit + `}`),
		}
		var description struct{ Paths map[string]map[string]any }
		if _, text := s.super.send("GET /openapi.json"); json.Unmarshal([]byte(text), &description) != nil {
			t.Fatal(text)
		}
		for _, route := range routesOfShop {
			request, inside := s.fill.Replace(route.request), s.fill.Replace(route.inside)
			words := strings.FieldsFunc(request, func(r rune) bool { return r == ' ' || r == '?' })
			delete(description.Paths["/v1"+words[1]], strings.ToLower(words[0]))
			for name, outsider := range outsiders {
				status, text := outsider.send(request)
				leaks := len(inside) > 1 && strings.Contains(text, inside) || strings.Contains(text, "secret") && words[1] != "/openapi.json"
				if leaks || status != route.status && (status >= 500 || route.status != 0) {
					t.Errorf("%s: %s: %d %.400s", name, request, status, text)
				}
			}
			if inside == "-" {
				continue
			}
			if status, text := s.owner.send(request); status >= 300 || !strings.Contains(text, inside) {
				t.Errorf("owner: %s: %d %.400s", request, status, text)
			}
		}
		for path, methods := range description.Paths {
			if len(methods) > 0 {
				t.Errorf("the table lacks a method of %s", path)
			}
		}
	})
}

// TestWhoFindsTheHolderOfALock: ann holds locks over HTTP, a service holds a lock of etcd, and ben waits for it.
func TestWhoFindsTheHolderOfALock(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		s := openShop(t)
		s.super.do(`POST /roles {"name":"ops","rights":["sessions"]}`, `POST /users {"name":"olga","roles":["ops"]}`,
			`POST /roles {"name":"shop.reader","grants":[{"path":"/shop","perms":"r"}]}`, `POST /users {"name":"rita","roles":["shop.reader"]}`,
			`POST /users {"name":"ben","roles":["shop.owner"]}`, `POST /users {"name":"eve"}`)
		as := func(user string) apiCaller { return s.super.withToken(`{"user":"` + user + `"}`) }
		app, ben := as("secret-app"), as("ben")
		waiting, holding := ben.get("lease", `POST /lease {"ttl":3600000}`), app.get("lease", `POST /lease {"ttl":3600000}`)
		enqueue := func(by apiCaller, lease string) {
			id, _ := strconv.ParseInt(lease, 10, 64)
			by.do(fmt.Sprintf(`POST /multi {"ops":[{"op":"put","path":"/shop/report/%x","lease":"%d","data":"private"}]}`, id, id))
		}
		enqueue(app, holding)
		enqueue(ben, waiting)

		const all = "/shop/leader [ann]; /shop/report [secret-app] [ben]; /shop/secret-lock [ann]; "
		for user, want := range map[string]string{
			"olga": all, "ann": all, "rita": "/shop/leader []; /shop/report [] []; /shop/secret-lock []; ",
			"eve": "locks in spaces that you may not read",
		} {
			var list struct {
				Complete bool
				Missing  []string
				Locks    []struct {
					Path       string
					Contenders []struct{ Who []string }
				}
			}
			_, text := as(user).send("GET /locks")
			if err := json.Unmarshal([]byte(text), &list); err != nil {
				t.Fatal(text)
			}
			got := strings.Join(list.Missing, ", ")
			for _, lock := range list.Locks {
				got += lock.Path
				for _, contender := range lock.Contenders {
					got += fmt.Sprint(" ", contender.Who)
				}
				got += "; "
			}
			leaks := strings.Contains(text, "private") || user == "olga" && strings.Contains(text, `"node"`)
			if got != want || list.Complete == (user == "eve") || leaks {
				t.Errorf("%s sees %q, want %q: %s", user, got, want, text)
			}
		}
		if _, text := as("olga").send("GET /locks?after=/shop/report"); strings.Count(text, `"path"`) != 1 {
			t.Errorf("the page after the second lock: %s", text)
		}
		for user, want := range map[string]string{"ann": "sasl:secret-app", "olga": `"ephemeral_count":1,"ephemerals":[]`, "eve": `"hidden":`} {
			if _, text := as(user).send("GET /sessions"); !strings.Contains(text, want) {
				t.Errorf("the sessions for %s lack %s: %s", user, want, text)
			}
		}
	})
}

// TestOperatorsRights: a right opens what otherwise needs a superuser, unless a token's limit lacks it. It opens no space.
func TestOperatorsRights(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		s := openShop(t)
		s.super.do(`POST /roles {"name":"ops","rights":["sessions","rules"]}`, `POST /users {"name":"olga","roles":["ops"]}`)
		olga := s.super.withToken(`{"user":"olga"}`)
		limited := s.super.withToken(`{"user":"olga","limit":{"grants":[{"path":"/","perms":"r"}]}}`)
		olga.do(`POST /validators {"name":"closed","paths":["/closed"],"cel":"false"}`, `PUT /validators {"name":"closed","mode":"enforce"}`)
		s.owner.send(`POST /node {"path":"/closed"}`)
		for _, test := range [][2]string{
			{"GET /sessions", "sasl:secret-app"}, {"GET /denials", "sasl:ann"}, {"GET /validators", "last_denial"},
			{"DELETE /sessions?id=SESSION", `{"id":"SESSION"}`},
		} {
			request, want := s.fill.Replace(test[0]), s.fill.Replace(test[1])
			if _, text := limited.send(request); strings.Contains(text, want) {
				t.Errorf("%s with a limited token: %s", request, text)
			}
			_, text := olga.send(request)
			if !strings.Contains(text, want) || slices.ContainsFunc([]string{"secret-client", "item/secret"}, func(node string) bool {
				return strings.Contains(text, node)
			}) {
				t.Errorf("%s: %s", request, text)
			}
		}
	})
}
