package plugins

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/coretest"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

const doorRoot = sdk.FrontendsRoot + "/door"

var door = sdk.Identity{Scheme: sdk.SchemeFrontend, ID: "door"}

// newCluster has the frontend door and the space /kv/shop.
type newCluster struct {
	team
	ctx     context.Context
	host    sdk.Host
	secured bool
	users   int
	audited atomic.Pointer[core.Audited] // the last put
	callers []*sdk.ReopeningCaller
}

// onNewClusters tells a story on an open cluster, and on a cluster with the settings of grove init.
func onNewClusters(t *testing.T, story func(*testing.T, *newCluster)) {
	for name, secured := range map[string]bool{"open": false, "secured": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := &newCluster{ctx: t.Context(), secured: secured}
				cluster := coretest.Open(t, 1, 1, func(cfg *core.Config) {
					cfg.CloseRoot, cfg.LoginRequired = secured, secured
					cfg.Audit = func(a *core.Audited) {
						if a.Op.Kind == sdk.OpPut {
							c.audited.Store(a)
						}
					}
				})
				defer cluster.Close()
				c.t = t
				c.must(cluster.Serve(c.ctx))
				c.node = cluster.Node(0)
				c.manage(access.Request{Do: access.AddSpace, Name: "shop", Path: "/kv/shop"})
				defer func() {
					for _, caller := range c.callers {
						caller.Close()
					}
				}()
				story(t, c)
			})
		})
	}
}

func (c *newCluster) must(errs ...error) {
	c.t.Helper()
	if err := errors.Join(errs...); err != nil {
		c.t.Fatal(err)
	}
}

func (c *newCluster) install(words ...string) {
	host, err := Spec{Name: door.ID, Grant: grant(c.t, words...)}.Host(c.ctx, c.node)
	c.must(err)
	c.host = host
}

// user adds an account with a role, and logs it in at the frontend.
func (c *newCluster) user(role string) []sdk.Identity {
	name := fmt.Sprint("user", c.users)
	c.users++
	token, hash := access.NewToken()
	c.manage(access.Request{Do: access.AddAccount, Name: name, Roles: []string{role}})
	c.manage(access.Request{Do: access.AddToken, Name: name, TokenHash: hash})
	return c.logIn(c.host, "", token)
}

func (c *newCluster) open(host sdk.Host, login sdk.Login) sdk.Nodes {
	c.callers = append(c.callers, sdk.NewReopeningCaller(host, login))
	return sdk.NewNodes(c.callers[len(c.callers)-1])
}

func (c *newCluster) as(who ...sdk.Identity) sdk.Nodes {
	return c.open(c.host, sdk.Login{Identities: who})
}
func (c *newCluster) owner() sdk.Nodes { return c.as(c.user("shop.owner")...) }

func (c *newCluster) reconfig(who []sdk.Identity, change sdk.Reshape) error {
	result, err := c.as(who...).Do(c.ctx, sdk.Op{Kind: sdk.OpReconfig, Members: &change})
	if strings.Contains(string(result.Data), `"error"`) {
		return errors.New(string(result.Data))
	}
	return err
}

func errorOf[T any](_ T, err error) error { return err }

