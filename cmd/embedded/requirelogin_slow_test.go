//go:build slow && unix

package embedded_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/cmd/embedded"
	"github.com/grove-coordination/grove/cmd/internal/setup/authority"
	"github.com/grove-coordination/grove/cmd/internal/system/network"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/client"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// One key closes every port, and the token of an ordinary account opens every port.
func TestRequireLoginAtEveryPort(t *testing.T) {
	ctx, dir, now := t.Context(), t.TempDir(), time.Now()
	file := func(name, text string) string {
		expect(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600), "")
		return filepath.Join(dir, name)
	}
	ca, roots := must(authority.New("test", now)), x509.NewCertPool()
	roots.AppendCertsFromPEM(ca.CertificatePEM())
	pem := file("n1.pem", string(must(ca.Issue("n1", []string{"127.0.0.1"}, now, now.Add(time.Hour)))))
	hosts := make(chan sdk.Host, 1)
	config := small(t, map[string]any{
		"auth.require_login": true, "auth.first_admin": file("admin", "admin:a long secret"), "etcd.listen": "127.0.0.1:0",
		"nats.enabled": true, "nats.listen": "127.0.0.1:0", "nats.requests": true,
		"tls.admin": "on", "tls.certificate": pem, "tls.key": pem,
	}, own("own", serveFunc(func(ctx context.Context, host sdk.Host) error {
		hosts <- host
		<-ctx.Done()
		return nil
	}), "read"))
	config.File = file("koanf.yaml", "{}")
	server := must(embedded.Start(ctx, config))
	defer server.Close()
	at := server.Addresses()
	login := func(scheme, secret string) client.Config {
		return client.Config{Servers: []string{at.ZooKeeper}, Auth: []client.Credential{{Scheme: scheme, Secret: []byte(secret)}}}
	}
	admin := must(network.DialSession(ctx, login(sdk.SchemeAccount, "admin:a long secret")))
	defer admin.Close()
	token, hash := access.NewToken()
	must(access.Do(ctx, admin, access.Request{Do: access.AddAccount, Name: "ann"}))
	must(access.Do(ctx, admin, access.Request{Do: access.AddToken, Name: "ann", TokenHash: hash}))
	must(admin.Do(ctx, sdk.Op{Kind: sdk.OpCreate, Path: "/color", Data: []byte("blue"), ACL: sdk.OpenACL()}))
	read := sdk.Op{Kind: sdk.OpGetData, Path: "/color"}

	t.Run("ZooKeeper", func(t *testing.T) {
		for secret, want := range map[string]error{"invented:name": sdk.CodeAuthRequired, "ann:" + token: nil} {
			session, err := network.DialSession(ctx, login(sdk.SchemeDigest, secret))
			if err == nil {
				_, err = session.Do(ctx, read)
				session.Close()
			}
			if !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
		}
	})
	t.Run("frontend", func(t *testing.T) {
		host := <-hosts
		for want, who := range map[error][]sdk.Identity{
			sdk.CodeAuthRequired: nil, nil: must(sdk.LogIn(ctx, host, sdk.Credentials{Secret: token})),
		} {
			session := sdk.NewReopeningCaller(host, sdk.Login{Identities: who})
			if _, err := session.Do(ctx, read); !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
			session.Close()
		}
		_, err := embedded.Start(ctx, small(t, map[string]any{"auth.require_login": true}, own("open", serveFunc(nil), "as:world:anyone")))
		expect(t, err, "open: the grant as:world:anyone contradicts auth.require_login")
	})
	t.Run("NATS", func(t *testing.T) {
		file("koanf.yaml", "nats.users_file: "+file("users", "authorization {users: [{user: a, password: b}]}\nno_auth_user: a"))
		expect(t, server.Reload(), "no_auth_user contradicts auth.require_login")
		for _, user := range []string{"", "anonymous", "a"} {
			_, err := nats.Connect(at.NATS, nats.UserInfo(user, ""), nats.Timeout(time.Minute))
			expect(t, err, "Authorization Violation")
		}
		conn := must(nats.Connect(at.NATS, nats.Token(token), nats.Timeout(time.Minute)))
		defer conn.Close()
		if reply := must(conn.Request("grove-service.get", []byte(`{"path":"/color"}`), time.Minute)); !strings.Contains(string(reply.Data), "blue") {
			t.Errorf("got %s", reply.Data)
		}
	})
	t.Run("HTTP, admin and etcd", func(t *testing.T) {
		web := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}}
		const noUser = "user name is empty"
		for _, test := range []struct{ url, body, stranger, ann string }{
			{at.HTTP + "/v1/node?path=/color", "", "AuthRequired", "blue"},
			{at.HTTP + "/v1/doctor", "", "AuthRequired", "every client port requires a login"},
			{at.Admin + "/commands/watches_by_path", "", "401 Unauthorized", "200 OK"},
			{at.Admin + "/healthz", "", "200 OK", "200 OK"},
			{at.Admin + "/readyz?vote", "", "200 OK", "200 OK"},
			{at.Admin + "/metrics", "", "200 OK", "200 OK"},
			{at.Etcd + "/health", "", "200 OK", "200 OK"},
			{at.Etcd + "/v3/kv/put", `{"key":"YQ==","value":"Yg=="}`, noUser, "revision"},
			{at.Etcd + "/v3/kv/range", `{"key":"YQ=="}`, noUser, "Yg=="},
			{at.Etcd + "/v3/watch", `{"create_request":{"key":"YQ=="}}`, noUser, "created"},
			{at.Etcd + "/v3/lease/grant", `{"ID":7,"TTL":600}`, noUser, `"600"`},
			{at.Etcd + "/v3/lease/keepalive", `{"ID":7}`, noUser, `"600"`},
			{at.Etcd + "/v3/lock/lock", `{"name":"bA==","lease":7}`, noUser, `"key"`},
			{at.Etcd + "/v3/maintenance/status", `{}`, noUser, "leader"},
			{at.Etcd + "/v3/auth/user/add", `{"name":"root","password":"secret"}`, noUser, "permission denied"},
		} {
			for secret, want := range map[string]string{"": test.stranger, token: test.ann} {
				if got := firstReply(ctx, web, test.url, test.body, secret); !strings.Contains(got, want) {
					t.Errorf("%s: got %s, want %s", test.url, got, want)
				}
			}
		}
	})
}

