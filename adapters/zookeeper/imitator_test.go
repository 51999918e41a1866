package zookeeper_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// The tests of this file are 25 things that implementations of ZooKeeper's protocol get wrong. All of
// them go over the wire, to nodes as they are.

// tamed is a client of a node of its own.
func tamed(t *testing.T) *client {
	t.Helper()
	return connected(t, serving(t, core.Config{}, zookeeper.Config{}))
}

func (c *client) stat(path string) sdk.Stat {
	c.t.Helper()
	return c.must(sdk.OK, sdk.Op{Kind: sdk.OpExists, Path: path}).Result.Stat
}

func (c *client) set(path, data string) sdk.Message {
	c.t.Helper()
	return c.must(sdk.OK, sdk.Op{Kind: sdk.OpSetData, Path: path, Data: []byte(data), Version: sdk.AnyVersion})
}

func (c *client) remove(path string) sdk.Message {
	c.t.Helper()
	return c.must(sdk.OK, sdk.Op{Kind: sdk.OpDelete, Path: path, Version: sdk.AnyVersion})
}

// Cversion counts creations and deletions of children, and nothing else.
func TestImitator01Cversion(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		c := tamed(t)
		c.create("/p", sdk.ModePersistent)
		for i, act := range []func(){
			func() { c.create("/p/a", sdk.ModePersistent) }, func() { c.create("/p/b", sdk.ModePersistent) }, func() { c.remove("/p/a") },
		} {
			act()
			c.set("/p", "x") // the node itself
			if got := c.stat("/p").Cversion; int(got) != i+1 {
				t.Errorf("after %d changes of children cversion is %d", i+1, got)
			}
		}
		before := c.stat("/p")
		c.set("/p/b", "x")
		if after := c.stat("/p"); after != before {
			t.Errorf("setData of a child makes %+v of %+v", after, before)
		}
	})
}

// Pzxid moves when a child is deleted, also by the end of its session.
func TestImitator02Pzxid(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		address := serving(t, core.Config{}, zookeeper.Config{})
		c, owner := connected(t, address), connected(t, address)
		made := c.create("/p", sdk.ModePersistent)
		c.create("/p/a", sdk.ModePersistent)
		owner.create("/p/e", sdk.ModeEphemeral)
		if zxid := c.remove("/p/a").Zxid; c.stat(made).Pzxid != zxid {
			t.Errorf("deleted at %d, pzxid %d", zxid, c.stat(made).Pzxid)
		}
		zxid := owner.must(sdk.OK, sdk.Op{Kind: sdk.OpCloseSession}).Zxid
		c.must(sdk.OK, sdk.Op{Kind: sdk.OpSync, Path: "/"})
		if stat := c.stat(made); stat.Pzxid != zxid || stat.NumChildren != 0 {
			t.Errorf("its session ended at %d: %+v", zxid, stat)
		}
	})
}

// The suffix of a sequential node is the number of children made before, whatever their kind and whether they are there.
func TestImitator03SequenceSuffix(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		c := tamed(t)
		c.create("/p", sdk.ModePersistent)
		c.create("/p/a", sdk.ModePersistent)
		c.remove("/p/a")
		if got := c.create("/p/b-", sdk.ModePersistentSequential); got != "/p/b-0000000001" {
			t.Errorf("the second child is %s", got)
		}
		failed := c.must(sdk.OK, sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{
			{Kind: sdk.OpCreate, Path: "/p/c-", ACL: sdk.OpenACL(), Mode: sdk.ModePersistentSequential}, {Kind: sdk.OpDelete, Path: "/none"},
		}})
		if failed.Result.Multi[0].Kind != sdk.OpError {
			t.Fatalf("got %+v", failed.Result.Multi)
		}
		if got := c.create("/p/d-", sdk.ModeEphemeralSequential); got != "/p/d-0000000002" {
			t.Errorf("after a multi that failed the third child is %s", got)
		}
		for _, path := range []string{"/p/b-0000000001", "/p/d-0000000002", "/p"} {
			c.remove(path)
		}
		c.create("/p", sdk.ModePersistent)
		if got := c.create("/p/", sdk.ModePersistentSequential); got != "/p/0000000000" {
			t.Errorf("the first child of a new parent is %s", got)
		}
	})
}

