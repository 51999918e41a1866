package core

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/question"
	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/sdktest"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
	jute "github.com/grove-coordination/grove/sdk/shared/wire"
)

func TestNodeIsAHost(t *testing.T) {
	// The suite has subtests, which cannot run on virtual time.
	sdktest.TestHost(t, func(t *testing.T) sdk.Host { return openNode(t, Config{ID: "n1", PeerListener: simtest.Listen(t)}) })
}

func TestRestartKeepsWhatWasAcknowledged(t *testing.T) {
	simulate(t, func(t *testing.T) {
		dir := t.TempDir()
		n := openNode(t, Config{ID: "n1", Dir: dir})
		c := openClient(t, n, sdk.Login{})
		for i := range 100 {
			c.must(create(fmt.Sprintf("/n%d", i), "x"))
		}
		owned := c.must(sdk.Op{Kind: sdk.OpCreate2, Path: "/own", Mode: sdk.ModeEphemeral, ACL: sdk.OpenACL()})
		if err := n.Close(); err != nil {
			t.Fatal(err)
		}
		n = openNode(t, Config{ID: "n1", Dir: dir})
		info := c.Info()
		again := openClient(t, n, sdk.Login{SessionID: info.ID, Password: info.Password[:], LastZxid: owned.Zxid})
		if children := again.must(sdk.Op{Kind: sdk.OpGetChildren, Path: "/"}).Result.Children; len(children) != 102 {
			t.Errorf("%d children of / after the restart, want 102", len(children))
		}
		if stat := again.must(sdk.Op{Kind: sdk.OpExists, Path: "/own"}).Result.Stat; stat != owned.Result.Stat {
			t.Errorf("ephemeral node is %+v, was %+v", stat, owned.Result.Stat)
		}
		again.must(set("/n0", "written in the new epoch"))
	})
}

func TestSilentSessionExpires(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", MinTimeout: 20 * time.Millisecond, Tick: 5 * time.Millisecond})
		silent := openClient(t, n, sdk.Login{})
		silent.must(sdk.Op{Kind: sdk.OpCreate, Path: "/own", Mode: sdk.ModeEphemeral, ACL: sdk.OpenACL()})
		watcher := openClient(t, n, sdk.Login{})
		watcher.must(sdk.Op{Kind: sdk.OpExists, Path: "/own", Watch: true})
		info := silent.Info() // the timeout becomes short only now, or the session could expire before the watch is set
		silent = openClient(t, n, sdk.Login{SessionID: info.ID, Password: info.Password[:], Timeout: 50 * time.Millisecond})
		dst := make([]sdk.Message, 1)
		if _, err := watcher.Next(within(t), dst); err != nil || dst[0].Event == nil || dst[0].Event.Kind != sdk.EventDeleted {
			t.Fatalf("%+v, %v; want the deletion of /own", dst[0], err)
		}
		if _, err := silent.try(get("/")); !errors.Is(err, sdk.ErrSessionClosed) {
			t.Errorf("expired session: %v", err)
		}
		if _, err := n.Open(within(t), sdk.Login{SessionID: info.ID, Password: info.Password[:]}); !errors.Is(err, sdk.ErrNoSession) {
			t.Errorf("resuming it: %v", err)
		}
	})
}

// A wrong password does not disturb the session's present connection; the right one takes its place.
func TestResumeReplacesConnection(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		c := openClient(t, n, sdk.Login{})
		info := c.Info()
		if _, err := n.Open(within(t), sdk.Login{SessionID: info.ID, Password: make([]byte, sdk.PasswordLen)}); !errors.Is(err, sdk.ErrNoSession) {
			t.Fatalf("wrong password: %v", err)
		}
		c.must(create("/a", ""))
		again := openClient(t, n, sdk.Login{SessionID: info.ID, Password: info.Password[:]})
		if _, err := c.try(create("/b", "")); !errors.Is(err, sdk.ErrSessionClosed) {
			t.Errorf("old connection: %v", err)
		}
		again.must(create("/c", ""))
	})
}

