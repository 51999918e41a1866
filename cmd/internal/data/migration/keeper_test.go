package migration

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// standIn counts as ClickHouse Keeper does. It answers only what a copy asks.
type standIn struct {
	mu      sync.Mutex // guards all below
	nodes   map[string]standInNode
	zxid    int64
	syncs   int
	midCopy func() // runs between the two looks of a copy
}

type standInNode struct {
	data string
	acl  []sdk.ACL // of the only client, which has every identity; none: everything is allowed
	stat sdk.Stat
	next int32
}

func (n standInNode) allows(perm sdk.Perm) bool { return len(n.acl) == 0 || n.acl[0].Perms&perm != 0 }

func newStandIn() *standIn {
	return &standIn{nodes: map[string]standInNode{
		"/": {stat: sdk.Stat{NumChildren: 1}}, "/keeper": {stat: sdk.Stat{NumChildren: 1}}, "/keeper/feature_flags": {data: "\xff"},
	}}
}

func (k *standIn) change(path string, do func(*standInNode)) {
	n := k.nodes[path]
	do(&n)
	k.nodes[path] = n
}

func (k *standIn) create(paths ...string) {
	for _, path := range paths {
		k.zxid++
		parent, _ := sdk.SplitPath(path)
		k.nodes[path] = standInNode{stat: sdk.Stat{Czxid: k.zxid, Mzxid: k.zxid, Pzxid: k.zxid, Ctime: time0, Mtime: time0}}
		k.change(parent, func(n *standInNode) { n.next++; n.stat.Cversion++; n.stat.NumChildren++; n.stat.Pzxid = k.zxid })
	}
}

func (k *standIn) set(path, data string, times int32) {
	k.zxid++
	parent, _ := sdk.SplitPath(path)
	k.change(path, func(n *standInNode) { n.data = data; n.stat.Version += times; n.stat.Mzxid = k.zxid })
	k.change(parent, func(n *standInNode) { n.stat.Cversion += times })
}

func (k *standIn) remove(path string) {
	parent, _ := sdk.SplitPath(path)
	delete(k.nodes, path)
	k.change(parent, func(n *standInNode) { n.stat.Cversion++; n.stat.NumChildren-- })
}

// multi keeps what it has done if no part fails.
func (k *standIn) multi(ops []sdk.Op) (results []sdk.OpResult, code sdk.Code) {
	before, zxid := maps.Clone(k.nodes), k.zxid
	for _, op := range ops {
		result := sdk.OpResult{Kind: sdk.OpError}
		parent, _ := sdk.SplitPath(op.Path)
		if op.Mode == sdk.ModePersistentSequential {
			op.Path += fmt.Sprintf("%010d", k.nodes[parent].next)
		}
		switch n, exists := k.nodes[op.Path]; {
		case code != sdk.OK:
			result.Code = sdk.CodeRuntimeInconsistency
		case op.Kind == sdk.OpCheck && n.stat.Version != op.Version:
			code, result.Code = sdk.CodeBadVersion, sdk.CodeBadVersion
		case op.Kind == sdk.OpCheck:
		case !k.nodes[parent].allows(sdk.PermCreate):
			return nil, sdk.CodeNoAuth
		case exists:
			code, result.Code = sdk.CodeNodeExists, sdk.CodeNodeExists
		default:
			k.create(op.Path)
		}
		results = append(results, result)
	}
	if code != sdk.OK {
		k.nodes, k.zxid = before, zxid
	}
	return results, sdk.OK
}

