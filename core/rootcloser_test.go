package core

import (
	"context"
	"slices"
	"sync"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// The first client of each member finds the root closed, and all members have closed it only once.
func TestRootIsClosedForTheFirstClient(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openClusterWith(t, Config{CloseRoot: true})
		var clients sync.WaitGroup
		for _, n := range c.nodes {
			clients.Go(func() {
				stranger := openClient(t, n, sdk.Login{})
				for _, path := range []string{"/app", "/grove/validators", "/zookeeper/x", "/zookeeper/quota/x"} {
					if code := stranger.ask(create(path, "")).Code; code != sdk.CodeNoAuth {
						t.Errorf("create %s: %v", path, code)
					}
				}
				if stat := stranger.ask(get("/")).Result.Stat; stat.Aversion != 1 {
					t.Errorf("the root's ACL was set %d times", stat.Aversion)
				}
			})
		}
		clients.Wait()
	})
}

// CloseRoot closes an existing tree, keeps named identities, and never undoes an operator's ACL.
func TestCloseRootKeepsWhatOperatorsSet(t *testing.T) {
	simulate(t, func(t *testing.T) {
		cfg := Config{ID: "n1", Dir: t.TempDir(), Super: []sdk.Identity{boss}}
		var n *Node
		restart := func() *client {
			if n != nil {
				if err := n.Close(); err != nil {
					t.Fatal(err)
				}
			}
			n = openNode(t, cfg)
			return openClient(t, n, sdk.Login{Identities: []sdk.Identity{boss}})
		}
		own := create("/grove", "")
		own.ACL = append(sdk.OpenACL(), private...)
		restart().must(own)

		cfg.CloseRoot = true
		operator := restart()
		want := []sdk.ACL{private[0], {Perms: sdk.PermRead, Identity: sdk.Anyone}}
		if got := operator.ask(sdk.Op{Kind: sdk.OpGetACL, Path: "/grove"}).Result.ACL; !slices.Equal(got, want) {
			t.Errorf("/grove has %v, want %v", got, want)
		}
		operator.must(sdk.Op{Kind: sdk.OpSetACL, Path: "/", ACL: sdk.OpenACL(), Version: 1})

		restart()
		openClient(t, n, sdk.Login{}).must(create("/app", ""))
	})
}

// A member that learns of an operator's ACL only while it opens its session leaves that ACL alone.
func TestLateMemberDoesNotCloseTheRootAgain(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		stranger := openClient(t, n, sdk.Login{})
		late := &rootCloser{store: n.store, logger: n.logger, turn: make(chan struct{}, 1), open: func(ctx context.Context) (sdk.Session, error) {
			stranger.must(sdk.Op{Kind: sdk.OpSetACL, Path: "/", ACL: sdk.OpenACL()})
			return n.opener.openAsSuperuser(ctx)
		}}
		if err := late.ensureClosed(within(t)); err != nil {
			t.Fatal(err)
		}
		stranger.must(create("/app", ""))
	})
}
