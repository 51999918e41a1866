package openid_test

import (
	"context"
	"encoding/base64"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/server"
	"github.com/grove-coordination/grove/cmd/internal/server/servertest"
	"github.com/grove-coordination/grove/cmd/internal/system/network"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// ports reads the root, which is open to all users, at a server that requires a login.
type ports struct {
	*testing.T
	zookeeper, http string
}

func startServer(t *testing.T, providers ...config.Provider) ports {
	cfg := servertest.Config(t.TempDir())
	cfg.Listen.HTTP, cfg.ZooKeeper.Require, cfg.Providers = "127.0.0.1:4768", []string{sdk.SchemeSASL}, providers
	cfg.Super = []sdk.Identity{{Scheme: sdk.SchemeSASL, ID: "corp:boss"}}
	s, err := servertest.Start(onNetwork(t), cfg, server.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Stop() })
	time.Sleep(10 * time.Second)
	return ports{t, s.ZooKeeper, cfg.Listen.HTTP}
}

func (p ports) dial(logins ...client.Credential) (*client.Client, error) {
	ctx, cancel := context.WithTimeout(p.Context(), 10*time.Second)
	defer cancel()
	return client.Dial(ctx, client.Config{Servers: []string{p.zookeeper}, Auth: logins, Dial: simtest.NetworkOf(p).DialContext})
}

// do carries out an operation in a new session.
func (p ports) do(op sdk.Op, logins ...client.Credential) (sdk.Result, error) {
	ctx, cancel := context.WithTimeout(p.Context(), 10*time.Second)
	defer cancel()
	c, err := p.dial(logins...)
	if err != nil {
		return sdk.Result{}, err
	}
	defer c.Close()
	if op.Kind == sdk.OpReconfig {
		_, _, err = c.Reconfig(ctx, *op.Members)
		return sdk.Result{}, err
	}
	return c.Do(ctx, op)
}

func (p ports) must(op sdk.Op, token string) {
	p.Helper()
	if _, err := p.do(op, client.Credential{Scheme: sdk.SchemeAccount, Secret: []byte(token)}); err != nil {
		p.Fatal(err)
	}
}

// servesHTTP reports whether a request with this header Authorization may read.
func (p ports) servesHTTP(authorization string) bool {
	ctx := onNetwork(p)
	request, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+p.http+"/v1/whoami", nil)
	request.Header.Set("Authorization", authorization)
	response, err := network.HTTPClient(ctx, nil).Do(request)
	if err != nil {
		p.Fatal(err)
	}
	defer response.Body.Close()
	return response.StatusCode == http.StatusOK
}

// expect sends a token in every form.
func (p ports) expect(who, token string, want bool) {
	p.Helper()
	if p.servesHTTP("Bearer "+token) != want {
		p.Errorf("%s: a bearer token: want %v", who, want)
	}
	for _, name := range []string{":", "web:", "corp:pods:web:"} {
		if p.servesHTTP("Basic "+base64.StdEncoding.EncodeToString([]byte(name+token))) != want {
			p.Errorf("%s: basic %sTOKEN: want %v", who, name, want)
		}
		for _, scheme := range []string{sdk.SchemeDigest, sdk.SchemeAccount} {
			me, err := p.do(sdk.Op{Kind: sdk.OpWhoAmI}, client.Credential{Scheme: scheme, Secret: []byte(name + token)})
			if (err == nil) != want || slices.ContainsFunc(me.Who, func(id sdk.Identity) bool { return id.Scheme == sdk.SchemeDigest }) {
				p.Errorf("%s: %s %sTOKEN: got %v, %v; want %v", who, scheme, name, me.Who, err, want)
			}
		}
	}
}

func TestProviderWithRolesAdmitsOnlyNamedUsers(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		key := newKey("1")
		i := startIssuer(t, key)
		named, all, plain := i.settings(gives("groups", "shop", "shop.app")), i.settings(gives("groups", "shop", "shop.app")), i.settings()
		all.Name, all.Audience, all.AdmitAll = "all", "all", true
		plain.Name, plain.Audience = "plain", "plain"
		p := startServer(t, named, all, plain)
		pod, boss := i.token(key, claims{"sub": "pods:web"}), i.token(key, claims{"sub": "boss"})
		p.expect("a user with a role", i.token(key, claims{"groups": "shop"}), true)
		p.expect("a user that nothing names", pod, false)
		p.expect("a user of admit_all", i.token(key, claims{"aud": "all"}), true)
		p.expect("a user of a provider without roles", i.token(key, claims{"aud": "plain"}), true)

		acl := []sdk.ACL{{Perms: sdk.PermRead, Identity: sdk.Identity{Scheme: sdk.SchemeSASL, ID: "corp:pods:web"}}}
		p.must(sdk.Op{Kind: sdk.OpCreate, Path: "/web", ACL: acl}, boss)
		p.expect("a user that an ACL names", pod, true)
		p.must(sdk.Op{Kind: sdk.OpGetData, Path: "/web"}, pod)
		open, err := p.dial(client.Credential{Scheme: sdk.SchemeAccount, Secret: []byte(pod)})
		if err != nil {
			t.Fatal(err)
		}
		defer open.Close()
		p.must(sdk.Op{Kind: sdk.OpDelete, Path: "/web", Version: sdk.AnyVersion}, boss)
		time.Sleep(time.Minute)
		if open.Err() == nil {
			t.Error("the user's connection outlasts its ACL")
		}
		p.expect("that user after the node has gone", pod, false)
	})
}

func TestLinkedAddressNeedsNoToken(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		key := newKey("1")
		i := startIssuer(t, key)
		p, boss := startServer(t, i.settings()), i.token(key, claims{"sub": "boss"})
		address := []sdk.Identity{{Scheme: "ip", ID: "127.0.0.0/8"}}
		for _, request := range []access.Request{
			{Do: access.AddAccount, Name: "app"},
			{Do: access.ChangeAccount, Name: "app", Identities: address},
			{Do: access.ChangeAccount, Name: "app", RemoveIdentities: address},
		} {
			p.must(sdk.Op{Kind: sdk.OpReconfig, Members: new(request.Reshape())}, boss)
			me, err := p.do(sdk.Op{Kind: sdk.OpWhoAmI})
			linked := len(request.Identities) > 0
			if slices.Contains(me.Who, sdk.Identity{Scheme: sdk.SchemeSASL, ID: "app"}) != linked || p.servesHTTP("") != linked {
				t.Errorf("with the links %v, ZooKeeper's port says %v, %v, and HTTP's %v", request.Identities, me.Who, err, p.servesHTTP(""))
			}
		}
	})
}