// No data and empty data are two things, vectors may be null, and children are a set.
func TestImitator15NullAndEmpty(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		c := tamed(t)
		for path, data := range map[string][]byte{"/null": nil, "/empty": {}} {
			c.must(sdk.OK, sdk.Op{Kind: sdk.OpCreate, Path: path, Data: data, ACL: sdk.OpenACL()})
			got := c.must(sdk.OK, sdk.Op{Kind: sdk.OpGetData, Path: path})
			if (got.Result.Data == nil) != (data == nil) || got.Result.Stat.DataLength != 0 {
				t.Errorf("%s reads as %#v", path, got.Result)
			}
		}
		nulls := bytes.Repeat([]byte{0xff}, 12)
		c.write(slices.Concat([]byte{0, 0, 0, 28, 0xff, 0xff, 0xff, 0xf8, 0, 0, 0, 101, 0, 0, 0, 0, 0, 0, 0, 0}, nulls)) // setWatches
		c.expectAnswer(wire.XidSetWatches, sdk.OK)
		c.write(slices.Concat([]byte{0, 0, 0, 26, 0, 0, 0, 99, 0, 0, 0, 1, 0, 0, 0, 2, '/', 'x'}, nulls[:8], []byte{0, 0, 0, 0})) // create
		c.expectAnswer(99, sdk.CodeInvalidACL)
		children := c.must(sdk.OK, sdk.Op{Kind: sdk.OpGetChildren, Path: "/"}).Result.Children
		if slices.Sort(children); !slices.Equal(children, []string{"empty", "null", "zookeeper"}) {
			t.Errorf("children %q", children)
		}
	})
}

// A session is taken up again by its number, with what it owns; one that is unknown is not replaced by a new one.
func TestImitator04Reattach(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		address := serving(t, core.Config{}, zookeeper.Config{})
		c := connected(t, address)
		c.create("/e", sdk.ModeEphemeral)
		c.socket.Close()
		again := resumed(t, address, &c.session, 0)
		if again.session.SessionID != c.session.SessionID || again.session.Password != c.session.Password {
			t.Errorf("asked for %+v, got %+v", c.session, again.session)
		}
		if owner := again.stat("/e").EphemeralOwner; owner != c.session.SessionID {
			t.Errorf("the node is of %#x", owner)
		}
		strange := c.session
		strange.SessionID += 1 << 20
		refused := resumed(t, address, &strange, 0)
		if refused.session != (wire.ConnectResponse{}) {
			t.Errorf("an unknown session gets %+v", refused.session)
		}
		refused.expectClosed()
	})
}

// A wrong password is refused, and leaves the connection of the session alone.
func TestImitator05Password(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		address := serving(t, core.Config{}, zookeeper.Config{})
		c := connected(t, address)
		for _, change := range []func(*wire.ConnectResponse){
			func(r *wire.ConnectResponse) { r.Password = [sdk.PasswordLen]byte{} },
			func(r *wire.ConnectResponse) { r.Password[sdk.PasswordLen-1]++ },
		} {
			wrong := c.session
			change(&wrong)
			thief := resumed(t, address, &wrong, 0)
			if thief.session != (wire.ConnectResponse{}) {
				t.Errorf("a wrong password gets %+v", thief.session)
			}
			thief.expectClosed()
			c.must(sdk.OK, sdk.Op{Kind: sdk.OpExists, Path: "/"})
		}
		if other := connected(t, address); other.session.Password == c.session.Password {
			t.Error("two sessions with one password")
		}
	})
}

// A client that has seen more than this server is not let in, nor answered.
func TestImitator09LastZxidSeen(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		address := serving(t, core.Config{}, zookeeper.Config{})
		c := connected(t, address)
		seen := c.must(sdk.OK, sdk.Op{Kind: sdk.OpCreate, Path: "/a", ACL: sdk.OpenACL()}).Zxid
		resumed(t, address, &c.session, seen)
		for _, session := range []int64{0, c.session.SessionID} {
			ahead := dial(t, address) // far ahead: the zxid of a new node can still jump to its clock
			ahead.write(wire.AppendConnectRequest(nil, &wire.ConnectRequest{LastZxidSeen: seen + 1<<40, SessionID: session, Password: c.session.Password[:]}))
			ahead.expectClosed()
		}
	})
}

