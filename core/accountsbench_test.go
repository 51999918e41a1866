package core

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/simtest"
)

// BenchmarkAccounts measures all that accounts add to a request, in a cluster with 10,000 accounts, 1,000 roles and 100
// spaces. The client has three roles. A read is answered without a socket, so it shows the cost in nanoseconds, and not as
// a part of a real request.
func BenchmarkAccounts(b *testing.B) {
	n, err := Open(Config{ID: "n1", Dir: b.TempDir(), PeerListener: simtest.Listen(b), MaxTimeout: time.Hour, MinFree: 1 << 20})
	if err != nil {
		b.Fatal(err)
	}
	defer n.Close()
	for tick := time.Tick(time.Millisecond); n.Level() < FeatureLevel; <-tick {
	}
	const path = "/teams/t7/app/config"
	read := func(name, secret string) {
		session, err := n.Open(b.Context(), sdk.Login{Timeout: time.Hour, Identities: []sdk.Identity{{Scheme: "ip", ID: "127.0.0.1"}}})
		if err != nil {
			b.Fatal(err)
		}
		defer session.Close()
		replies := make([]sdk.Message, 1)
		do := func(b *testing.B, op *sdk.Op) {
			if err := session.Submit(b.Context(), 1, op); err != nil {
				b.Fatal(err)
			}
			if _, err := session.Next(b.Context(), replies); err != nil || replies[0].Code != sdk.OK {
				b.Fatal(replies[0].Code, err)
			}
		}
		if secret != "" {
			do(b, new(accountLogin(secret)))
		}
		do(b, &sdk.Op{Kind: sdk.OpPut, Path: path})
		b.Run(name, func(b *testing.B) {
			for op := get(path); b.Loop(); {
				do(b, &op)
			}
		})
	}
	read("read/without", "")

	role := func(i int) string { return fmt.Sprintf("t%d.r%d", i%100, i/100%10) }
	password := hashed(b, "user", "secret")
	for _, kind := range []struct {
		count   int
		request func(i int) access.Request
	}{
		{100, func(i int) access.Request {
			return access.Request{Do: access.AddSpace, Name: fmt.Sprint("t", i), Path: fmt.Sprint("/teams/t", i)}
		}},
		{1000, func(i int) access.Request {
			return access.Request{Do: access.AddRole, Name: role(i), Grants: grantOn(fmt.Sprintf("/teams/t%d/app", i%100), sdk.PermAll)}
		}},
		{10_000, func(i int) access.Request {
			return access.Request{Do: access.AddAccount, Name: fmt.Sprint("u", i), Password: password, Roles: []string{role(i), role(i + 1), role(i + 2)}}
		}},
	} {
		var adding sync.WaitGroup
		for first := range 100 {
			adding.Go(func() {
				for i := first; i < kind.count; i += 100 {
					if _, err := n.Access(b.Context(), sdk.Operator{Identities: []sdk.Identity{sdk.Super}}, kind.request(i)); err != nil {
						b.Error(err)
					}
				}
			})
		}
		adding.Wait()
	}
	read("read/with", "u7:secret")
	b.Run("repeated login", func(b *testing.B) {
		for b.Loop() {
			if _, err := n.LogIn(b.Context(), sdk.Credentials{User: "u7", Secret: "secret"}); err != nil {
				b.Fatal(err)
			}
		}
	})
}
