//go:build slow && unix

package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/plugins"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/client"
)

var (
	rightsSeed  = flag.Uint64("rights.seed", 1, "of TestEveryFrontendDecidesLikeTheModel")
	rightsSteps = flag.Int("rights.steps", 36, "changes of rights in that test; each state with private keys gets a third")
)

// The model has the spaces /etcd/a and /etcd/b, which etcd's clients reach too. Only u0 is in the ACL of ownNode.
var (
	modelUsers      = []string{"u0", "u1", "u2"}
	modelRoles      = []string{"r0", "r1", "a.r2"}
	modelGrants     = []string{"/etcd/a", "/etcd/a/x", "/etcd/b", "/etcd"}
	modelNodes      = []string{"/etcd/a/x/k", "/etcd/a/y/k", "/etcd/b/x/k", ownNode, outsideNode}
	modelOperations = map[string]sdk.Perm{"read": sdk.PermRead, "write": sdk.PermWrite, "create": sdk.PermCreate, "delete": sdk.PermDelete}
)

const ownNode, outsideNode = "/etcd/a/x/own", "/etcd/outside/k"

// keysState says how etcd's root is protected.
type keysState struct {
	private bool // by etcd.private; the nodes inherit the root's ACL
	space   bool // the root is the space a, and there is no other
	enabled bool // by auth enable
}

func (k keysState) inSpace(path string) bool { return path != outsideNode || k.space || k.enabled }

// modelLogin is a password or a token that a user has had. Without a user it is no login.
type modelLogin struct {
	user, secret string
	limit        map[string]sdk.Perm // nil: none
	ended        bool
}

func (l *modelLogin) isToken() bool { return access.IsToken(l.secret) }

// rightsModel says what each login may do.
type rightsModel struct {
	grants map[string]map[string]sdk.Perm // by role and path
	roles  map[string]map[string]bool     // by user; a removed user has no entry
	logins []*modelLogin
	keys   keysState
}

func (m *rightsModel) allows(l *modelLogin, operation, path string) bool {
	grant := func(grants map[string]sdk.Perm) bool {
		for root, perms := range grants {
			if strings.HasPrefix(path, root+"/") && perms&modelOperations[operation] != 0 {
				return true
			}
		}
		return false
	}
	switch {
	case l.ended, l.limit != nil && !grant(l.limit):
		return false
	case m.roles[l.user][access.AdminRole]:
		return true
	case !m.keys.inSpace(path):
		return !m.keys.private
	case path == ownNode && l.user != "u0" && (operation == "read" || operation == "write"):
		return false
	}
	return slices.ContainsFunc(modelRoles, func(role string) bool { return m.roles[l.user][role] && grant(m.grants[role]) })
}

// loginsOf returns the logins of a user that have not ended and match, the oldest first.
func (m *rightsModel) loginsOf(user string, match func(*modelLogin) bool) []*modelLogin {
	return slices.DeleteFunc(slices.Clone(m.logins), func(l *modelLogin) bool { return l.user != user || l.ended || !match(l) })
}

func anyLogin(*modelLogin) bool        { return true }
func passwordLogin(l *modelLogin) bool { return !l.isToken() }

func oneOf[T any](random *rand.Rand, list []T) T { return list[random.IntN(len(list))] }