// A ping is answered as -2 whatever its number, renews the session, and does not wait behind writes: what hides a stuck
// quorum elsewhere is told here by closing the connection, see 21. A session that says nothing ends.
func TestImitator16Ping(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		address := serving(t, core.Config{MinTimeout: shortSession}, zookeeper.Config{})
		watcher, lively, silent := connected(t, address), dial(t, address), dial(t, address)
		for _, c := range []*client{lively, silent} {
			c.session = c.shake(&wire.ConnectRequest{TimeoutMillis: 1})
		}
		lively.create("/lively", sdk.ModeEphemeral)
		silent.create("/silent", sdk.ModeEphemeral)
		end := time.Now().Add(patience)
		tick := time.NewTicker(10 * time.Millisecond)
		defer tick.Stop()
		for began := time.Now(); time.Since(began) < 2*shortSession; <-tick.C {
			lively.ask(77, sdk.Op{Kind: sdk.OpPing})
			lively.expectAnswer(wire.XidPing, sdk.OK)
		}
		for code := sdk.OK; code != sdk.CodeNoNode; <-tick.C {
			watcher.xid++
			reply, _ := watcher.do(watcher.xid, sdk.Op{Kind: sdk.OpExists, Path: "/silent"})
			if code = reply.Code; time.Now().After(end) {
				t.Fatal("a session that says nothing lives on")
			}
			lively.ask(77, sdk.Op{Kind: sdk.OpPing})
			lively.expectAnswer(wire.XidPing, sdk.OK)
		}
		watcher.must(sdk.OK, sdk.Op{Kind: sdk.OpExists, Path: "/lively"})
	})
}

// Four letters are a word and no length, and are answered at once.
func TestImitator19FourLetterWords(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		address := serving(t, core.Config{}, zookeeper.Config{HandshakeTimeout: time.Hour, FrameLimit: 8 << 20})
		for word, want := range map[string]string{"ruok": "imok", "srvr": "Mode: standalone\n", "mntr": "zk_server_state\tstandalone\n", "isro": "rw"} {
			if text := ask(t, address, word); !strings.Contains(text, want) {
				t.Errorf("%s: %q", word, text)
			}
		}
	})
}

// A time-out is what the client asks for, between limits that are low enough for locks that must fail over in seconds.
func TestImitator25SmallestTimeout(t *testing.T) {
	for what, test := range map[string]struct {
		node          core.Config
		asked, agreed int32
	}{
		"as asked":           {core.Config{}, 5000, 5000},
		"no less than 4 s":   {core.Config{}, 1000, 4000},
		"no more than 40 s":  {core.Config{}, 1_000_000, 40000},
		"less if configured": {core.Config{MinTimeout: time.Second}, 1000, 1000},
		"negative":           {core.Config{}, -1, 4000},
	} {
		t.Run(what, func(t *testing.T) {
			simtest.Run(t, func(t *testing.T) {
				got := dial(t, serving(t, test.node, zookeeper.Config{})).shake(&wire.ConnectRequest{TimeoutMillis: test.asked})
				if got.TimeoutMillis != test.agreed {
					t.Errorf("%d ms, want %d", got.TimeoutMillis, test.agreed)
				}
			})
		})
	}
}

// expectEvents compares what came, without zxids: as kind and path.
func expectEvents(t *testing.T, got []sdk.Event, want ...string) {
	t.Helper()
	var words []string
	for _, e := range got {
		words = append(words, fmt.Sprintf("%v %s", e.Kind, e.Path))
	}
	if !slices.Equal(words, want) {
		t.Errorf("events %q, want %q", words, want)
	}
}