func TestClientFromTheFutureIsRefused(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		if _, err := n.Open(within(t), sdk.Login{LastZxid: 1 << 62}); !errors.Is(err, sdk.ErrAhead) {
			t.Errorf("%v, want %v", err, sdk.ErrAhead)
		}
	})
}

func TestDataFolderIsOneNodesAlone(t *testing.T) {
	simulate(t, func(t *testing.T) {
		dir := t.TempDir()
		n := openNode(t, Config{ID: "n1", Dir: dir})
		if _, err := Open(Config{ID: "n1", Dir: dir, PeerListener: listen(t)}); err == nil || !strings.Contains(err.Error(), "held by another process") {
			t.Errorf("opened twice: %v", err)
		}
		if err := n.Close(); err != nil {
			t.Fatal(err)
		}
		if _, err := Open(Config{ID: "n2", Dir: dir, PeerListener: listen(t)}); err == nil || !strings.Contains(err.Error(), `belongs to node "n1"`) {
			t.Errorf("opened as another node: %v", err)
		}
	})
}

func TestSnapshotRestoresTheSameState(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		awaitLevel(t, n)
		c := openClient(t, n, sdk.Login{})
		for i := range 50 {
			c.must(create(fmt.Sprintf("/n%02d", i), strings.Repeat("x", i)))
		}
		c.must(sdk.Op{Kind: sdk.OpDelete, Path: "/n07", Version: sdk.AnyVersion})
		before := capture(t, n)
		other := openNode(t, Config{ID: "n2"})
		awaitLevel(t, other)
		bystander := openClient(t, other, sdk.Login{})
		synctest.Wait() // a new node writes records itself
		if err := (machine{other}).Restore(bytes.NewReader(before)); err != nil {
			t.Fatal(err)
		}
		if after := capture(t, other); !bytes.Equal(before, after) {
			t.Error("the restored state encodes differently")
		}
		if _, err := bystander.try(get("/")); !errors.Is(err, sdk.ErrSessionClosed) {
			t.Errorf("a client of the node that was restored: %v", err)
		}
		for _, damaged := range [][]byte{nil, before[:len(before)-1], append([]byte("x"), before[1:]...), flip(before, len(before)/2)} {
			if err := (machine{other}).Restore(bytes.NewReader(damaged)); err == nil {
				t.Error("a damaged snapshot was restored")
			}
		}
		if after := capture(t, other); !bytes.Equal(before, after) {
			t.Error("a damaged snapshot has changed the state")
		}
	})
}

func capture(t *testing.T, n *Node) []byte {
	t.Helper()
	s, err := machine{n}.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	defer s.Release()
	var out bytes.Buffer
	if _, err := s.WriteTo(&out); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func flip(data []byte, at int) []byte {
	c := bytes.Clone(data)
	c[at] ^= 1
	return c
}

// members makes the listeners and the member list of a cluster.
func members(t *testing.T, ids ...string) ([]net.Listener, []cluster.Member) {
	t.Helper()
	listeners, list := make([]net.Listener, len(ids)), make([]cluster.Member, len(ids))
	for i, id := range ids {
		listeners[i] = listen(t)
		list[i] = cluster.Member{ID: id, Addr: listeners[i].Addr().String()}
	}
	return listeners, list
}

func TestLeasesAreSwept(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", Sweep: 5 * time.Millisecond})
		c := openClient(t, n, sdk.Login{})
		c.must(sdk.Op{Kind: sdk.OpCreateContainer, Path: "/box", Mode: sdk.ModeContainer, ACL: sdk.OpenACL()})
		c.must(sdk.Op{Kind: sdk.OpCreateTTL, Path: "/brief", Mode: sdk.ModeTTL, TTL: 20, ACL: sdk.OpenACL()})
		c.must(sdk.Op{Kind: sdk.OpCreateTTL, Path: "/long", Mode: sdk.ModeTTL, TTL: 1<<40 - 1, ACL: sdk.OpenACL()})
		c.must(create("/box/last", ""))
		c.must(sdk.Op{Kind: sdk.OpDelete, Path: "/box/last", Version: sdk.AnyVersion})
		await(t, "the container and the short-lived node are gone", func() bool {
			return n.Counts().Swept == 2
		})
		for path, want := range map[string]sdk.Code{"/box": sdk.CodeNoNode, "/brief": sdk.CodeNoNode, "/long": sdk.OK} {
			if m := c.ask(sdk.Op{Kind: sdk.OpExists, Path: path}); m.Code != want {
				t.Errorf("%s: %v, want %v", path, m.Code, want)
			}
		}
	})
}