// change makes a random change to the rights of a user in the model, and returns the request for it.
func (m *rightsModel) change(random *rand.Rand, user string) access.Request {
	end := func(logins []*modelLogin) {
		for _, l := range logins {
			l.ended = true
		}
	}
	newPassword := func() *access.Password {
		m.logins = append(m.logins, &modelLogin{user: user, secret: fmt.Sprint("password", len(m.logins))})
		hash, _ := access.HashPassword(user, m.logins[len(m.logins)-1].secret, true)
		return hash
	}
	perms := func() sdk.Perm { return sdk.Perm(1 + random.IntN(15)) }
	passwords, tokens := m.loginsOf(user, passwordLogin), m.loginsOf(user, (*modelLogin).isToken)
	r := access.Request{Do: access.ChangeAccount, Name: user}
	switch choice := random.IntN(16); {
	case m.roles[user] == nil:
		role := oneOf(random, modelRoles)
		m.roles[user] = map[string]bool{role: true}
		r.Do, r.Password, r.Roles = access.AddAccount, newPassword(), []string{role}
	case choice == 0:
		delete(m.roles, user)
		end(m.loginsOf(user, anyLogin))
		r.Do = access.RemoveAccount
	case choice <= 2 && len(passwords) == 1:
		r.Password, r.KeepOld = newPassword(), 3_600_000
	case choice <= 2:
		end(passwords[:1])
		r.DropOld = true
	case choice == 3:
		end(passwords)
		r.Password = newPassword()
	case choice <= 5 && len(tokens) > 0:
		end(tokens[:1])
		r.Do, r.Name = access.RevokeToken, access.TokenID(access.HashToken(tokens[0].secret))
	case choice <= 7:
		l := &modelLogin{user: user}
		l.secret, r.TokenHash = access.NewToken()
		if r.Do, m.logins = access.AddToken, append(m.logins, l); choice%2 == 0 {
			path := oneOf(random, modelGrants)
			l.limit = map[string]sdk.Perm{path: perms()}
			r.Limit = &access.Limit{Grants: []access.Grant{{Path: path, Perms: access.Perms(l.limit[path])}}}
		}
	case choice <= 11:
		role := oneOf(random, append(slices.Repeat(modelRoles, 2), access.AdminRole))
		if m.roles[user][role] = !m.roles[user][role]; m.roles[user][role] {
			r.Roles = []string{role}
		} else {
			r.RemoveRoles = []string{role}
		}
	default:
		role, path := oneOf(random, modelRoles), oneOf(random, modelGrants)
		if role == "a.r2" {
			path = oneOf(random, modelGrants[:2])
		}
		if _, has := m.grants[role][path]; has && choice%2 == 0 {
			delete(m.grants[role], path)
		} else {
			m.grants[role][path] = perms()
		}
		r = access.Request{Do: access.ChangeRole, Name: role, Grants: []access.Grant{{Path: path, Perms: access.Perms(m.grants[role][path])}}}
	}
	return r
}

// rightsCluster is three servers with all frontends.
type rightsCluster struct {
	*ensemble
	ports map[string]map[string]string // by member and frontend
}

func newRightsCluster(t *testing.T, keys keysState) *rightsCluster {
	config := filepath.Join(t.TempDir(), "koanf.yaml")
	text := "sasl.users: ['super:secret']\nnats: {requests: true, writes: ['/etcd/**']}\n" +
		"frontends: [{name: relaying, command: grove-relaying, grant: [read, write]}]\n"
	if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	c := &rightsCluster{ensemble: &ensemble{t: t, steady: true}, ports: map[string]map[string]string{}}
	c.open(func(id string) []string {
		ports := map[string]string{"http": freeAddress(t), "etcd": freeAddress(t), "nats": freeAddress(t)}
		c.ports[id] = ports
		return []string{
			"--config", config, "--data.min_free=80MiB", "--nats.enabled=true", fmt.Sprint("--etcd.private=", keys.private),
			"--listen.http", ports["http"], "--etcd.listen", ports["etcd"], "--nats.listen", ports["nats"],
		}
	})
	return c
}

// asSuper lets a superuser do something at a member, until that succeeds. The member has applied all earlier writes.
func (c *rightsCluster) asSuper(s *serverProcess, do func(*client.Client) error) {
	c.t.Helper()
	var last string
	defer func() {
		if c.t.Failed() {
			c.t.Log("the superuser's last error: ", last)
		}
	}()
	eventually(c.t, "the superuser's request at "+s.id, func() bool {
		super, err := dialWithLogin(c.t, s.zookeeper, "sasl", "super:secret")
		if err == nil {
			defer super.Close()
			err = do(super)
		}
		last = fmt.Sprint(err)
		return err == nil
	})
}