func (k *standIn) answer(op *sdk.Op) sdk.Message {
	k.mu.Lock()
	defer k.mu.Unlock()
	m := sdk.Message{Kind: op.Kind, Zxid: k.zxid}
	switch n, exists := k.nodes[op.Path]; {
	case op.Kind == sdk.OpPing, op.Kind == sdk.OpCloseSession:
	case op.Kind == sdk.OpMulti:
		m.Result.Multi, m.Code = k.multi(op.Ops)
	case op.Kind == sdk.OpSync:
		if k.syncs++; k.syncs == 2 && k.midCopy != nil {
			k.midCopy()
		}
	case !exists:
		m.Code = sdk.CodeNoNode
	case op.Kind != sdk.OpExists && !n.allows(sdk.PermRead):
		m.Code = sdk.CodeNoAuth
	default:
		m.Result = sdk.Result{Data: []byte(n.data), ACL: append([]sdk.ACL{}, n.acl...), Stat: n.stat}
		for path := range k.nodes {
			if parent, name := sdk.SplitPath(path); path != "/" && parent == op.Path {
				m.Result.Children = append(m.Result.Children, name)
			}
		}
	}
	return m
}

func (k *standIn) serve(conn net.Conn) {
	defer conn.Close()
	frames := wire.NewReader(conn, wire.DefaultFrameLimit)
	_, err := frames.Next()
	for reply := wire.AppendConnectResponse(nil, &wire.ConnectResponse{TimeoutMillis: 10000, SessionID: 7}); err == nil; {
		var frame []byte
		if _, err = conn.Write(reply); err == nil {
			frame, err = frames.Next()
		}
		var op sdk.Op
		h, body, bad := wire.DecodeRequestHeader(frame)
		if err = errors.Join(err, bad, wire.DecodeRequest(h.Kind, body, &op)); err == nil {
			m := k.answer(&op)
			reply = wire.AppendReply(nil, h.Xid, &m)
		}
	}
}

// copy reads the stand-in as the command does.
func (k *standIn) copy(t *testing.T) (*core.Imported, Copied, error) {
	t.Helper()
	l := simtest.Listen(t)
	var serving sync.WaitGroup
	defer serving.Wait()
	serving.Go(func() {
		if conn, err := l.Accept(); err == nil {
			k.serve(conn)
		}
	})
	session, err := client.Dial(t.Context(), client.Config{Servers: []string{l.Addr().String()}, Dial: simtest.NetworkOf(t).DialContext})
	if err != nil {
		t.Fatal(err)
	}
	defer session.Close()
	return ReadKeeper(t.Context(), session)
}

// serveCopy starts a server from a copy, and returns a function that sends it a request.
func serveCopy(t *testing.T, state *core.Imported) func(sdk.Op) sdk.Message {
	t.Helper()
	l, dir := simtest.Listen(t), t.TempDir()
	members := []cluster.Member{{ID: "n1", Addr: l.Addr().String()}}
	if err := Create(state, dir, "n1", members, nil); err != nil {
		t.Fatal(err)
	}
	n, err := core.Open(core.Config{ID: "n1", Dir: dir, Members: members, PeerListener: l, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Close() })
	var s sdk.Session
	await(t, "the server opens a session", func() bool {
		s, err = n.Open(context.Background(), sdk.Login{Timeout: time.Minute})
		return err == nil
	})
	t.Cleanup(func() { _ = s.Close() })
	if info := s.Info(); info.Password == sdk.DerivedPassword(info.ID) {
		t.Error("the password of a session can be guessed")
	}
	return func(op sdk.Op) sdk.Message {
		reply := make([]sdk.Message, 1)
		err := s.Submit(t.Context(), 1, &op)
		if err == nil {
			_, err = s.Next(t.Context(), reply)
		}
		if err != nil {
			t.Fatal(err)
		}
		return reply[0]
	}
}

func only(perms sdk.Perm) []sdk.ACL {
	acl := slices.Clone(sdk.OpenACL())
	acl[0].Perms = perms
	return acl
}