// Who comes back with setWatches is told what happened to each kind of watch, in the words of that kind; other sessions
// are told nothing, and what happened before relativeZxid is known already.
func TestImitator06SetWatches(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		address := serving(t, core.Config{}, zookeeper.Config{})
		c, other := connected(t, address), connected(t, address)
		for _, path := range []string{"/changed", "/same", "/gone", "/parent", "/idle"} {
			c.create(path, sdk.ModePersistent)
			for _, kind := range []sdk.OpKind{sdk.OpGetData, sdk.OpGetChildren} {
				other.must(sdk.OK, sdk.Op{Kind: kind, Path: path, Watch: true})
			}
		}
		lists := sdk.Watches{
			Data: []string{"/changed", "/same", "/gone"}, Exist: []string{"/new", "/same", "/never"}, Child: []string{"/parent", "/gone", "/idle"},
			RelativeZxid: c.must(sdk.OK, sdk.Op{Kind: sdk.OpDelete, Path: "/gone", Version: 0}).Zxid - 1,
		}
		c.set("/changed", "x")
		c.create("/new", sdk.ModePersistent)
		c.create("/parent/child", sdk.ModePersistent)
		other.events()

		_, events := c.do(100, sdk.Op{Kind: sdk.OpSetWatches, Watches: &lists})
		expectEvents(t, events, "NodeDataChanged /changed", "NodeDeleted /gone", "NodeCreated /new", "NodeCreated /same",
			"NodeChildrenChanged /parent", "NodeDeleted /gone")
		expectEvents(t, other.events())
		lists.RelativeZxid, lists.Data, lists.Child, lists.Exist = math.MaxInt64, []string{"/changed"}, []string{"/parent"}, nil
		_, events = c.do(101, sdk.Op{Kind: sdk.OpSetWatches, Watches: &lists})
		expectEvents(t, events)
		other.set("/changed", "y")
		other.set("/same", "y")
		other.remove("/parent/child")
		expectEvents(t, c.events(), "NodeDataChanged /changed", "NodeDataChanged /same", "NodeChildrenChanged /parent")
	})
}

// Nobody sees a change before the event of a watch on it, the writer itself included.
func TestImitator08EventBeforeReply(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		address := serving(t, core.Config{}, zookeeper.Config{})
		writer, reader := connected(t, address), connected(t, address)
		writer.create("/a", sdk.ModePersistent)
		for round := range 200 {
			data := strconv.Itoa(round)
			reader.must(sdk.OK, sdk.Op{Kind: sdk.OpGetData, Path: "/a", Watch: true})
			writer.must(sdk.OK, sdk.Op{Kind: sdk.OpGetData, Path: "/a", Watch: true})
			writer.ask(1, sdk.Op{Kind: sdk.OpSetData, Path: "/a", Data: []byte(data), Version: sdk.AnyVersion})
			for told := false; ; {
				reply, events := reader.do(2, sdk.Op{Kind: sdk.OpGetData, Path: "/a"})
				told = told || len(events) > 0
				if new := string(reply.Result.Data) == data; new != told {
					t.Fatalf("round %d: the new data is there: %t, the event came: %t", round, new, told)
				}
				if told {
					break
				}
			}
			_, events := writer.reply(1, sdk.OpSetData)
			expectEvents(t, events, "NodeDataChanged /a")
		}
	})
}

// A multi that fails fires nothing; one that succeeds fires all of it in order, with one zxid.
func TestImitator18MultiFiresAtItsEnd(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		address := serving(t, core.Config{}, zookeeper.Config{})
		c, watcher := connected(t, address), connected(t, address)
		watcher.must(sdk.OK, sdk.Op{Kind: sdk.OpAddWatch, Path: "/", Type: sdk.WatchRecursive})
		ops := []sdk.Op{
			{Kind: sdk.OpCreate, Path: "/a", ACL: sdk.OpenACL()}, {Kind: sdk.OpCreate, Path: "/a/b", ACL: sdk.OpenACL()},
			{Kind: sdk.OpSetData, Path: "/a", Version: sdk.AnyVersion}, {Kind: sdk.OpDelete, Path: "/none", Version: sdk.AnyVersion},
		}
		c.must(sdk.OK, sdk.Op{Kind: sdk.OpMulti, Ops: ops})
		c.must(sdk.CodeNoNode, sdk.Op{Kind: sdk.OpExists, Path: "/a"})
		expectEvents(t, watcher.events())
		zxid := c.must(sdk.OK, sdk.Op{Kind: sdk.OpMulti, Ops: ops[:3]}).Zxid
		events := watcher.events()
		expectEvents(t, events, "NodeCreated /a", "NodeCreated /a/b", "NodeDataChanged /a")
		for _, e := range events {
			if e.Zxid != zxid {
				t.Errorf("%+v of the multi %d", e, zxid)
			}
		}
	})
}