// change makes a change at a member exactly once. An election may hide its outcome, which the next attempt then tells.
func (c *rightsCluster) change(s *serverProcess, request access.Request) {
	c.t.Helper()
	unsure := false
	c.asSuper(s, func(super *client.Client) error {
		reply, err := access.Do(c.t.Context(), super, request)
		if unsure && reply.Error != "" && reply.Code != sdk.CodeConnectionLoss { // the first attempt has made it
			return nil
		}
		unsure = unsure || err != nil && (reply.Error == "" || reply.Code == sdk.CodeConnectionLoss)
		return err
	})
}

// enableAuth runs etcd's auth enable at a member, before any key is in a space. It acts as an administrator.
func (c *rightsCluster) enableAuth(s *serverProcess) {
	c.t.Helper()
	token, hash := access.NewToken()
	c.change(s, access.Request{Do: access.AddAccount, Name: "boss", Roles: []string{access.AdminRole}})
	c.change(s, access.Request{Do: access.AddToken, Name: "boss", TokenHash: hash, TTL: time.Hour.Milliseconds()})
	for _, step := range []struct {
		route, repeated string // the second is in the reply if an earlier attempt has succeeded
		body            map[string]string
	}{
		{"user/add", "already exists", map[string]string{"name": "root", "password": "top"}},
		{"user/grant", "header", map[string]string{"user": "root", "role": "root"}},
		{"enable", "header", map[string]string{}},
	} {
		eventually(c.t, "etcd's "+step.route, func() bool {
			status, reply, _ := exchange(c.t.Context(), "POST", "http://"+c.ports[s.id]["etcd"]+"/v3/auth/"+step.route, token, step.body)
			return status == http.StatusOK || strings.Contains(reply, step.repeated)
		})
	}
}

// While rights change and members are killed, every frontend allows exactly what a simple model does. Clients keep their
// connections, so the test also meets the logins that were revoked after they were made.
func TestEveryFrontendDecidesLikeTheModel(t *testing.T) {
	t.Parallel()
	t.Run("open", func(t *testing.T) { compareWithModel(t, keysState{}, *rightsSteps) })
	t.Run("private", func(t *testing.T) { compareWithModel(t, keysState{private: true}, *rightsSteps/3) })
	t.Run("private space", func(t *testing.T) { compareWithModel(t, keysState{private: true, space: true}, *rightsSteps/3) })
	t.Run("auth enable", func(t *testing.T) { compareWithModel(t, keysState{private: true, enabled: true}, *rightsSteps/3) })
}