// useOfGrant has a call for each grant. The words after the first are other grants that the call needs.
var useOfGrant = map[string]func(c *newCluster) error{
	"read":         func(c *newCluster) error { return errorOf(c.owner().Children(c.ctx, "/")) },
	"write:/kv/**": func(c *newCluster) error { return errorOf(c.owner().Put(c.ctx, "/kv/shop/a/b", nil)) },
	"feed:/kv/**": func(c *newCluster) error {
		snapshot, err := c.host.SnapshotAs(c.ctx, c.user("shop.owner"), "/kv/shop")
		if err != nil {
			return err
		}
		return snapshot.Close()
	},
	"keys:/kv": func(c *newCluster) error {
		span := sdk.KeySpan{Start: "/shop/price"}
		txn := &sdk.KeyTxn{Then: []sdk.KeyStep{{Kind: sdk.KeyPut, Span: span}, {Kind: sdk.KeyGet, Span: span}}}
		return errorOf(c.owner().Do(c.ctx, sdk.Op{Kind: sdk.OpKeys, Path: "/kv", Keys: txn}))
	},
	"as:x509 read": func(c *newCluster) error {
		return errorOf(c.as(sdk.Identity{Scheme: "x509", ID: "CN=a"}).Get(c.ctx, "/"))
	},
	"as:world:anyone read": func(c *newCluster) error { return errorOf(c.as().Get(c.ctx, "/")) },
	"as:frontend:door":     func(c *newCluster) error { return errorOf(c.as(door).Put(c.ctx, doorRoot+"/a/b", nil)) },
	"as:keys keys:/kv": func(c *newCluster) error {
		who := append(c.user("admin"), access.KeysFrontend("/kv"))
		return c.reconfig(who, access.Request{Do: access.AddRole, Name: access.KeyName("/kv", "ops"), Keys: "/kv"}.Reshape())
	},
	"leases": func(c *newCluster) error {
		return errorOf(c.owner().Do(c.ctx, sdk.Op{Kind: sdk.OpGrantLease, TTL: 60_000, ACL: sdk.OpenACL()}))
	},
	"reports": func(c *newCluster) error {
		owner := c.owner()
		granted, err := owner.Do(c.ctx, sdk.Op{Kind: sdk.OpGrantLease, TTL: 60_000})
		if err != nil {
			return err
		}
		lease := granted.Attributes.Lease
		path := fmt.Sprintf("/kv/shop/hosts/web@%x", lease)
		return errorOf(owner.Do(c.ctx, sdk.Op{Kind: sdk.OpPut, Path: path, Lease: lease, Parents: sdk.ModeContainer}))
	},
	"tokens": func(c *newCluster) error {
		password, _ := access.HashPassword("ann", "secret", false)
		c.manage(access.Request{Do: access.AddAccount, Name: "ann", Password: password})
		defer c.manage(access.Request{Do: access.RemoveAccount, Name: "ann"})
		_, hash := access.NewToken()
		return c.reconfig(c.logIn(c.host, "ann", "secret"), access.Request{Do: access.AddToken, TokenHash: hash, TTL: 60_000, Bound: true}.Reshape())
	},
	"streams": func(c *newCluster) error { return errorOf(c.host.AwaitStreams(c.ctx, 0)) },
	"backup": func(c *newCluster) error {
		return c.reconfig(c.user("admin"), sdk.Reshape{Members: `backup={"do":"begin"}`, Version: -1})
	},
	"reconfig": func(c *newCluster) error {
		return c.reconfig(c.user("admin"), access.Request{Do: access.AddRole, Name: "ops"}.Reshape())
	},
	"leader": func(c *newCluster) error {
		status, _ := c.host.Status(c.ctx)
		return c.host.MoveLeader(c.ctx, sdk.Operator{Identities: c.user("admin")}, status.Leader)
	},
}

func TestNewClusterServesEveryGrant(t *testing.T) {
	for _, word := range plainGrants {
		if useOfGrant[word] == nil {
			t.Errorf("the grant %s has no test", word)
		}
	}
	for grants, use := range useOfGrant {
		words := strings.Fields(grants)
		t.Run(words[0], func(t *testing.T) {
			onNewClusters(t, func(t *testing.T, c *newCluster) {
				c.install(words[1:]...)
				needed := c.secured || words[0] != "as:world:anyone"
				if err := use(c); needed && !errors.Is(err, sdk.CodeNoAuth) && !errors.Is(err, sdk.CodeAuthRequired) {
					t.Errorf("without the grant: %v", err)
				}
				c.install(words...)
				c.must(use(c))
			})
		})
	}
}

func TestNewClusterKeepsOwnNodesPrivate(t *testing.T) {
	onNewClusters(t, func(t *testing.T, c *newCluster) {
		c.install("as:frontend:door", "read", "write")
		own, client, path := c.as(door), c.owner(), doorRoot+"/a"
		c.must(errorOf(own.Children(c.ctx, doorRoot)))
		for _, write := range []func(context.Context, string, []byte) (sdk.Result, error){own.Create, own.Put} {
			c.must(errorOf(own.DeleteTree(c.ctx, doorRoot)), errorOf(write(c.ctx, path, nil)), errorOf(own.Set(c.ctx, path, nil, 0)))
			for i, err := range []error{
				errorOf(client.Get(c.ctx, path)), errorOf(client.Delete(c.ctx, path)), errorOf(client.Do(c.ctx, createOp(doorRoot+"2"))),
				errorOf(own.Put(c.ctx, doorRoot+"2", nil)), errorOf(own.DeleteTree(c.ctx, sdk.FrontendsRoot)),
				errorOf(own.Do(c.ctx, sdk.Op{Kind: sdk.OpPut, Path: path, Lease: 7})),
			} {
				if !errors.Is(err, sdk.CodeNoAuth) {
					t.Errorf("call %d gives %v", i, err)
				}
			}
		}
	})
}