// Recursive watches are told of the nodes themselves and never of lists of children; where watches overlap there is one
// event.
func TestImitator24OneEvent(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		address := serving(t, core.Config{}, zookeeper.Config{})
		c, deep, both := connected(t, address), connected(t, address), connected(t, address)
		c.create("/p", sdk.ModePersistent)
		for _, watcher := range []*client{deep, both} {
			watcher.must(sdk.OK, sdk.Op{Kind: sdk.OpAddWatch, Path: "/p", Type: sdk.WatchRecursive})
		}
		both.must(sdk.OK, sdk.Op{Kind: sdk.OpAddWatch, Path: "/p", Type: sdk.WatchPersistent})
		both.must(sdk.OK, sdk.Op{Kind: sdk.OpGetData, Path: "/p", Watch: true})
		both.must(sdk.OK, sdk.Op{Kind: sdk.OpGetChildren, Path: "/p", Watch: true})
		c.create("/p/a", sdk.ModePersistent)
		c.remove("/p/a")
		c.set("/p", "x")
		c.remove("/p")
		expectEvents(t, deep.events(), "NodeCreated /p/a", "NodeDeleted /p/a", "NodeDataChanged /p", "NodeDeleted /p")
		expectEvents(t, both.events(), "NodeCreated /p/a", "NodeChildrenChanged /p", "NodeDeleted /p/a", "NodeChildrenChanged /p",
			"NodeDataChanged /p", "NodeDeleted /p")
	})
}

// An error has no body; a multi that failed has header 0 and every operation's code twice.
func TestImitator07ErrorsOnTheWire(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		c := tamed(t)
		for i, op := range []sdk.Op{{Kind: sdk.OpGetData, Path: "/none"}, {Kind: sdk.OpDelete, Path: "/none"}, {Kind: sdk.OpCreate, Path: "/"}} {
			c.ask(int32(i), op)
			if h, body := c.answer(); h.Code == sdk.OK || len(body) != 0 {
				t.Errorf("%v: %+v, %x", op.Kind, h, body)
			}
		}
		c.ask(7, sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{
			{Kind: sdk.OpCreate, Path: "/a", ACL: sdk.OpenACL()}, {Kind: sdk.OpDelete, Path: "/none"}, {Kind: sdk.OpCheck, Path: "/"},
		}})
		h, body := c.answer()
		var want []byte
		for _, code := range []sdk.Code{sdk.OK, sdk.CodeNoNode, sdk.CodeRuntimeInconsistency} {
			want = binary.BigEndian.AppendUint32(want, 0xffffffff)
			want = append(want, 0)
			want = binary.BigEndian.AppendUint32(want, uint32(code))
			want = binary.BigEndian.AppendUint32(want, uint32(code))
		}
		want = append(want, 0xff, 0xff, 0xff, 0xff, 1, 0xff, 0xff, 0xff, 0xff)
		if h.Code != sdk.OK || string(body) != string(want) {
			t.Errorf("got %+v\n%x, want\n%x", h, body, want)
		}
	})
}

// Containers and nodes with a time to live are answered with path and Stat, addWatch with an error record, and sync
// whether the path is there or not.
func TestImitator20Bodies(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		c := tamed(t)
		const stat = 68
		for i, test := range []struct {
			op   sdk.Op
			size int // of the body
		}{
			{sdk.Op{Kind: sdk.OpCreate, Path: "/a"}, 4 + 2},
			{sdk.Op{Kind: sdk.OpCreate2, Path: "/b"}, 4 + 2 + stat},
			{sdk.Op{Kind: sdk.OpCreateContainer, Path: "/c", Mode: sdk.ModeContainer}, 4 + 2 + stat},
			{sdk.Op{Kind: sdk.OpCreateTTL, Path: "/d", Mode: sdk.ModeTTL, TTL: 1e6}, 4 + 2 + stat},
			{sdk.Op{Kind: sdk.OpAddWatch, Path: "/none", Type: sdk.WatchRecursive}, 4},
			{sdk.Op{Kind: sdk.OpSync, Path: "/none"}, 4 + 5},
			{sdk.Op{Kind: sdk.OpRemoveWatches, Path: "/none", Type: sdk.WatchAny}, 0},
			{sdk.Op{Kind: sdk.OpSetACL, Path: "/a", Version: sdk.AnyVersion}, stat},
		} {
			if test.op.ACL = sdk.OpenACL(); test.op.Kind == sdk.OpSync {
				test.op.ACL = nil
			}
			c.ask(int32(i), test.op)
			if h, body := c.answer(); h.Code != sdk.OK || len(body) != test.size {
				t.Errorf("%v: %v with %d bytes, want %d", test.op.Kind, h.Code, len(body), test.size)
			}
		}
	})
}