func compareWithModel(t *testing.T, keys keysState, steps int) {
	c, random := newRightsCluster(t, keys), rand.New(rand.NewPCG(*rightsSeed, 0))
	m := &rightsModel{grants: map[string]map[string]sdk.Perm{}, roles: map[string]map[string]bool{}, logins: []*modelLogin{{}}, keys: keys}
	first := c.leader()
	c.asSuper(first, func(super *client.Client) error {
		nodes := sdk.Op{Kind: sdk.OpMulti}
		for _, path := range modelNodes {
			put := sdk.Op{Kind: sdk.OpPut, Path: path, Data: []byte("value")}
			if path == ownNode {
				put.ACL = []sdk.ACL{{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: "sasl", ID: "u0"}}}
			}
			nodes.Ops = append(nodes.Ops, put)
		}
		root, err := super.Do(t.Context(), sdk.Op{Kind: sdk.OpGetNode, Path: "/etcd"})
		if err != nil || root.Attributes.Revision == 0 {
			return cmp.Or(err, fmt.Errorf("the etcd frontend has not made its root"))
		}
		_, err = super.Do(t.Context(), nodes)
		return err
	})
	if keys.enabled {
		c.enableAuth(first)
	}
	spaces := map[string]string{"a": "/etcd/a", "b": "/etcd/b"}
	if keys.space {
		spaces = map[string]string{"a": "/etcd"}
	}
	for name, path := range spaces {
		c.change(first, access.Request{Do: access.AddSpace, Name: name, Path: path})
	}
	for i, role := range modelRoles {
		path, perms := modelGrants[2-i], sdk.Perm(1+random.IntN(15))
		m.grants[role] = map[string]sdk.Perm{path: perms}
		c.change(first, access.Request{Do: access.AddRole, Name: role, Grants: []access.Grant{{Path: path, Perms: access.Perms(perms)}}})
	}

	probes := c.probes()
	var counting sync.Mutex // guards decisions
	decisions := map[string]int{}
	for step := range steps {
		running := slices.DeleteFunc(slices.Clone(c.servers), func(s *serverProcess) bool { return s.kill == nil })
		if victim := oneOf(random, running); step%12 == 4 {
			c.kill(victim)
			running = others(running, victim)
		} else if step%12 == 9 {
			c.start(c.servers[slices.IndexFunc(c.servers, func(s *serverProcess) bool { return s.kill == nil })])
		}

		// The same questions come before and after the change, which another member makes as a rule.
		user, at := oneOf(random, modelUsers), oneOf(random, running)
		logins := append(m.loginsOf(user, anyLogin), oneOf(random, m.logins))
		var questions []rightsQuestion
		for range 4 {
			questions = append(questions, rightsQuestion{
				member: at, login: oneOf(random, logins), operation: oneOf(random, slices.Sorted(maps.Keys(modelOperations))), path: oneOf(random, modelNodes),
			})
		}
		compare := func(when string) {
			c.asSuper(at, func(*client.Client) error { return nil }) // a new session proves that the member is up to date
			var asking sync.WaitGroup
			for _, p := range probes {
				asking.Go(func() {
					for _, q := range questions {
						if q.login.ended && !keys.inSpace(q.path) || !p.takes(q) { // some protocols go on without a login
							continue
						}
						want := m.allows(q.login, q.operation, q.path)
						if got := p.decide(t, q, want); got != want {
							t.Errorf("seed %d, step %d, %s: %s at %s allows %s of %s: %v, for %+v with the roles %v of %v",
								*rightsSeed, step, when, p.name, at.id, q.operation, q.path, got, *q.login, m.roles[q.login.user], m.grants)
						}
						counting.Lock()
						decisions[fmt.Sprint(p.name, " ", want)]++
						counting.Unlock()
					}
				})
			}
			if asking.Wait(); t.Failed() {
				t.FailNow()
			}
		}
		compare("before the change")
		request := m.change(random, user)
		c.change(oneOf(random, running), request)
		compare(fmt.Sprintf("after %s %s", request.Do, request.Name))
	}
	if t.Log(decisions); len(decisions) != 2*len(probes) {
		t.Error("a frontend has not both allowed and refused")
	}
}

// rightsQuestion asks whether a login may do something at a member.
type rightsQuestion struct {
	member          *serverProcess
	login           *modelLogin
	operation, path string
}

// op returns an operation that needs the right, and leaves the tree as it is: it creates a node that exists, and deletes one
// that does not.
func (q rightsQuestion) op() sdk.Op {
	return map[string]sdk.Op{
		"read":   {Kind: sdk.OpGetData, Path: q.path},
		"write":  {Kind: sdk.OpSetData, Path: q.path, Data: []byte("value"), Version: sdk.AnyVersion},
		"create": {Kind: sdk.OpCreate, Path: q.path, ACL: sdk.OpenACL()},
		"delete": {Kind: sdk.OpDelete, Path: q.path + "-missing", Version: sdk.AnyVersion},
	}[q.operation]
}

