package zookeeper_test

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

const allKeeperFlags = "\xff\xfe"

func getOf(path string) sdk.Op { return sdk.Op{Kind: sdk.OpGetData, Path: path} }

func createIfMissing(path, data string) sdk.Op {
	return sdk.Op{Kind: sdk.OpCreateIfNotExists, Path: path, Data: []byte(data), ACL: sdk.OpenACL()}
}

func tryRemove(path string, version int32) sdk.Op {
	return sdk.Op{Kind: sdk.OpTryRemove, Path: path, Version: version}
}

func removeAll(path string, limit int32) sdk.Op {
	return sdk.Op{Kind: sdk.OpRemoveRecursive, Path: path, Limit: limit}
}

func together(ops ...sdk.Op) sdk.Op { return sdk.Op{Kind: sdk.OpMulti, Ops: ops} }

// keeperServer starts a server whose cluster has its feature level.
func keeperServer(t *testing.T, cfg core.Config) (node *core.Node, address string) {
	node, _ = open(t, cfg)
	time.Sleep(5 * time.Second)
	address, _ = serve(t, node, zookeeper.Config{})
	return node, address
}

// asClickHouse asks for Keeper's feature flags, and expects all.
func (c *client) asClickHouse() *client {
	c.t.Helper()
	c.reads(wire.KeeperFlagsPath, allKeeperFlags)
	return c
}

func (c *client) reads(path, want string) {
	c.t.Helper()
	if got := c.must(sdk.OK, getOf(path)).Result.Data; string(got) != want {
		c.t.Errorf("%s has %q, want %q", path, got, want)
	}
}

// ends checks the code of a write, or of the first operation that fails in a multi.
func (c *client) ends(want sdk.Code, op sdk.Op) {
	c.t.Helper()
	c.xid++
	m, _ := c.do(c.xid, op)
	for _, part := range m.Result.Multi {
		m.Code = cmp.Or(m.Code, part.Code)
	}
	if m.Code != want {
		c.t.Errorf("%v %s: %v, want %v", op.Kind, op.Path, m.Code, want)
	}
}

func (c *client) listsAs(op sdk.Op, want string) sdk.Result {
	c.t.Helper()
	result := c.must(sdk.OK, op).Result
	if got := strings.Join(result.Children, " "); got != want {
		c.t.Errorf("%v %s: %q, want %q", op.Kind, op.Path, got, want)
	}
	return result
}

func (c *client) wasTold(want ...string) {
	c.t.Helper()
	var got []string
	for _, e := range c.events() {
		got = append(got, fmt.Sprint(e.Kind, " ", e.Path))
	}
	if !slices.Equal(got, want) {
		c.t.Errorf("the events are %q, want %q", got, want)
	}
}

// speaksZooKeeper checks that the connection has ZooKeeper's multiRead and lacks Keeper's operations, which closes it.
func (c *client) speaksZooKeeper() {
	c.t.Helper()
	if r := c.must(sdk.OK, sdk.Op{Kind: sdk.OpMultiRead, Ops: []sdk.Op{getOf("/missing")}}).Result.Multi[0]; r.Kind != sdk.OpError {
		c.t.Errorf("a multiRead answers %+v", r)
	}
	c.must(sdk.CodeMarshallingError, together(tryRemove("/missing", -1)))
	c.must(sdk.CodeUnimplemented, sdk.Op{Kind: sdk.OpFilteredList, Path: "/"})
	c.expectClosed()
}

func TestOnlyAConnectionThatAsksSpeaksKeeper(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		_, address := keeperServer(t, core.Config{})
		connected(t, address).speaksZooKeeper()

		c := connected(t, address)
		c.must(sdk.CodeNoNode, sdk.Op{Kind: sdk.OpExists, Path: "/keeper"})
		c.must(sdk.CodeNoNode, getOf("/keeper/max_request_size"))
		c.must(sdk.CodeNoNode, sdk.Op{Kind: sdk.OpGetData, Path: wire.KeeperFlagsPath, Watch: true})
		c.ask(100, getOf(wire.KeeperVersionPath)) // it does not wait for the answer
		c.ask(101, sdk.Op{Kind: sdk.OpFilteredList, Path: "/"})
		version, _ := c.reply(100, sdk.OpGetData)
		if root, _ := c.reply(101, sdk.OpFilteredList); string(version.Result.Data) != "3" || !slices.Equal(root.Result.Children, []string{"zookeeper"}) {
			t.Errorf("the version is %q, and / has %q", version.Result.Data, root.Result.Children)
		}
		c.reads("/keeper/max_request_size", "67108864")
		c.must(sdk.CodeNoNode, getOf("/keeper/availability_zone"))

		resumed(t, address, &c.session, 0).speaksZooKeeper() // the form belongs to the connection, not to the session
	})
}