// Writes go on while a snapshot is being written, and what it holds is the state as it was captured.
func TestSnapshotIsOfOneMoment(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		awaitLevel(t, n)
		c := openClient(t, n, sdk.Login{})
		for i := range 200 {
			c.must(create(fmt.Sprintf("/n%03d", i), "before"))
		}
		synctest.Wait() // a new node writes records itself
		want := capture(t, n)
		s, err := machine{n}.Snapshot()
		if err != nil {
			t.Fatal(err)
		}
		defer s.Release()
		for i := range 200 {
			c.must(set(fmt.Sprintf("/n%03d", i), "after"))
		}
		c.must(sdk.Op{Kind: sdk.OpDelete, Path: "/n007", Version: sdk.AnyVersion})
		c.must(create("/new", ""))
		var got bytes.Buffer
		if _, err := s.WriteTo(&got); err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(got.Bytes(), want) {
			t.Error("the snapshot holds something of what came after it")
		}
	})
}

// wired returns a server whose parts are connected to a log, but do not run.
func wired(t testing.TB, cfg Config, l log) *Node {
	t.Helper()
	cfg.ID, cfg.Dir = "n1", "unused"
	if err := cfg.applyDefaultsAndValidate(); err != nil {
		t.Fatal(err)
	}
	n := wire(t.Context(), cfg)
	n.log.log = l
	n.store.Update(func(m *fsm.Machine) { m.Level = feature.Floor })
	t.Cleanup(n.door.Close)
	return n
}

func readSnapshot(r io.Reader) (*fsm.State, error) {
	return fsm.ReadSnapshot(r, feed.Default(), func(size int) []byte { return make([]byte, size) })
}

func TestEverywhere(t *testing.T) {
	for address, want := range map[string]string{
		"": "", "[::]:2181": "0.0.0.0:2181", ":2181": "0.0.0.0:2181", "0.0.0.0:2181": "0.0.0.0:2181", "[::1]:2181": "[::1]:2181", "zk1:2181": "zk1:2181",
	} {
		if got := everywhere(address); got != want {
			t.Errorf("%q: %q, want %q", address, got, want)
		}
	}
	c := Config{ID: "n1", Dir: "d", Clients: "[::]:2181"}
	if err := c.applyDefaultsAndValidate(); err != nil || c.Clients != "0.0.0.0:2181" {
		t.Errorf("%q, %v", c.Clients, err)
	}
}

// Every question that package question names has a handler, and no two have the same name.
func TestEveryQuestionHasAHandler(t *testing.T) {
	source, err := os.ReadFile("replica/question/question.go")
	if err != nil {
		t.Fatal(err)
	}
	handlers := questions(wired(t, Config{}, nil))
	declared := regexp.MustCompile(`(?m)^\t(\w+) +Name = "(.*?)"`).FindAllSubmatch(source, -1)
	for _, d := range declared {
		if handlers[question.Name(d[2])] == nil {
			t.Errorf("question.%s has no handler in core/wire.go", d[1])
		}
	}
	if !t.Failed() && len(declared) != len(handlers) {
		t.Errorf("%d constants in core/replica/question/question.go have %d names", len(declared), len(handlers))
	}
}