// rightsProbe asks one frontend. One goroutine uses it at a time.
type rightsProbe struct {
	name  string
	takes func(rightsQuestion) bool
	// ask returns nil if the frontend allows the operation, and an error with CodeNoAuth or CodeAuthFailed if it refuses. Any
	// other error is no decision.
	ask func(context.Context, rightsQuestion) error
	// lags says that the frontend has a copy of the rights, which may be a moment behind its member.
	lags bool
}

// decide asks until the frontend decides, and reports whether it allows the operation.
func (p *rightsProbe) decide(t *testing.T, q rightsQuestion, want bool) (allowed bool) {
	limit, stop := context.WithTimeout(t.Context(), hangLimit)
	defer stop()
	for {
		ctx, cancel := context.WithTimeout(limit, 10*time.Second)
		err := p.ask(ctx, q)
		cancel()
		allowed = err == nil || errors.Is(err, sdk.CodeNodeExists) || q.operation == "delete" && errors.Is(err, sdk.CodeNoNode)
		if decided := allowed || errors.Is(err, sdk.CodeNoAuth) || errors.Is(err, sdk.CodeAuthFailed); decided && (allowed == want || !p.lags) {
			return allowed
		}
		select {
		case <-time.After(50 * time.Millisecond):
		case <-limit.Done():
			t.Errorf("%s does not come to the decision: %v", p.name, err)
			return !want
		}
	}
}

func (c *rightsCluster) probes() []*rightsProbe {
	all := func(rightsQuestion) bool { return true }
	readsAndWrites := func(q rightsQuestion) bool { return q.operation == "read" || q.operation == "write" }
	byOp := func(ctx context.Context, conn *client.Client, q rightsQuestion) error {
		_, err := conn.Do(ctx, q.op())
		return err
	}
	return []*rightsProbe{
		{name: "account", takes: all, ask: c.byZooKeeper(sdk.SchemeAccount, byOp)},
		{name: "digest", takes: all, ask: c.byZooKeeper(sdk.SchemeDigest, byOp)},
		{name: "sasl", takes: func(q rightsQuestion) bool { return !q.login.isToken() }, ask: c.byZooKeeper("sasl", byOp)},
		{name: "can", takes: all, ask: c.byZooKeeper(sdk.SchemeAccount, askCan)},
		{name: "can of another", takes: func(q rightsQuestion) bool { return q.login.limit == nil && !q.login.ended }, ask: c.askCanAsSuper},
		{name: "http", takes: all, ask: c.byHTTP},
		{name: "plugin", takes: all, ask: c.byPlugin},
		{name: "nats", takes: readsAndWrites, ask: c.byNATS()},
		{name: "etcd", takes: all, ask: c.byEtcd(), lags: true},
	}
}

