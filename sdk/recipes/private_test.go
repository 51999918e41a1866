package recipes_test

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/clienttest"
	"github.com/grove-coordination/grove/sdk/recipes"
	"github.com/grove-coordination/grove/sdk/shared/digest"
)

// TestUsersShareRecipesBelowAPrivateParent: two users share a lock and a queue, whether or not they see each other's
// entries in the ACL, and a stranger reaches neither.
func TestUsersShareRecipesBelowAPrivateParent(t *testing.T) {
	for name, perms := range map[string]sdk.Perm{
		"administrators": sdk.PermAll, "users": sdk.PermAll &^ sdk.PermAdmin, "no write": sdk.PermRead | sdk.PermCreate | sdk.PermAdmin,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				server, ctx := clienttest.Start(t), t.Context()
				check := func(_ any, err error) {
					if t.Helper(); err != nil {
						t.Fatal(err)
					}
				}
				login := func(user string) *client.Client {
					config := server.Config(user)
					config.Auth = []client.Credential{{Scheme: "digest", Secret: []byte(user + ":secret")}}
					c, err := client.Dial(ctx, config)
					check(c, err)
					t.Cleanup(func() { _ = c.Close() })
					return c
				}
				ann, bob, eve := login("ann"), login("bob"), login("eve")
				check(ann.Create(ctx, "/team", nil, sdk.ModePersistent, []sdk.ACL{
					{Perms: perms, Identity: digest.Identity([]byte("ann:secret"))}, {Perms: perms, Identity: digest.Identity([]byte("bob:secret"))},
				}))

				first, err := (&recipes.Lock{Client: ann, Path: "/team/locks/db"}).Acquire(ctx)
				check(first, err)
				second := make(chan error, 1)
				go func() {
					_, err := (&recipes.Lock{Client: bob, Path: "/team/locks/db"}).Acquire(ctx)
					second <- err
				}()
				if synctest.Wait(); len(second) > 0 {
					t.Fatalf("bob does not wait: %v", <-second)
				}
				if _, err := (&recipes.Lock{Client: eve, Path: "/team/locks/db"}).Try(ctx); !errors.Is(err, sdk.CodeNoAuth) {
					t.Errorf("a stranger tries the lock: %v", err)
				}
				check(nil, first.Release(ctx))
				check(nil, <-second)
				if node, err := ann.Do(ctx, sdk.Op{Kind: sdk.OpGetNode, Path: "/team/locks/db"}); err != nil || !node.Attributes.Container {
					t.Errorf("the parent is no container: %v", err)
				}

				entry, err := (&recipes.Queue{Client: ann, Path: "/team/jobs"}).Put(ctx, []byte("secret"))
				check(entry, err)
				for _, path := range []string{"/team/locks", "/team/locks/db", "/team/jobs", "/team/jobs/entries/" + entry} {
					if _, _, err := eve.Get(ctx, path); !errors.Is(err, sdk.CodeNoAuth) {
						t.Errorf("a stranger reads %s: %v", path, err)
					}
				}
				job, err := (&recipes.Queue{Client: bob, Path: "/team/jobs"}).Take(ctx)
				check(job, err)
				check(nil, job.Done(ctx))
			})
		})
	}
}