func TestAnApplicationKeepsItsOwnKeeper(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		_, address := keeperServer(t, core.Config{})
		app := connected(t, address)
		app.create("/keeper", sdk.ModePersistent)
		app.must(sdk.CodeNoNode, getOf(wire.KeeperFlagsPath))
		connected(t, address).asClickHouse()

		app.create(wire.KeeperFlagsPath, sdk.ModePersistent)
		app.set(wire.KeeperFlagsPath, "dark mode")
		next := connected(t, address)
		next.reads(wire.KeeperFlagsPath, "dark mode")
		next.speaksZooKeeper()
		app.speaksZooKeeper()
	})
}

func TestKeepersFlagsNameOnlyWhatWorks(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		e := newEnsemble(t, core.Config{ReadOnly: true})
		left := e.leader()
		address, _ := serve(t, struct{ sdk.Host }{e.nodes[left]}, zookeeper.Config{}) // as in a plugin
		c := connected(t, address)
		c.must(sdk.CodeNoNode, getOf(wire.KeeperFlagsPath))
		c.speaksZooKeeper()

		c = connected(t, e.addresses[left])
		e.stops[(left+1)%3]()
		e.stops[(left+2)%3]()
		c.drain()
		e.reader(left).reads(wire.KeeperFlagsPath, "\xc5\x32") // without the writes, as while the cluster follows an ensemble
	})
}

func TestClickHouseNeedsNoRoleForTheFlags(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		node, address := keeperServer(t, core.Config{})
		secret, hash := access.NewToken()
		limit := &access.Limit{Grants: []access.Grant{{Path: "/clickhouse", Perms: access.Perms(sdk.PermAll)}}}
		for _, r := range []access.Request{{Do: access.AddAccount, Name: "ch"}, {Do: access.AddToken, Name: "ch", TokenHash: hash, Limit: limit}} {
			if _, err := node.Access(t.Context(), sdk.Operator{Identities: []sdk.Identity{sdk.Super}}, r); err != nil {
				t.Fatal(err)
			}
		}
		c := connected(t, address)
		c.must(sdk.OK, sdk.Op{Kind: sdk.OpAuth, Scheme: sdk.SchemeAccount, Data: []byte(secret)})
		c.asClickHouse().must(sdk.CodeNoNode, getOf("/keeper/availability_zone"))
		c.ends(sdk.OK, createIfMissing("/clickhouse", ""))
		for _, op := range []sdk.Op{getOf("/other"), createIfMissing("/other", ""), tryRemove("/other", -1), removeAll("/other", 9)} {
			c.ends(sdk.CodeNoAuth, op)
		}
	})
}

// The root is closed, and ClickHouse may write below /clickhouse. It makes sure of all ancestors of its nodes.
func TestClickHouseWorksBelowAClosedRoot(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		_, address := keeperServer(t, core.Config{})
		c := connected(t, address).asClickHouse()
		readable := []sdk.ACL{{Perms: sdk.PermRead, Identity: sdk.OpenACL()[0].Identity}}
		c.ends(sdk.OK, together(createIfMissing("/clickhouse", ""), createIfMissing("/theirs", ""), createIfMissing("/theirs/open", "")))
		for _, path := range []string{"/", "/theirs"} {
			c.ends(sdk.OK, sdk.Op{Kind: sdk.OpSetACL, Path: path, ACL: readable, Version: sdk.AnyVersion})
		}
		c.ends(sdk.OK, together(createIfMissing("/clickhouse", "new"), createIfMissing("/clickhouse/sessions", "")))
		c.reads("/clickhouse", "")
		for _, path := range []string{"/missing", "/theirs", "/theirs/open"} {
			c.ends(sdk.CodeNoAuth, createIfMissing(path, ""))
		}
	})
}