func dialWithLogin(t testing.TB, address, scheme, secret string) (*client.Client, error) {
	config := client.Config{Servers: []string{address}, Timeout: 40 * time.Second}
	if secret != ":" {
		config.Auth = []client.Credential{{Scheme: scheme, Secret: []byte(secret)}}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	return client.Dial(ctx, config)
}

// connectionKey names a connection that a probe keeps open.
type connectionKey struct {
	member *serverProcess
	login  *modelLogin
}

func (c *rightsCluster) byZooKeeper(scheme string, do func(context.Context, *client.Client, rightsQuestion) error) func(context.Context, rightsQuestion) error {
	open := map[connectionKey]*client.Client{}
	return func(ctx context.Context, q rightsQuestion) (err error) {
		key := connectionKey{q.member, q.login}
		if open[key] == nil {
			conn, err := dialWithLogin(c.t, q.member.zookeeper, scheme, q.login.user+":"+q.login.secret)
			if err != nil {
				return err
			}
			open[key] = conn
			context.AfterFunc(c.t.Context(), func() { _ = conn.Close() })
		}
		if err = do(ctx, open[key], q); err != nil && !slices.ContainsFunc([]error{sdk.CodeNoAuth, sdk.CodeNoNode, sdk.CodeNodeExists},
			func(answer error) bool { return errors.Is(err, answer) }) {
			delete(open, key)
		}
		return err
	}
}

func askCan(ctx context.Context, conn *client.Client, q rightsQuestion) error {
	reply, err := access.Do(ctx, conn, access.Request{Do: access.Can, Operation: q.operation, Path: q.op().Path})
	if err == nil && !reply.Decision.Allowed {
		return sdk.CodeNoAuth
	}
	return err
}

func (c *rightsCluster) askCanAsSuper(ctx context.Context, q rightsQuestion) error {
	super, err := dialWithLogin(c.t, q.member.zookeeper, "sasl", "super:secret")
	if err != nil {
		return err
	}
	defer super.Close()
	reply, err := access.Do(ctx, super, access.Request{Do: access.Can, Name: cmp.Or(q.login.user, "world:anyone"), Operation: q.operation, Path: q.op().Path})
	if err == nil && !reply.Decision.Allowed {
		return sdk.CodeNoAuth
	}
	return err
}

// exchange sends a request with a header Authorization unless that is "", and returns the reply.
func exchange(ctx context.Context, method, url, authorization string, body any) (status int, reply string, err error) {
	var text []byte
	if body != nil {
		text, _ = json.Marshal(body)
	}
	request, _ := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(text))
	if request.Header.Set("Content-Type", "application/json"); authorization != "" {
		request.Header.Set("Authorization", authorization)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0, "", err
	}
	defer response.Body.Close()
	text, err = io.ReadAll(response.Body)
	return response.StatusCode, string(text), err
}

func (l *modelLogin) authorization() string {
	request := http.Request{Header: http.Header{}}
	if l.isToken() {
		return "Bearer " + l.secret
	} else if l.user != "" {
		request.SetBasicAuth(l.user, l.secret)
	}
	return request.Header.Get("Authorization")
}

func (c *rightsCluster) byHTTP(ctx context.Context, q rightsQuestion) error {
	method, url := map[string]string{"read": "GET", "write": "PUT", "create": "POST", "delete": "DELETE"}[q.operation], "/v1/node"
	var body any
	switch q.operation {
	case "write":
		body = map[string]any{"path": q.path, "data": "value"}
	case "create":
		body = map[string]any{"path": q.path, "acl": []map[string]string{{"perms": "cdrwa", "scheme": "world", "id": "anyone"}}}
	default:
		url += "?path=" + q.op().Path
	}
	status, reply, err := exchange(ctx, method, "http://"+c.ports[q.member.id]["http"]+url, q.login.authorization(), body)
	if code, known := map[int]sdk.Code{401: sdk.CodeNoAuth, 403: sdk.CodeNoAuth, 404: sdk.CodeNoNode, 409: sdk.CodeNodeExists}[status]; known {
		return code
	} else if status/100 != 2 {
		return fmt.Errorf("%d %s %v", status, reply, err)
	}
	return nil
}

func (c *rightsCluster) byPlugin(ctx context.Context, q rightsQuestion) error {
	var page struct{ Frontends []plugins.State }
	_, reply, err := exchange(ctx, "GET", "http://"+q.member.admin+"/status", "", nil)
	_ = json.Unmarshal([]byte(reply), &page) // then it has no frontends
	at := slices.IndexFunc(page.Frontends, func(p plugins.State) bool { return p.Name == "relaying" })
	if at < 0 {
		return fmt.Errorf("the plugin does not serve: %v", err)
	}
	_, reply, err = exchange(ctx, "POST", page.Frontends[at].Where+"/as", "", relayedOp{q.login.user, q.login.secret, q.op()})
	if err != nil || reply == "" {
		return err
	}
	var code sdk.Code
	_, _ = fmt.Sscan(reply, (*int32)(&code)) // inWords begins with it
	return fmt.Errorf("%w: %s", code, reply)
}