func TestCopyOfKeeperContinuesItsCounters(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		k := newStandIn()
		k.create("/new", "/grown", "/grown/a", "/grown/b", "/emptied", "/emptied/a", "/busy", "/busy/a", "/busy/b", "/converted", "/converted/a")
		k.create("/closed", "/closed/a", "/closed/b", "/busy/active", "/box", "/zookeeper", "/zookeeper/quota", "/zookeeper/quota/new")
		k.create("/zookeeper/tables")
		k.remove("/emptied/a")
		k.set("/busy/a", "kept", 41)
		k.set("/busy/b", "gone", 700_003)
		k.remove("/busy/b")
		k.remove("/closed/b")
		k.change("/converted", func(n *standInNode) { n.next, n.stat.Cversion = 600_123, 600_123 })
		k.change("/closed", func(n *standInNode) { n.acl = only(sdk.PermRead | sdk.PermAdmin) })
		k.change("/busy/active", func(n *standInNode) { n.stat.EphemeralOwner = 3 })
		k.change("/box", func(n *standInNode) { n.stat.EphemeralOwner = containerOwner })
		before := fmt.Sprint(k.nodes)

		state, copied, err := k.copy(t)
		if err != nil || fmt.Sprint(copied.Ephemerals, copied.Gaps) != "[/busy/active] [/closed]" {
			t.Fatalf("%+v, %v", copied, err)
		}
		if !slices.ContainsFunc(copied.Left, func(l core.Left) bool { return slices.Equal(l.Paths, []string{"/zookeeper/tables"}) }) {
			t.Errorf("the copy does not say that it leaves out /zookeeper/tables: %+v", copied.Left)
		}
		if fmt.Sprint(k.nodes) != before {
			t.Error("the copy has changed Keeper")
		}
		again, _, err := k.copy(t)
		first, _ := nameOf(state)
		if second, _ := nameOf(again); err != nil || first != second {
			t.Errorf("the copy for another member differs: %v", err)
		}

		ask := serveCopy(t, state)
		if m := ask(sdk.Op{Kind: sdk.OpGetData, Path: "/busy/a"}); string(m.Result.Data) != "kept" || m.Result.Stat.Version != 41 {
			t.Errorf("/busy/a: %+v", m)
		}
		for _, path := range []string{"/keeper", "/busy/active", "/zookeeper/quota/new"} {
			if m := ask(sdk.Op{Kind: sdk.OpExists, Path: path}); m.Code != sdk.CodeNoNode {
				t.Errorf("%s: %v", path, m.Code)
			}
		}
		if m := ask(sdk.Op{Kind: sdk.OpGetACL, Path: "/closed"}); !slices.Equal(m.Result.ACL, k.nodes["/closed"].acl) {
			t.Errorf("/closed: %+v", m)
		}
		ask(sdk.Op{Kind: sdk.OpSetACL, Path: "/closed", ACL: sdk.OpenACL(), Version: sdk.AnyVersion})
		for path, next := range map[string]int{"/": 8, "/new": 0, "/grown": 2, "/emptied": 1, "/busy": 3, "/converted": 600_123, "/closed": 3} {
			m := ask(sdk.Op{Kind: sdk.OpCreate, Path: sdk.JoinPath(path, "n-"), Mode: sdk.ModePersistentSequential, ACL: sdk.OpenACL()})
			if want := sdk.JoinPath(path, fmt.Sprintf("n-%010d", next)); m.Result.Path != want {
				t.Errorf("the next child is %q (%v), want %s", m.Result.Path, m.Code, want)
			}
		}
	})
}

func TestCopyOfKeeperFailsRatherThanLosesData(t *testing.T) {
	for name, test := range map[string]struct {
		before, during func(*standIn)
		want           string
	}{
		"set":     {during: func(k *standIn) { k.set("/a/b", "new", 1) }, want: "has changed during the copy"},
		"created": {during: func(k *standIn) { k.create("/a/b/c") }, want: `the node "/a/b": it has changed`},
		"deleted": {during: func(k *standIn) { k.remove("/a/b") }, want: "has changed during the copy"},
		"private": {
			before: func(k *standIn) { k.change("/a", func(n *standInNode) { n.acl = only(sdk.PermWrite) }) },
			want:   `the node "/a": its ACL forbids reading it`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			simtest.Run(t, func(t *testing.T) {
				k := newStandIn()
				k.create("/a", "/a/b")
				if test.before != nil {
					test.before(k)
				} else {
					k.midCopy = func() { test.during(k) }
				}
				if _, _, err := k.copy(t); err == nil || !strings.Contains(err.Error(), test.want) {
					t.Errorf("%v, want %q", err, test.want)
				}
			})
		})
	}
}