// An operator reaches the plugins of three members through one. Only n2 has the frontend, and later n3 is down.
func TestFrontendRequestsReachTheMembers(t *testing.T) {
	simulate(t, func(t *testing.T) {
		listeners, list := members(t, "n1", "n2", "n3")
		audit := new(auditLog)
		var restarted sync.Map
		var nodes []*Node
		for i, m := range list {
			nodes = append(nodes, openQuiet(t, Config{
				ID: m.ID, PeerListener: listeners[i], Members: list, Super: []sdk.Identity{boss}, Audit: audit.add,
				Frontends: func(r FrontendRequest) MemberFrontends {
					if r.Do == "list" {
						return MemberFrontends{Frontends: []FrontendState{{Name: "lines", LastError: "private"}}}
					}
					restarted.Store(m.ID, true)
					return MemberFrontends{Lacks: m.ID != "n2" || r.Name != "lines"}
				},
			}))
		}
		awaitNewCluster(t, nodes)
		ask := func(request FrontendRequest, who ...sdk.Identity) (reply FrontendReply, code sdk.Code) {
			t.Helper()
			await(t, "an answer", func() bool { // an election ends the session
				session, err := nodes[0].Open(within(t), sdk.Login{Identities: who, Timeout: patience})
				if err != nil {
					return false
				}
				defer session.Close()
				m, err := sdk.NewCaller(session).Call(within(t), sdk.Op{Kind: sdk.OpReconfig, Members: new(request.Reshape())})
				code = m.Code
				return err == nil && (code != sdk.OK || json.Unmarshal(m.Result.Data, &reply) == nil)
			})
			return reply, code
		}

		restart := FrontendRequest{Do: "restart", Name: "lines"}
		_, code := ask(restart)
		if _, done := restarted.Load("n1"); done || code != sdk.CodeNoAuth {
			t.Errorf("a restart without a login: %v", code)
		}
		for want, who := range map[string][]sdk.Identity{"": nil, "private": {boss}} {
			if reply, _ := ask(FrontendRequest{Do: "list"}, who...); len(reply.Members) != 3 || reply.Members[2].Frontends[0].LastError != want {
				t.Errorf("the list of %v: %+v", who, reply)
			}
		}
		expect := func(request FrontendRequest, want string) {
			t.Helper()
			if reply, code := ask(request, boss); code != sdk.OK || !strings.HasPrefix(reply.Error, want) || want == "" && reply.Error != "" {
				t.Errorf("%+v: %v, %+v, want %q", request, code, reply, want)
			}
		}
		expect(FrontendRequest{Do: "restart", Name: "lines", Member: "n2"}, "")
		if _, done := restarted.Load("n3"); done {
			t.Error("a request for n2 has reached n3")
		}
		expect(restart, "")
		expect(FrontendRequest{Do: "restart", Name: "/bin/sh"}, `n1, n2, n3: no frontend has the name "/bin/sh"`)
		expect(FrontendRequest{Do: "reload", Member: "n9"}, "n9 is not a member")
		_ = nodes[2].Close()
		expect(restart, "n3: it cannot be reached")

		audit.mu.Lock()
		defer audit.mu.Unlock()
		for _, want := range []string{
			"anybody: frontend restart lines on all members: failed -102", "boss: frontend restart lines on n2: done",
			"boss: frontend restart lines on all members: failed 0",
		} {
			if !slices.Contains(audit.lines, want) {
				t.Errorf("audited %q, and not %q", audit.lines, want)
			}
		}
	})
}

// requestKinds returns the kinds that have a row in the table of operations, and that a client can send.
func requestKinds() (kinds []sdk.OpKind) {
	for kind := sdk.OpCloseSession; kind < 1<<16; kind++ {
		if kind.Info().Name != "" && kind != sdk.OpError {
			kinds = append(kinds, kind)
		}
	}
	return kinds
}

// keepFields returns a copy of full with only the fields that a row's set has. page names the fields for which Page stands.
func keepFields[T any](t *testing.T, full T, set any, page ...string) (kept T) {
	for field, has := range reflect.ValueOf(set).Fields() {
		names := []string{field.Name}
		if field.Name == "Page" {
			names = page
		}
		for _, name := range names {
			if value := reflect.ValueOf(full).FieldByName(name); !value.IsValid() || value.IsZero() {
				t.Fatalf("this test has no sample of the field %s", name)
			} else if has.Bool() {
				reflect.ValueOf(&kept).Elem().FieldByName(name).Set(value)
			}
		}
	}
	return kept
}