func TestKeepersWritesAreOrdinaryCreatesAndDeletes(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		var mu sync.Mutex // guards audited
		var audited []string
		_, address := keeperServer(t, core.Config{Audit: func(a *core.Audited) {
			mu.Lock()
			defer mu.Unlock()
			for _, op := range append([]sdk.Op{a.Op}, a.Op.Ops...) {
				audited = append(audited, op.Kind.String())
			}
		}})
		c, other := connected(t, address).asClickHouse(), connected(t, address)
		other.must(sdk.OK, sdk.Op{Kind: sdk.OpAddWatch, Path: "/a", Type: sdk.WatchRecursive})

		c.ends(sdk.OK, createIfMissing("/a", "first"))
		c.ends(sdk.OK, together(createIfMissing("/a", "second"), createIfMissing("/a/b", ""), createIfMissing("/a/c", ""), tryRemove("/a/c", 0)))
		c.ends(sdk.OK, together(tryRemove("/a", -1), tryRemove("/a/b", 5), tryRemove("/x/y", -1), removeAll("/x/y", 0)))
		c.reads("/a", "first")
		c.ends(sdk.OK, removeAll("/a", 2))
		other.wasTold("NodeCreated /a", "NodeCreated /a/b", "NodeCreated /a/c", "NodeDeleted /a/c", "NodeDeleted /a/b", "NodeDeleted /a")
		mu.Lock()
		if got := strings.Join(audited, " "); got != "create multi createIfNotExists create create delete "+
			"multi tryRemove tryRemove tryRemove removeRecursive deleteTree" {
			t.Errorf("the audit log has %s", got)
		}
		mu.Unlock()

		c.ends(sdk.OK, together(createIfMissing("/a", ""), createIfMissing("/a/b", "")))
		other.events()
		numbered := createIfMissing("/a/n", "")
		numbered.Mode = sdk.ModePersistentSequential
		c.ends(sdk.CodeBadArguments, numbered)
		c.ends(sdk.CodeNoNode, createIfMissing("/x/y", ""))
		c.ends(sdk.CodeBadArguments, removeAll("/", 100))
		c.ends(sdk.CodeBadArguments, removeAll("/zookeeper", 100))
		c.ends(sdk.CodeNotEmpty, together(createIfMissing("/a/c", ""), removeAll("/a", 2)))
		c.ends(sdk.CodeNodeExists, together(tryRemove("/a/b", -1), sdk.Op{Kind: sdk.OpCheckNotExists, Path: "/a", Version: -1}))
		c.ends(sdk.CodeNodeExists, sdk.Op{Kind: sdk.OpCheckNotExists, Path: "/a", Version: 0})
		c.ends(sdk.OK, sdk.Op{Kind: sdk.OpCheckNotExists, Path: "/a", Version: 1})
		stat := c.stat("/a")
		stat.Mtime = -1
		c.ends(sdk.OK, sdk.Op{Kind: sdk.OpCheckStat, Path: "/a", Version: -1, Stat: &stat})
		c.ends(sdk.CodeBadVersion, together(tryRemove("/a/b", -1), sdk.Op{Kind: sdk.OpCheckStat, Path: "/a", Version: -1, Stat: &stat}))

		c.must(sdk.OK, sdk.Op{Kind: sdk.OpCreate, Path: "/a/a", ACL: []sdk.ACL{{Perms: sdk.PermRead, Identity: sdk.Anyone}}})
		c.ends(sdk.CodeNoAuth, removeAll("/a", 100)) // a leaf does not allow it
		other.wasTold("NodeCreated /a/a")
	})
}