func (c *rightsCluster) byNATS() func(context.Context, rightsQuestion) error {
	open := map[connectionKey]*nats.Conn{}
	return func(ctx context.Context, q rightsQuestion) error {
		key := connectionKey{q.member, q.login}
		if open[key] == nil || open[key].IsClosed() {
			login := nats.UserInfo(q.login.user, q.login.secret)
			if q.login.isToken() {
				login = nats.Token(q.login.secret)
			}
			conn, err := connectNATS("nats://"+c.ports[q.member.id]["nats"], login, nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
			if errors.Is(err, nats.ErrAuthorization) && q.login.ended { // NATS says the same while the member has no leader
				return sdk.CodeAuthFailed
			} else if err != nil {
				return err
			}
			open[key] = conn
			context.AfterFunc(c.t.Context(), conn.Close)
		}
		subject, body := "grove-service.get", fmt.Sprintf(`{"path": %q}`, q.path)
		if q.operation == "write" {
			subject, body = "grove-service.set", fmt.Sprintf(`{"path": %q, "data": "value"}`, q.path)
		}
		reply, err := open[key].RequestWithContext(ctx, subject, []byte(body))
		if err != nil || reply.Header.Get("Nats-Service-Error-Code") == "" {
			return err
		}
		var code sdk.Code
		_, _ = fmt.Sscan(reply.Header.Get("Nats-Service-Error-Code"), (*int32)(&code)) // a number
		return fmt.Errorf("%w: %s", code, reply.Data)
	}
}

// plant lets a superuser create a node.
func (c *rightsCluster) plant(ctx context.Context, member *serverProcess, path string) error {
	super, err := dialWithLogin(c.t, member.zookeeper, "sasl", "super:secret")
	if err != nil {
		return err
	}
	defer super.Close()
	_, err = super.Do(ctx, sdk.Op{Kind: sdk.OpCreate, Path: path, Data: []byte("value"), ACL: sdk.OpenACL()})
	return err
}

// byEtcd uses etcd's JSON gateway. It keeps the token of each login for all members, until one refuses it.
func (c *rightsCluster) byEtcd() func(context.Context, rightsQuestion) error {
	tokens := map[*modelLogin]string{}
	return func(ctx context.Context, q rightsQuestion) error {
		url := "http://" + c.ports[q.member.id]["etcd"] + "/v3"
		if q.login.user != "" && tokens[q.login] == "" {
			var granted struct{ Token string }
			_, reply, err := exchange(ctx, "POST", url+"/auth/authenticate", "", map[string]string{"name": q.login.user, "password": q.login.secret})
			if strings.Contains(reply, "authentication failed") {
				return sdk.CodeAuthFailed
			} else if json.Unmarshal([]byte(reply), &granted) != nil || granted.Token == "" {
				return fmt.Errorf("%s %v", reply, err)
			}
			tokens[q.login] = granted.Token
		}
		route, body := "/kv/range", map[string][]byte{"key": []byte(strings.TrimPrefix(q.path, "/etcd"))}
		switch q.operation {
		case "write":
			route, body["value"] = "/kv/put", []byte("value")
		case "create", "delete": // a put of a key that exists would be a write, so these make and remove a sibling
			route, body["key"] = "/kv/put", fmt.Appendf(body["key"], "-%d", rand.Uint64())
			if q.operation == "delete" {
				if err := c.plant(ctx, q.member, "/etcd"+string(body["key"])); err != nil {
					return err
				}
				route = "/kv/deleterange"
			}
		}
		switch status, reply, err := exchange(ctx, "POST", url+route, tokens[q.login], body); {
		case status == http.StatusOK:
			return nil
		case strings.Contains(reply, "permission denied"), strings.Contains(reply, "user name is empty"):
			return sdk.CodeNoAuth
		default:
			delete(tokens, q.login)
			return fmt.Errorf("%d %s %v", status, reply, err)
		}
	}
}
