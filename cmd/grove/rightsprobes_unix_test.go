//go:build slow && unix

package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/plugins"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/client"
)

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