// The link of 127.0.0.1 logs in a client that reaches localhost at ::1.
func TestBothLoopbackAddressesHaveOneIdentity(t *testing.T) {
	ctx, first, host := t.Context(), filepath.Join(t.TempDir(), "admin"), "127.0.0.1"
	if trial, err := net.Listen("tcp", "[::1]:0"); err == nil && trial.Close() == nil {
		host = "[::1]"
	}
	expect(t, os.WriteFile(first, []byte("admin:a long secret"), 0o600), "")
	const free = "localhost:0"
	server := must(embedded.Start(ctx, small(t, map[string]any{
		"auth.require_login": true, "auth.first_admin": first, "listen.zookeeper": free, "listen.http": free, "etcd.listen": free,
	})))
	defer server.Close()
	at, other := server.Addresses(), strings.NewReplacer("127.0.0.1", host, "localhost", host).Replace
	login := client.Credential{Scheme: sdk.SchemeAccount, Secret: []byte("admin:a long secret")}
	admin := must(network.DialSession(ctx, client.Config{Servers: []string{at.ZooKeeper}, Auth: []client.Credential{login}}))
	defer admin.Close()
	local := sdk.Identity{Scheme: "ip", ID: "127.0.0.1"}
	must(access.Do(ctx, admin, access.Request{Do: access.AddAccount, Name: "ann", Identities: []sdk.Identity{local}}))
	must(admin.Create(ctx, "/color", []byte("blue"), 0, []sdk.ACL{{Perms: sdk.PermAll, Identity: local}}))

	session, err := network.DialSession(ctx, client.Config{Servers: []string{other(at.ZooKeeper)}})
	if err == nil {
		_, _, err = session.Get(ctx, "/color")
		session.Close()
	}
	if err != nil {
		t.Errorf("ZooKeeper: %v", err)
	}
	for _, test := range []struct{ url, body, want string }{
		{at.HTTP + "/v1/node?path=/color", "", "blue"},
		{at.Etcd + "/v3/kv/put", `{"key":"YQ==","value":"Yg=="}`, "revision"},
	} {
		if got := firstReply(ctx, network.HTTPClient(ctx, nil), other(test.url), test.body, ""); !strings.Contains(got, test.want) {
			t.Errorf("%s: got %s, want %s", other(test.url), got, test.want)
		}
	}
}

// firstReply returns the status of a request, and the first JSON value of its response, which may be a stream.
func firstReply(ctx context.Context, web *http.Client, url, body, token string) string {
	method := http.MethodGet
	if body != "" {
		method = http.MethodPost
	}
	request := must(http.NewRequestWithContext(ctx, method, url, strings.NewReader(body)))
	if token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}
	response := must(web.Do(request))
	defer response.Body.Close()
	var first json.RawMessage
	_ = json.NewDecoder(io.LimitReader(response.Body, 1<<20)).Decode(&first) // some pages are plain text
	return fmt.Sprintf("%s %s", response.Status, first)
}