func TestKeepersReads(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		_, address := keeperServer(t, core.Config{})
		c, other := connected(t, address).asClickHouse(), connected(t, address)
		c.ends(sdk.OK, together(createIfMissing("/a", ""), createIfMissing("/a/p", "kept"), createIfMissing("/a/p/q", "")))
		c.create("/a/e", sdk.ModeEphemeral)
		c.listsAs(sdk.Op{Kind: sdk.OpFilteredList, Path: "/a"}, "e p")
		c.listsAs(sdk.Op{Kind: sdk.OpFilteredList, Path: "/a", Filter: sdk.EphemeralChildren}, "e")
		c.must(sdk.CodeBadArguments, sdk.Op{Kind: sdk.OpFilteredList, Path: "/a", Filter: 3})
		d := c.listsAs(sdk.Op{Kind: sdk.OpListWithData, Path: "/a", Filter: sdk.PersistentChildren, WithStats: true, WithData: true}, "p").Details
		if !slices.Equal(d.Stats, []sdk.Stat{c.stat("/a/p")}) || len(d.Data) != 1 || string(d.Data[0]) != "kept" {
			t.Errorf("the details are %+v", d)
		}
		c.listsAs(sdk.Op{Kind: sdk.OpListRecursive, Path: "/a", Limit: 1}, "/a/e")

		c.must(sdk.OK, together(
			sdk.Op{Kind: sdk.OpCreate, Path: "/a/private", ACL: []sdk.ACL{{Perms: sdk.PermCreate, Identity: sdk.Anyone}}},
			createIfMissing("/a/private/open", "")))
		c.listsAs(sdk.Op{Kind: sdk.OpListRecursive, Path: "/a", Limit: 9}, "/a/e /a/p /a/p/q")
		c.listsAs(sdk.Op{Kind: sdk.OpListWithData, Path: "/a"}, "e p private")
		var got []string
		for _, r := range c.must(sdk.OK, sdk.Op{Kind: sdk.OpKeeperMultiRead, Ops: []sdk.Op{
			{Kind: sdk.OpListWithData, Path: "/a", WithStats: true, Watch: true},
			{Kind: sdk.OpGetData, Path: "/a/never", Watch: true},
			{Kind: sdk.OpExists, Path: "/a/new", Watch: true},
			{Kind: sdk.OpGetChildren2, Path: "/a/p", Watch: true},
		}}).Result.Multi {
			got = append(got, fmt.Sprintf("%v %d", r.Kind, r.Code))
		}
		if want := []string{"listWithData -102", "getData -101", "exists -101", "getChildren2 0"}; !slices.Equal(got, want) {
			t.Errorf("the results are %q, want %q", got, want)
		}
		for _, path := range []string{"/a/never", "/a/new", "/a/p/r"} {
			other.create(path, sdk.ModePersistent)
		}
		c.wasTold("NodeCreated /a/new", "NodeChildrenChanged /a/p")
	})
}

func TestOnlyKeepersMultiReadMayBeLong(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		_, address := keeperServer(t, core.Config{})
		c, key := connected(t, address), "/"+strings.Repeat("k", 60)
		c.create(key, sdk.ModePersistent)
		scan := sdk.Op{Kind: sdk.OpKeeperMultiRead, Ops: slices.Repeat([]sdk.Op{getOf(key)}, 40_000)} // 3 MB
		c.must(sdk.CodeBadArguments, sdk.Op{Kind: sdk.OpMultiRead, Ops: scan.Ops[:20_000]})
		if results := c.asClickHouse().must(sdk.OK, scan).Result.Multi; len(results) != len(scan.Ops) {
			t.Errorf("%d results", len(results))
		}
		large := createIfMissing("/large", strings.Repeat("x", 3<<20))
		c.must(sdk.CodeBadArguments, large)
		if r := c.must(sdk.OK, together(large, tryRemove(key, -1))).Result.Multi; len(r) != 2 || r[0].Code != sdk.CodeBadArguments {
			t.Errorf("a multi that is too long has the results %+v", r)
		}
		c.reads(key, "")
	})
}