// Lists of permissions: none is no list, what nobody knows spoils it, addresses count, and exists asks too.
func TestImitator13ACLs(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		c := tamed(t)
		list := func(perms sdk.Perm, scheme, id string) []sdk.ACL {
			return []sdk.ACL{{Perms: perms, Identity: sdk.Identity{Scheme: scheme, ID: id}}}
		}
		for i, acl := range [][]sdk.ACL{nil, {}, list(31, "nonesuch", "x"), append(sdk.OpenACL(), list(31, "nonesuch", "x")...),
			list(31, "digest", "nocolon"), list(31, "ip", "300.1.1.1"), list(31, "world", "me"), list(31, "auth", "")} {
			c.must(sdk.CodeInvalidACL, sdk.Op{Kind: sdk.OpCreate, Path: fmt.Sprintf("/a%d", i), ACL: acl})
		}
		c.must(sdk.OK, sdk.Op{Kind: sdk.OpCreate, Path: "/ours", ACL: list(31, "ip", "127.0.0.0/8")})
		c.must(sdk.OK, sdk.Op{Kind: sdk.OpCreate, Path: "/theirs", ACL: list(31, "ip", "10.0.0.1")})
		c.set("/ours", "x")
		for _, kind := range []sdk.OpKind{sdk.OpExists, sdk.OpGetData, sdk.OpGetChildren, sdk.OpGetACL, sdk.OpSetData} {
			c.must(sdk.CodeNoAuth, sdk.Op{Kind: kind, Path: "/theirs"})
		}
		c.must(sdk.OK, sdk.Op{Kind: sdk.OpAuth, Scheme: "digest", Data: []byte("u:p")})
		c.must(sdk.OK, sdk.Op{Kind: sdk.OpSetACL, Path: "/ours", ACL: list(31, "auth", ""), Version: sdk.AnyVersion})
		c.set("/ours", "y")
		other := connected(t, c.socket.RemoteAddr().String())
		other.must(sdk.CodeNoAuth, sdk.Op{Kind: sdk.OpGetData, Path: "/ours"})
	})
}

// A bad list is told before a missing parent, and whether a node may be deleted its parent says.
func TestImitator14OrderOfChecks(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		c := tamed(t)
		c.must(sdk.CodeInvalidACL, sdk.Op{Kind: sdk.OpCreate, Path: "/none/a"})
		c.must(sdk.CodeNoNode, sdk.Op{Kind: sdk.OpCreate, Path: "/none/a", ACL: sdk.OpenACL()})
		but := func(perm sdk.Perm) []sdk.ACL { return []sdk.ACL{{Perms: sdk.PermAll &^ perm, Identity: sdk.Anyone}} }
		c.must(sdk.OK, sdk.Op{Kind: sdk.OpCreate, Path: "/kept", ACL: but(sdk.PermDelete)})
		c.must(sdk.OK, sdk.Op{Kind: sdk.OpCreate, Path: "/kept/open", ACL: sdk.OpenACL()})
		c.must(sdk.CodeNoAuth, sdk.Op{Kind: sdk.OpDelete, Path: "/kept/open"})
		c.must(sdk.CodeNoAuth, sdk.Op{Kind: sdk.OpDelete, Path: "/kept/none"})
		c.must(sdk.OK, sdk.Op{Kind: sdk.OpSetACL, Path: "/kept", ACL: sdk.OpenACL()})
		c.must(sdk.OK, sdk.Op{Kind: sdk.OpSetACL, Path: "/kept/open", ACL: but(sdk.PermDelete)})
		c.must(sdk.OK, sdk.Op{Kind: sdk.OpDelete, Path: "/kept/open"})
	})
}