// sampleRequest returns a request with all fields of a kind's row, in a multi if it cannot stand alone.
func sampleRequest(t *testing.T, kind sdk.OpKind) sdk.Op {
	part := sdk.Op{Kind: sdk.OpDelete, Path: "/part"}
	if kind.Info().Reads {
		part.Kind = sdk.OpGetData
	}
	op := keepFields(t, sdk.Op{
		Path: "/a", Data: []byte("data"), ACL: sdk.OpenACL(), Mode: sdk.ModePersistentSequential, TTL: 3000, Version: 4, Watch: true,
		Type: sdk.WatchRecursive, Scheme: "digest", Watches: &sdk.Watches{RelativeZxid: 5, Data: []string{"/w"}}, Ops: []sdk.Op{part},
		Members: &sdk.Reshape{Leaving: "n9", Version: 6}, Sequence: 7, Zxid: 8, Lease: 9, Parents: sdk.ModeContainer,
		Revisions: sdk.Revisions{Created: 10, Modified: 11, Writes: 12}, After: "b", Limit: 13,
		Filter: sdk.EphemeralChildren, WithStats: true, WithData: true, Stat: &sdk.Stat{
			Czxid: 1, Mzxid: 2, Ctime: 3, Mtime: 4, Version: 5, Cversion: 6, Aversion: 7, EphemeralOwner: 8, DataLength: 9, NumChildren: 10, Pzxid: -1,
		},
		Keys: &sdk.KeyTxn{Else: []sdk.KeyStep{{Kind: sdk.KeyPut, Span: sdk.KeySpan{Start: "k"}, Data: []byte("v")}}},
	}, kind.Info().Request, "After", "Limit")
	if op.Kind = kind; kind.InMulti() && !kind.Writes() {
		return sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{op}}
	}
	return op
}

func TestTheWireCarriesTheFieldsOfEachRow(t *testing.T) {
	for _, kind := range requestKinds() {
		sent, got := sampleRequest(t, kind), sdk.Op{}
		frame, err := jute.AppendRequest(nil, 1, &sent)
		if kind == sdk.OpKeys { // it would let a client read whatever the ACLs say
			if read := jute.DecodeRequest(kind, nil, &got); err == nil || !errors.Is(read, sdk.CodeUnimplemented) {
				t.Errorf("the wire carries a transaction on keys: %v, %v", err, read)
			}
			continue
		}
		if err == nil {
			h, body, _ := jute.DecodeRequestHeader(frame[4:])
			if err = jute.DecodeRequest(h.Kind, body, &got); kind.Info().Keeper {
				if err == nil && got.Kind == kind {
					t.Errorf("a client of ZooKeeper can send %v", kind)
				}
				err = jute.DecodeKeeperRequest(h.Kind, body, &got)
			}
		}
		if err != nil || !reflect.DeepEqual(got, sent) {
			t.Errorf("%v: sent %+v, got %+v, %v", kind, sent, got, err)
		}

		reply, read := sdk.Message{Kind: sent.Kind}, sdk.Message{}
		reply.Result = keepFields(t, sdk.Result{
			Path: "/a", Data: []byte("data"), ACL: sdk.OpenACL(), Children: []string{"b"}, Stat: sdk.Stat{Czxid: 1},
			Attributes: &sdk.Attributes{TTL: 2}, Count: 3, Multi: []sdk.OpResult{{Kind: sdk.OpGetData, Data: []byte("part")}},
			Who: []sdk.Identity{sdk.Anyone}, Details: &sdk.ChildDetails{Stats: []sdk.Stat{{Pzxid: 4}}, Data: [][]byte{nil}},
		}, sent.Kind.Info().Reply, "Multi")
		body := jute.AppendReply(nil, 1, &reply)[20:] // after the length, the xid, the zxid and the code
		if err := jute.DecodeReply(jute.ReplyHeader{}, sent.Kind, body, &read); err != nil || !reflect.DeepEqual(read, reply) {
			t.Errorf("%v: replied %+v, got %+v, %v", kind, reply, read, err)
		}
	}
}