// A rule judges the tree after the write, so it must not see a create or a delete that does not happen.
func TestRulesJudgeWhatKeepersWritesChange(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		_, address := keeperServer(t, core.Config{})
		c := connected(t, address).asClickHouse()
		c.ends(sdk.OK, together(createIfMissing("/w", ""), createIfMissing("/w/a", "60"), createIfMissing("/w/b", "40")))
		c.create("/grove", sdk.ModePersistent)
		c.create("/grove/validators", sdk.ModePersistent)
		rule := createIfMissing("/grove/validators/sum", `{"paths": ["/w/*"], "cel": "after.children(parent).map(p, after.data(p)).sum() == 100"}`)
		c.ends(sdk.CodeBadArguments, rule) // the checks of rules know only plain operations
		rule.Kind = sdk.OpCreate
		c.ends(sdk.OK, rule)

		c.ends(sdk.CodeBadArguments, createIfMissing("/w/c", "1"))
		c.ends(sdk.CodeBadArguments, tryRemove("/w/b", 0))
		c.ends(sdk.CodeBadArguments, removeAll("/w", 3))
		c.ends(sdk.CodeNotEmpty, removeAll("/w", 2))
		c.ends(sdk.OK, createIfMissing("/w/a", "1"))
		c.ends(sdk.OK, tryRemove("/w/b", 7))
		c.ends(sdk.CodeBadArguments, together(tryRemove("/w/b", 7), createIfMissing("/w/c", "40")))
		c.ends(sdk.OK, together(tryRemove("/w/b", 0), createIfMissing("/w/c", "40")))
		c.listsAs(sdk.Op{Kind: sdk.OpFilteredList, Path: "/w"}, "a c")
	})
}

func TestOneOfManyCreatesANodeThatARuleJudges(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		e := newEnsemble(t, core.Config{})
		time.Sleep(10 * time.Second)
		first := connected(t, e.addresses[0])
		first.must(sdk.OK, sdk.Op{Kind: sdk.OpPut, Path: "/w"})
		first.create("/grove", sdk.ModePersistent)
		first.create("/grove/validators", sdk.ModePersistent)
		first.must(sdk.OK, sdk.Op{Kind: sdk.OpCreate, Path: "/grove/validators/text", ACL: sdk.OpenACL(),
			Data: []byte(`{"paths": ["/w/*"], "cel": "newText != 'bad'"}`)})
		var clients []*client
		for _, address := range e.addresses {
			clients = append(clients, connected(t, address).asClickHouse())
		}
		for round := range int32(20) {
			for i, c := range clients {
				c.ask(1000+round, createIfMissing(fmt.Sprint("/w/", round), fmt.Sprint(i)))
			}
			for _, c := range clients {
				if m, _ := c.reply(1000+round, sdk.OpCreateIfNotExists); m.Code != sdk.OK || m.Result.Path != fmt.Sprint("/w/", round) {
					t.Fatalf("round %d: %v, %q", round, m.Code, m.Result.Path)
				}
			}
		}
		if stat := clients[0].stat("/w"); stat.Cversion != 20 {
			t.Errorf("/w has %d changes of its children, want 20", stat.Cversion)
		}
	})
}

// strictHost is a server whose gate requires a login that the frontend does not know of.
type strictHost struct{ *core.Node }

func (h strictHost) Open(ctx context.Context, login sdk.Login) (sdk.Session, error) {
	login.Require = sdk.Requirement{Schemes: []string{"sasl"}}
	return h.Node.Open(ctx, login)
}

func TestGateRefusesAStrangersQuestionForKeeper(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		node, _ := keeperServer(t, core.Config{})
		address, _ := serve(t, strictHost{node}, zookeeper.Config{})
		c := connected(t, address)
		c.must(sdk.CodeNoAuth, getOf(wire.KeeperFlagsPath))
		c.ask(100, together(sdk.Op{Kind: sdk.OpDelete, Path: "/a"}))
		c.ask(101, getOf(wire.KeeperVersionPath)) // the look for /keeper is refused too, while the multi may be open
		if m, _ := c.reply(100, sdk.OpMulti); len(m.Result.Multi) != 1 || m.Result.Multi[0].Code != sdk.CodeNoAuth {
			t.Errorf("the multi gets %v and %v", m.Code, m.Result.Multi)
		}
		if m, _ := c.reply(101, sdk.OpGetData); m.Code != sdk.CodeNoAuth {
			t.Errorf("the second question gets %v", m.Code)
		}

		other := connected(t, address)
		for _, path := range []string{"/a", wire.KeeperFlagsPath, "/a"} {
			other.must(sdk.CodeAuthRequired, getOf(path))
		}
	})
}