// All ephemeral nodes of a session go in one transaction.
func TestImitator17OneTransactionAtTheEnd(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		address := serving(t, core.Config{}, zookeeper.Config{})
		owner, watcher := connected(t, address), connected(t, address)
		watcher.must(sdk.OK, sdk.Op{Kind: sdk.OpAddWatch, Path: "/", Type: sdk.WatchRecursive})
		const nodes = 500
		for i := range nodes {
			owner.create(fmt.Sprintf("/e%d", i), sdk.ModeEphemeral)
		}
		if got := len(watcher.events()); got != nodes {
			t.Fatalf("%d events", got)
		}
		zxid := owner.must(sdk.OK, sdk.Op{Kind: sdk.OpCloseSession}).Zxid
		reply, events := watcher.do(1, sdk.Op{Kind: sdk.OpGetChildren, Path: "/"})
		if len(events) != nodes || len(reply.Result.Children) != 1 {
			t.Errorf("%d events before the first reply, which still has %d children", len(events), len(reply.Result.Children))
		}
		for _, e := range events {
			if e.Kind != sdk.EventDeleted || e.Zxid != zxid {
				t.Fatalf("%+v when the session ended at %d", e, zxid)
			}
		}
		if stat := watcher.stat("/"); stat.Pzxid != zxid || stat.NumChildren != 1 {
			t.Errorf("closed at %d: %+v", zxid, stat)
		}
	})
}

// A follower answers a read after the session's own write, which it has to wait for.
func TestImitator10OwnWritesOnAFollower(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		e := newEnsemble(t, core.Config{})
		c := connected(t, e.addresses[(e.leader()+1)%3])
		c.create("/a", sdk.ModePersistent)
		var frames []byte
		const rounds = 100
		for i := range int32(rounds) {
			frames, _ = wire.AppendRequest(frames, 2*i, &sdk.Op{Kind: sdk.OpSetData, Path: "/a", Data: strconv.AppendInt(nil, int64(i), 10), Version: sdk.AnyVersion})
			frames, _ = wire.AppendRequest(frames, 2*i+1, &sdk.Op{Kind: sdk.OpGetData, Path: "/a"})
		}
		c.write(frames)
		for i := range int32(rounds) {
			c.reply(2*i, sdk.OpSetData)
			if reply, _ := c.reply(2*i+1, sdk.OpGetData); string(reply.Result.Data) != strconv.Itoa(int(i)) {
				t.Fatalf("after writing %d it reads %q", i, reply.Result.Data)
			}
		}
	})
}

// All nodes give a node the same times, as they do not look at their own clocks.
func TestImitator11OneClock(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		e := newEnsemble(t, core.Config{})
		var first sdk.Stat
		for i := range e.nodes {
			c := connected(t, e.addresses[i])
			if i == 0 {
				c.create("/a", sdk.ModePersistent)
				c.set("/a", "x")
				c.create("/a/b", sdk.ModeEphemeral)
			}
			c.must(sdk.OK, sdk.Op{Kind: sdk.OpSync, Path: "/"})
			stat := c.stat("/a")
			if i == 0 {
				first = stat
			}
			if stat != first || stat.Ctime == 0 {
				t.Errorf("node %d says %+v, the first %+v", i+1, stat, first)
			}
		}
	})
}