func TestTheLogStoresTheFieldsOfEachRow(t *testing.T) {
	for _, kind := range requestKinds() {
		if op := sampleRequest(t, kind); op.Kind.Writes() {
			got, err := txn.Decode(txn.Append(nil, &txn.Txn{Kind: txn.Write, Op: op}))
			if err != nil || !reflect.DeepEqual(got.Op, op) {
				t.Errorf("%v: stored %+v, got %+v, %v", kind, op, got.Op, err)
			}
		}
	}
}

func TestTheServerCarriesOutEachRow(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		awaitLevel(t, n)
		for _, kind := range requestKinds() {
			reply := openClient(t, n, sdk.Login{}).ask(sampleRequest(t, kind))
			if len(reply.Result.Multi) > 0 {
				reply.Code = reply.Result.Multi[0].Code
			}
			if reply.Code == sdk.CodeUnimplemented || reply.Code == sdk.CodeMarshallingError {
				t.Errorf("%v has a row, but no code in the tree or the session: %v", kind, reply.Code)
			}
		}
	})
}

// On nodes that allow one permission each, an operation gets CodeNoAuth unless that is a permission of its row.
func TestTheTreeAsksForThePermissionOfEachRow(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", Super: []sdk.Identity{boss}})
		awaitLevel(t, n)
		owner, stranger := openClient(t, n, sdk.Login{}).asBoss(), openClient(t, n, sdk.Login{})
		for _, kind := range requestKinds() {
			info := kind.Info()
			if info.Perm == 0 || !info.Request.Path {
				continue
			}
			for _, perms := range []sdk.Perm{info.Perm, sdk.PermAll &^ info.Perm} {
				owner.ask(sdk.Op{Kind: sdk.OpDeleteTree, Path: "/p"})
				decides, acl := "/p/a", []sdk.ACL{{Perms: perms, Identity: sdk.Anyone}}
				if info.OnParent {
					decides = "/p"
				}
				owner.must(sdk.Op{Kind: sdk.OpPut, Path: "/p/a", ACL: []sdk.ACL{{Identity: sdk.Anyone}}})
				if info.Request.Revisions { // the root of a counted subtree decides
					owner.must(sdk.Op{Kind: sdk.OpCountRevisions, Path: "/p/a"})
				}
				owner.must(sdk.Op{Kind: sdk.OpSetACL, Path: decides, ACL: acl, Version: sdk.AnyVersion})

				op := sdk.Op{Kind: kind, Path: "/p/a", ACL: sdk.OpenACL(), Revisions: sdk.Revisions{Modified: 5}, Stat: new(sdk.Stat)}
				switch kind {
				case sdk.OpCreateTTL:
					op.Mode, op.TTL = sdk.ModeTTL, 1000
				case sdk.OpCreateContainer:
					op.Mode = sdk.ModeContainer
				}
				if info.InMulti {
					op = sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{op}}
				}
				reply := stranger.ask(op)
				if info.InMulti && len(reply.Result.Multi) > 0 {
					reply.Code = reply.Result.Multi[0].Code
				}
				if refused := reply.Code == sdk.CodeNoAuth; refused == (perms == info.Perm) {
					t.Errorf("%v with the permissions %05b on %s: %v", kind, perms, decides, reply.Code)
				}
			}
		}
	})
}

// life is what clients have seen in one life of a server.
type life struct {
	session sdk.SessionInfo // opened before the data was copied
	last    int64           // the newest zxid
}