func TestLateQuestionForKeeperDoesNotMakeAClientClickHouse(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		_, address := keeperServer(t, core.Config{})
		c := connected(t, address)
		c.must(sdk.CodeNoNode, getOf("/a"))
		c.reads(wire.KeeperFlagsPath, allKeeperFlags)
		c.must(sdk.CodeInvalidACL, sdk.Op{Kind: sdk.OpCreate, Path: "/a"})
	})
}

// The Go client of 0.4.0 asks for the flags as ClickHouse does, if that is the first read of its program.
func TestGrovesOwnOperationsKeepTheirCodes(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		_, address := keeperServer(t, core.Config{})
		put := sdk.Op{Kind: sdk.OpPut, Path: "/leased", Lease: 99}
		for _, op := range []sdk.Op{{Kind: sdk.OpRenewLease, Lease: 99}, together(put)} {
			connected(t, address).ends(sdk.CodeNoLease, op)
			c := connected(t, address).asClickHouse()
			c.ends(sdk.CodeNoLease, op)
			c.must(sdk.CodeInvalidACL, sdk.Op{Kind: sdk.OpCreate, Path: "/a"})
		}
	})
}

func TestFullQuotaIsBadArgumentsForClickHouse(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		_, address := keeperServer(t, core.Config{})
		c, other := connected(t, address).asClickHouse(), connected(t, address)
		other.create("/full", sdk.ModePersistent)
		other.create("/zookeeper/quota/full", sdk.ModePersistent)
		other.must(sdk.OK, sdk.Op{
			Kind: sdk.OpCreate, Path: "/zookeeper/quota/full/zookeeper_limits", ACL: sdk.OpenACL(), Data: []byte("count=-1,bytes=-1=;countHardLimit=1"),
		})
		other.create("/zookeeper/quota/full/zookeeper_stats", sdk.ModePersistent)
		create := sdk.Op{Kind: sdk.OpCreate, Path: "/full/a", ACL: sdk.OpenACL()}
		other.ends(sdk.CodeQuotaExceeded, create)
		c.ends(sdk.CodeBadArguments, create)
		c.ends(sdk.CodeBadArguments, together(createIfMissing("/full", ""), create))
	})
}

func TestClickHouseWithoutARequiredLoginGetsNoAuth(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		address := serving(t, core.Config{}, zookeeper.Config{Require: []string{"digest"}})
		connected(t, address).must(sdk.CodeNoAuth, getOf(wire.KeeperFlagsPath))
		connected(t, address).must(sdk.CodeAuthRequired, getOf("/other"))
		if m, _ := connected(t, address).do(wire.XidGrove, getOf(wire.KeeperFlagsPath)); m.Code != sdk.CodeAuthRequired {
			t.Errorf("Grove's own client gets %v", m.Code)
		}
	})
}

// ClickHouse logs in before it asks for the flags, so no foreign client may get a code that ClickHouse does not know.
func TestOnlyGrovesClientIsToldOfTooManySessions(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		node, _ := keeperServer(t, core.Config{MaxUserSessions: 1})
		var log lineCounter
		address, _ := serve(t, node, zookeeper.Config{Logger: slog.New(slog.NewTextHandler(&log, nil))})
		secret, hash := access.NewToken()
		for _, r := range []access.Request{{Do: access.AddAccount, Name: "ch"}, {Do: access.AddToken, Name: "ch", TokenHash: hash}} {
			if _, err := node.Access(t.Context(), sdk.Operator{Identities: []sdk.Identity{sdk.Super}}, r); err != nil {
				t.Fatal(err)
			}
		}
		login := sdk.Op{Kind: sdk.OpAuth, Scheme: sdk.SchemeDigest, Data: []byte("ch:" + secret)}
		connected(t, address).must(sdk.OK, login)
		time.Sleep(5 * time.Second)

		second := connected(t, address)
		second.ask(wire.XidAuth, login)
		second.expectClosed()
		expectLogged(t, &log, "setting=session.max_per_user")
		if m, _ := connected(t, address).do(wire.XidGrove, login); m.Code != sdk.CodeQuotaExceeded {
			t.Errorf("Grove's own client gets %v", m.Code)
		}
	})
}

func expectLogged(t *testing.T, log *lineCounter, words string) {
	t.Helper()
	synctest.Wait()
	if !strings.Contains(log.String(), words) {
		t.Errorf("the log lacks %q: %s", words, log.String())
	}
}