func TestNewClusterLetsFrontendCreateItsRoot(t *testing.T) {
	for _, paths := range [][]string{{sdk.FrontendsRoot, doorRoot}, {doorRoot}} {
		onNewClusters(t, func(t *testing.T, c *newCluster) {
			c.install("as:frontend:door")
			own := c.as(door)
			if _, err := own.Get(c.ctx, doorRoot); !errors.Is(err, sdk.CodeNoNode) {
				t.Errorf("before the create: %v", err)
			}
			_, _ = own.Do(c.ctx, createOp(sdk.GroveRoot)) // a secured cluster has that node
			for _, path := range paths {
				c.must(errorOf(own.Do(c.ctx, createOp(path))))
			}
			c.must(errorOf(c.as(door).Put(c.ctx, doorRoot+"/a", nil)))
			if node, err := own.Do(c.ctx, sdk.Op{Kind: sdk.OpGetACL, Path: doorRoot}); !slices.Equal(node.ACL, sdk.OpenACL()) {
				t.Errorf("the ACL is %v, %v", node.ACL, err)
			}
		})
	}
}

func TestNewClusterKeepsNodeThatBecomesKeyRoot(t *testing.T) {
	onNewClusters(t, func(t *testing.T, c *newCluster) {
		before, err := c.open(c.node, sdk.Login{Identities: []sdk.Identity{sdk.Super}}).Put(c.ctx, "/old/keys", []byte("kept"))
		c.must(err)
		c.install("keys:/old/keys", "keys:/new/keys")
		if after, err := c.node.KeyStatus(c.ctx, "/old/keys"); after.Stat != before.Stat {
			t.Errorf("%+v became %+v, %v", before.Stat, after.Stat, err)
		}
		if _, err := c.owner().Put(c.ctx, "/new/keys/a", nil); errors.Is(err, sdk.CodeNoAuth) != c.secured {
			t.Errorf("a write outside the user's space: %v", err)
		}
		for _, nested := range []string{"keys:/old", "keys:/old/keys/inner"} {
			if _, err := (Spec{Grant: grant(t, nested)}).Host(c.ctx, c.node); !strings.Contains(fmt.Sprint(err), "another key root") {
				t.Errorf("%s: %v", nested, err)
			}
		}
		if after, _ := c.node.KeyStatus(c.ctx, "/old/keys"); after.Stat.NumChildren > 0 {
			t.Error("the refused root was created")
		}
	})
	for _, word := range []string{"keys", "keys:/", "keys:app", "keys:/app/**", "keys:/grove/a"} {
		if _, err := ParseGrant([]string{word}); err == nil {
			t.Errorf("%s is accepted", word)
		}
	}
}

// rootReader is a frontend that reports whether its key root exists.
type rootReader chan error

func (rootReader) Name() string { return "reader" }

func (r rootReader) Serve(ctx context.Context, host sdk.Host) error {
	r <- errorOf(host.KeyStatus(ctx, "/kv"))
	<-ctx.Done()
	return nil
}

func TestNewClusterCreatesKeyRootBeforeFrontendsStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := coretest.Open(t, 1, 3, func(cfg *core.Config) { cfg.CloseRoot = true })
		defer cluster.Close()
		reader := make(rootReader, 3)
		var all []*supervised
		for i := range 3 { // before the first election
			all = append(all, &supervised{spec: Spec{Name: "door", Grant: grant(t, "keys:/kv")}, frontend: reader, log: slog.New(slog.DiscardHandler)})
			all[i].start(t.Context(), cluster.Node(i))
			defer all[i].halt()
		}
		if err := errors.Join(<-reader, <-reader, <-reader, all[0].failure(), all[1].failure(), all[2].failure()); err != nil {
			t.Error(err)
		}
	})
}

func TestNewClusterAuditsAddressAndTellsName(t *testing.T) {
	onNewClusters(t, func(t *testing.T, c *newCluster) {
		c.install("write:/kv/**", "read")
		if status, err := c.host.Status(c.ctx); status.Frontend != "door" {
			t.Errorf("the name is %q, %v", status.Frontend, err)
		}
		client := c.open(c.host, sdk.Login{Identities: c.user("shop.owner"), Address: address.ID + ":4000"})
		for _, path := range []string{"/kv/shop/a", "/refused"} {
			_, _ = client.Put(c.ctx, path, nil)
			synctest.Wait()
			if a := c.audited.Load(); a.Op.Path != path || !slices.Equal(a.Claimed, []sdk.Identity{address}) {
				t.Errorf("%s is audited as %+v", path, a)
			}
		}
		if me, err := client.Do(c.ctx, sdk.Op{Kind: sdk.OpWhoAmI}); err != nil || slices.Contains(me.Who, address) {
			t.Errorf("the session has the identities %v, %v", me.Who, err)
		}
		if _, err := c.host.Open(c.ctx, sdk.Login{Address: "1,sasl:root"}); !errors.Is(err, sdk.CodeBadArguments) {
			t.Errorf("an invalid address: %v", err)
		}
	})
}