// live starts a server on a folder and lets a client write until it has seen some more zxids.
func live(t *testing.T, dir string, login sdk.Login, writes int) life {
	t.Helper()
	n := openNode(t, Config{ID: "n1", Dir: dir})
	awaitLevel(t, n)
	c := openClient(t, n, login)
	c.must(create("/node", ""))
	for range writes {
		c.must(set("/node", "x"))
	}
	seen := life{c.Info(), c.must(sdk.Op{Kind: sdk.OpExists, Path: "/"}).Zxid}
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	return seen
}

// A server that goes back to earlier data gives no zxid again that a client has seen. Clients that have seen newer ones
// connect, and sessions from before are over: their locks and caches come from a history that was replaced. Who follows the
// changes is told that some are missing.
func TestGoingBackReusesNoZxid(t *testing.T) {
	for name, back := range map[string]func(t *testing.T, lost, copied string){
		"copied folder": func(t *testing.T, lost, copied string) {
			if err := os.CopyFS(lost, os.DirFS(copied)); err != nil {
				t.Fatal(err)
			}
		},
		"begun again": func(*testing.T, string, string) {},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				dir, copied := filepath.Join(t.TempDir(), "data"), filepath.Join(t.TempDir(), "copy")
				before := live(t, dir, sdk.Login{}, 3)
				if err := os.CopyFS(copied, os.DirFS(dir)); err != nil {
					t.Fatal(err)
				}
				n := openNode(t, Config{ID: "n1", Dir: dir})
				c := openClient(t, n, sdk.Login{SessionID: before.session.ID, Password: before.session.Password[:], LastZxid: before.last})
				c.must(sdk.Op{Kind: sdk.OpCreate, Path: "/lock", Mode: sdk.ModeEphemeral, ACL: sdk.OpenACL()})
				lost := c.must(create("/lost", "")).Zxid
				if err := errors.Join(n.Close(), os.RemoveAll(dir)); err != nil {
					t.Fatal(err)
				}
				back(t, dir, copied)
				time.Sleep(time.Second) // the next epoch comes from the clock

				n = openNode(t, Config{ID: "n1", Dir: dir})
				awaitLevel(t, n)
				await(t, "clients that have seen more can connect", func() bool { return n.store.Zxid() > lost })
				if _, err := n.Open(within(t), sdk.Login{SessionID: before.session.ID, Password: before.session.Password[:], LastZxid: lost}); !errors.Is(err, sdk.ErrNoSession) {
					t.Errorf("a session of the replaced history: %v, want %v", err, sdk.ErrNoSession)
				}
				await(t, "the session has ended", func() bool { s, _ := n.Status(t.Context()); return s.Sessions == 0 })
				c = openClient(t, n, sdk.Login{LastZxid: lost})
				if made := c.must(create("/again", "")).Zxid; made <= lost {
					t.Errorf("a change after going back has zxid %#x, and clients have seen %#x", made, lost)
				}
				if _, err := n.Follow(t.Context(), sdk.Following{From: lost}); !errors.Is(err, sdk.ErrCompacted) {
					t.Errorf("follow from the replaced history: %v, want %v", err, sdk.ErrCompacted)
				}
				if name == "copied folder" {
					if _, err := n.Follow(t.Context(), sdk.Following{From: before.last}); err != nil {
						t.Errorf("follow from a zxid that both histories have: %v", err)
					}
				}
			})
		})
	}
}

// A node loses a write of its tree, as a fault of its memory or of this program could cause. The comparison finds the node,
// and it copies the data of the leader. A leader that differs hands the leadership over first.
func TestNodeWithOtherDataCopiesTheLeader(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, nil)
		awaitLevel(t, c.nodes[0]) // below it the members compare nothing
		client := openClient(t, c.nodes[0], sdk.Login{})
		client.must(sdk.Op{Kind: sdk.OpCreate, Path: "/a", Data: []byte("right"), ACL: sdk.OpenACL()})
		c.agree()
		for _, who := range []string{"a follower", "the leader"} {
			leader, followers := c.leader()
			differs := c.nodes[leader]
			if who == "a follower" {
				differs = c.nodes[followers[0]]
			}
			damage(t, differs)
			var compared time.Time
			await(t, who+" has the right data again", func() bool {
				if time.Since(compared) > 5*time.Second { // as the chores do, because a comparison may be lost
					compared = time.Now()
					c.nodes[leader].chores.comparer.compare()
				}
				differs.sessions.lock.RLock()
				defer differs.sessions.lock.RUnlock()
				data, _, _, _ := differs.sessions.state.Tree.Get("/a")
				return string(data) == "right" && differs.leadership.NotServing() == nil
			})
			c.agree()
		}
	})
}