func TestLogNamesTheSettingsThatClickHouseMustTurnOff(t *testing.T) {
	for version, setting := range map[int32]string{11: "use_xid_64", 12: "pass_opentelemetry_tracing_context"} {
		simtest.Run(t, func(t *testing.T) {
			var log lineCounter
			address, _ := serve(t, newFakeHost(), zookeeper.Config{Logger: slog.New(slog.NewTextHandler(&log, nil))})
			c := dial(t, address)
			c.write(wire.AppendConnectRequest(nil, &wire.ConnectRequest{ProtocolVersion: version, TimeoutMillis: 30000}))
			c.expectClosed()
			expectLogged(t, &log, setting)
		})
	}
}

func TestKeeperHasLoneChecksAndEmptyACLs(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		_, address := keeperServer(t, core.Config{})
		c, other := connected(t, address).asClickHouse(), connected(t, address)
		other.must(sdk.CodeInvalidACL, sdk.Op{Kind: sdk.OpCreate, Path: "/a"})
		c.ends(sdk.OK, sdk.Op{Kind: sdk.OpCreate, Path: "/a"})
		c.ends(sdk.OK, together(sdk.Op{Kind: sdk.OpCreateIfNotExists, Path: "/a/b"}))
		c.ends(sdk.OK, sdk.Op{Kind: sdk.OpSetACL, Path: "/a", Version: sdk.AnyVersion})
		if acl := other.must(sdk.OK, sdk.Op{Kind: sdk.OpGetACL, Path: "/a/b"}).Result.ACL; !slices.Equal(acl, sdk.OpenACL()) {
			t.Errorf("the ACL is %v", acl)
		}

		for want, check := range map[sdk.Code]sdk.Op{sdk.OK: {Path: "/a"}, sdk.CodeBadVersion: {Path: "/a", Version: 1}, sdk.CodeNoNode: {Path: "/x"}} {
			check.Kind = sdk.OpCheck
			c.ask(1, check)
			if h, body := c.answer(); h.Code != want || len(body) != 0 {
				t.Errorf("a check gets %v and %x, want %v", h.Code, body, want)
			}
		}
		other.must(sdk.CodeUnimplemented, sdk.Op{Kind: sdk.OpCheck, Path: "/a"})
		other.expectClosed()
	})
}

// ClickHouse inserts too many rows at once. It gets a result for each operation, and the server does not decode them.
func TestLongMultiOfClickHouseIsRefusedCheaply(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		_, address := keeperServer(t, core.Config{Audit: func(*core.Audited) {}})
		c := connected(t, address).asClickHouse()
		ops := append(slices.Repeat([]sdk.Op{tryRemove("/a", -1)}, 150_000),
			createIfMissing("/a", "data"), removeAll("/a", 9), sdk.Op{Kind: sdk.OpSetData, Path: "/a"},
			sdk.Op{Kind: sdk.OpCreateTTL, Path: "/a", Mode: sdk.ModeTTL, TTL: 1, ACL: sdk.OpenACL()},
			sdk.Op{Kind: sdk.OpCheckStat, Path: "/a", Stat: new(sdk.Stat)}, sdk.Op{Kind: sdk.OpCheck, Path: "/a"})
		frame, err := wire.AppendRequest(nil, 100, new(together(ops...)))
		if err != nil {
			t.Fatal(err)
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		c.write(frame)
		h, body := c.answer()
		runtime.ReadMemStats(&after)
		if took := after.TotalAlloc - before.TotalAlloc; took > 20*uint64(len(frame)) {
			t.Errorf("a request of %d bytes has allocated %d", len(frame), took)
		}
		var m sdk.Message
		err = wire.DecodeReply(h, sdk.OpMulti, body, &m)
		results := m.Result.Multi
		if err != nil || len(results) != len(ops) {
			t.Fatalf("%d results for %d operations: %v, %v", len(results), len(ops), m.Code, err)
		}
		if first, last := results[0], results[len(ops)-1]; first.Code != sdk.CodeBadArguments || last.Code != sdk.CodeRuntimeInconsistency {
			t.Errorf("the results are %v, and in the end %v", first.Code, last.Code)
		}
		c.ends(sdk.OK, createIfMissing("/a", ""))
	})
}
