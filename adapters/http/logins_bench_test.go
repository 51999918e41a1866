package http

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/replica/disk/disktest"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// BenchmarkLogin measures a repeated login in a cluster with 10,000 accounts and 1,000 roles: alone, and in a read of a node
// in a space over loopback, with the work of the client. An anonymous client reads a node outside the space.
func BenchmarkLogin(b *testing.B) {
	node, token := openCrowded(b)
	server := httptest.NewUnstartedServer(nil)
	cfg := Config{}.withDefaults()
	router := newRouter(&cfg, slog.New(slog.DiscardHandler), node, b.Context(), new(sdk.OutageSignal))
	server.Config.Handler = router
	server.Start()
	defer router.close()
	defer server.Close()
	for _, kind := range []struct{ name, path, user, secret string }{
		{"anonymous", "/", "", ""}, {"digest", "/", "nobody", "secret"}, {"password", "/shop", "user0", "secret"}, {"token", "/shop", "user0", token},
	} {
		request, _ := http.NewRequestWithContext(b.Context(), "GET", server.URL+"/v1/data?path="+kind.path, nil)
		if kind.user != "" {
			request.SetBasicAuth(kind.user, kind.secret)
		}
		read := func(b *testing.B) {
			response, err := server.Client().Do(request)
			if err != nil || response.Body.Close() != nil || response.StatusCode != http.StatusOK {
				b.Fatal(response, err)
			}
		}
		read(b) // computes the slow hash, and opens the session
		b.Run(kind.name+"/login", func(b *testing.B) {
			c := call{r: request, ctx: b.Context()}
			for b.Loop() {
				if err := router.logins.identify(&c); err != nil {
					b.Fatal(err)
				}
			}
		})
		b.Run(kind.name+"/request", func(b *testing.B) {
			for b.Loop() {
				read(b)
			}
		})
	}
}

// openCrowded opens a node with many accounts and roles, and returns a token of user0.
func openCrowded(b *testing.B) (*core.Node, string) {
	node, err := core.Open(core.Config{ID: "n1", Dir: b.TempDir(), PeerListener: simtest.Listen(b), Disk: disktest.New(), SegmentSize: 1 << 20})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = node.Close() })
	for node.Level() != core.FeatureLevel {
		<-time.After(time.Millisecond)
	}
	do := func(r access.Request) {
		if _, err := node.Access(b.Context(), sdk.Operator{Identities: []sdk.Identity{sdk.Super}}, r); err != nil {
			b.Fatal(err)
		}
	}
	do(access.Request{Do: access.AddSpace, Name: "shop", Path: "/shop"})
	for i := range 1000 {
		do(access.Request{Do: access.AddRole, Name: fmt.Sprint("role", i), Grants: []access.Grant{{Path: "/shop", Perms: access.Perms(sdk.PermRead)}}})
	}
	password, _ := access.HashPassword("", "secret", false)
	for i := range 10_000 {
		do(access.Request{Do: access.AddAccount, Name: fmt.Sprint("user", i), Password: password, Roles: []string{fmt.Sprint("role", i%1000)}})
	}
	token, hash := access.NewToken()
	do(access.Request{Do: access.AddToken, Name: "user0", TokenHash: hash})
	return node, token
}