// When the leader goes, no session ends for it: each gets a whole time-out again from the new one, though nobody was
// heard of meanwhile.
func TestImitator12NoExpiryAtAFailover(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		e := newEnsemble(t, core.Config{MinTimeout: 4 * time.Second, MaxTimeout: 8 * time.Second})
		leader := e.leader()
		other := (leader + 1) % 3
		passHalfATimeout := func() { // until a silent session with the shortest time-out has expired
			c := dial(t, e.addresses[other])
			c.shake(&wire.ConnectRequest{TimeoutMillis: 1})
			c.drain()
		}
		var clients []*client
		for range 5 {
			c := connected(t, e.addresses[other])
			c.create("/e", sdk.ModeEphemeralSequential)
			clients = append(clients, c)
			for _, earlier := range clients { // all fall silent at the same time, however long this loop takes
				earlier.ask(wire.XidPing, sdk.Op{Kind: sdk.OpPing})
			}
		}
		passHalfATimeout()
		e.stops[leader]()
		e.comeBack(other, &clients[0].session) // the next leader serves
		passHalfATimeout()
		var back sync.WaitGroup // all at once, because their time runs
		for _, c := range clients {
			back.Go(func() {
				if got, err := e.tryBack(other, &c.session); err != nil || got.SessionID != c.session.SessionID {
					t.Errorf("session %#x is gone: %v", c.session.SessionID, err)
				}
			})
		}
		back.Wait()
	})
}

// Without a quorum connections are closed and none is let in; four-letter words say why.
func TestImitator21QuorumLost(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		e := newEnsemble(t, core.Config{})
		left := e.leader()
		clients := []*client{connected(t, e.addresses[left]), connected(t, e.addresses[left])}
		clients[1].must(sdk.OK, sdk.Op{Kind: sdk.OpExists, Path: "/", Watch: true})
		for i, stop := range e.stops {
			if i != left {
				stop()
			}
		}
		clients[0].ask(1, sdk.Op{Kind: sdk.OpCreate, Path: "/a", ACL: sdk.OpenACL()})
		for _, c := range clients {
			c.drain()
		}
		late := dial(t, e.addresses[left])
		late.write(wire.AppendConnectRequest(nil, &wire.ConnectRequest{TimeoutMillis: 4000}))
		late.expectClosed()
		for word, want := range map[string]string{"ruok": "imok", "srvr": "not currently serving", "isro": "null"} {
			if text := ask(t, e.addresses[left], word); !strings.Contains(text, want) {
				t.Errorf("%s: %q", word, text)
			}
		}
	})
}

// drain reads until the server hangs up.
func (c *client) drain() {
	c.t.Helper()
	for {
		if _, err := c.frames.Next(); err != nil {
			c.isEnd(err)
			return
		}
	}
}

// A new term of raft makes the zxid jump, as an election does in ZooKeeper. It never reaches the end of a counter: there are
// numbers for centuries, also where clients keep them as numbers of JSON, with 53 bits.
func TestImitator22ZxidsHaveRoom(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		cfg := core.Config{Dir: t.TempDir()}
		var before int64
		for range 3 {
			node, stopNode := open(t, cfg)
			address, stop := serve(t, node, zookeeper.Config{})
			zxid := connected(t, address).must(sdk.OK, sdk.Op{Kind: sdk.OpCreate, Path: "/a", ACL: sdk.OpenACL(), Mode: sdk.ModePersistentSequential}).Zxid
			if zxid <= before || zxid > 1<<52 {
				t.Errorf("zxid %#x after %#x", zxid, before)
			}
			before = zxid
			stop()
			stopNode()
		}
	})
}

// Zxids are given once, and only rise: over sessions, over operations that fail, and over restarts.
func TestImitator23ZxidsRise(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		cfg := core.Config{Dir: t.TempDir()}
		var last int64
		for range 2 {
			node, stopNode := open(t, cfg)
			address, stop := serve(t, node, zookeeper.Config{})
			clients := []*client{connected(t, address), connected(t, address)}
			for i := range 40 {
				c := clients[i%2]
				c.must(sdk.CodeNoNode, sdk.Op{Kind: sdk.OpDelete, Path: "/none"})
				zxid := c.must(sdk.OK, sdk.Op{Kind: sdk.OpCreate, Path: "/a", ACL: sdk.OpenACL(), Mode: sdk.ModeEphemeralSequential}).Zxid
				if zxid <= last {
					t.Fatalf("zxid %#x after %#x", zxid, last)
				}
				last = zxid
				if read := c.must(sdk.OK, sdk.Op{Kind: sdk.OpExists, Path: "/"}).Zxid; read < zxid {
					t.Fatalf("a read shows zxid %#x behind %#x", read, zxid)
				}
			}
			stop()
			stopNode()
		}
	})
}