// digestCounter is a log that counts the proposals of a comparer.
type digestCounter struct {
	log
	digests atomic.Int32
}

func (c *digestCounter) Propose([]byte) error {
	c.digests.Add(1)
	return nil
}

// Comparisons begin faster than a member computes digests. It gives up all but the last.
func TestNextComparisonEndsTheEarlierDigest(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		openClient(t, n, sdk.Login{}).must(create("/a", "data"))
		counter, c := new(digestCounter), &comparer{choreBase: n.chores.comparer.choreBase, ctx: t.Context()}
		c.proposer = &proposer{log: counter}
		n.store.Update(func(*fsm.Machine) {
			for index := range uint64(5) {
				c.begin(100 + index)
			}
		})
		c.digesting.Wait()
		if got := counter.digests.Load(); got != 1 {
			t.Errorf("the member has finished %d digests", got)
		}
	})
}

// damage changes the data of /a on one node.
func damage(t *testing.T, n *Node) {
	t.Helper()
	n.sessions.lock.Lock()
	defer n.sessions.lock.Unlock()
	stat, _ := n.sessions.state.Tree.Stat("/a")
	op := sdk.Op{Kind: sdk.OpSetData, Path: "/a", Data: []byte("wrong"), Version: sdk.AnyVersion}
	if _, code, _ := n.sessions.state.Tree.Write(tree.Stamp{Zxid: stat.Mzxid, Time: stat.Mtime}, tree.Actor{Identities: []sdk.Identity{sdk.Super}}, &op, nil); code != sdk.OK {
		t.Fatal(code)
	}
}

// Two members that differ have no majority that could tell which of them is right: both continue to serve.
func TestNoMajorityOfDigests(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, nil)
		awaitLevel(t, c.nodes[0]) // below it the members compare nothing
		openClient(t, c.nodes[0], sdk.Login{}).must(sdk.Op{Kind: sdk.OpCreate, Path: "/a", Data: []byte("right"), ACL: sdk.OpenACL()})
		c.agree()
		leader, followers := c.leader()
		c.stop(followers[0])
		damage(t, c.nodes[followers[1]])
		c.nodes[leader].chores.comparer.compare()
		for _, i := range []int{leader, followers[1]} {
			n := c.nodes[i]
			await(t, "the node knows both digests", func() bool {
				n.sessions.lock.RLock()
				defer n.sessions.lock.RUnlock()
				return len(n.chores.comparer.digests) == 2
			})
			if err := n.leadership.NotServing(); err != nil {
				t.Errorf("%s does not serve: %v", n.cfg.ID, err)
			}
		}
	})
}

// Two comparisons in one log entry, with a write between them, are one: their digests would differ on healthy nodes.
func TestSecondComparisonInAnEntryIsIgnored(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		compare := txn.Append(nil, &txn.Txn{Kind: txn.Compare})
		open := txn.Append(nil, &txn.Txn{Kind: txn.Open, Timeout: 4000, Password: make([]byte, sdk.PasswordLen)})
		digest := txn.Append(nil, &txn.Txn{Kind: txn.Digest, Index: 99, Origin: "n2"})
		if err := (machine{n}).Apply([]replica.Entry{{Index: 99, Records: [][]byte{compare, digest, open, compare}}}); err != nil {
			t.Fatal(err)
		}
		n.sessions.lock.RLock()
		defer n.sessions.lock.RUnlock()
		if _, known := n.chores.comparer.digests["n2"]; !known {
			t.Error("the second comparison has replaced the first")
		}
	})
}
