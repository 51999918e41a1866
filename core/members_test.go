package core

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/internal/store"
	"github.com/grove-coordination/grove/sdk"
)

var boss = sdk.Identity{Scheme: "digest", ID: "boss:" + "HmfhJIFKFBixIzUWoswupLD5Ih4="} // of "boss:secret"

// reconfig asks for a change of the members.
func (c *client) reconfig(joining, leaving string, version int64) sdk.Message {
	c.t.Helper()
	return c.ask(sdk.Op{Kind: sdk.OpReconfig, Members: &sdk.Reshape{Joining: joining, Leaving: leaving, Version: version}})
}

func (c *client) asBoss() *client {
	c.t.Helper()
	if m := c.ask(sdk.Op{Kind: sdk.OpAuth, Scheme: "digest", Data: []byte("boss:secret")}); m.Code != sdk.OK {
		c.t.Fatal(m.Code)
	}
	return c
}

// A cluster of one grows to two and an observer by reconfiguration, tells everybody so, and shrinks again.
func TestMembersAreReconfigured(t *testing.T) {
	simulate(t, func(t *testing.T) {
		first := openNode(t, Config{ID: "n1", Clients: "host1:2181", Super: []sdk.Identity{boss}})
		c := openClient(t, first, sdk.Login{}).asBoss()
		await(t, "the node has told where it listens", func() bool {
			return strings.Contains(string(c.ask(sdk.Op{Kind: sdk.OpGetData, Path: fsm.MembersPath}).Result.Data), ":participant;host1:2181\n")
		})
		if m := c.ask(sdk.Op{Kind: sdk.OpGetData, Path: fsm.MembersPath, Watch: true}); m.Code != sdk.OK {
			t.Fatal(m.Code)
		}

		second := openQuiet(t, Config{ID: "n2", Join: []string{peerAddress(first)}, Observer: true, Clients: "host2:2181"})
		awaitServing(t, second)
		await(t, "the observer is told of", func() bool {
			s, _ := first.Status(t.Context())
			return len(s.Members) == 2 && s.Members[1].Observer && s.Members[1].Clients == "host2:2181"
		})
		if s, _ := second.Status(t.Context()); s.Role != sdk.RoleObserver {
			t.Errorf("n2 is %s, not an observer", s.Role)
		}

		line := "server.n2=" + peerAddress(second) + ":participant"
		m := c.reconfig(line, "", -1)
		if m.Code != sdk.OK || !strings.Contains(string(m.Result.Data), "server.2="+peerAddress(second)) || strings.Contains(string(m.Result.Data), "observer") {
			t.Fatalf("promoted: %v %s", m.Code, m.Result.Data)
		}
		if len(c.events) == 0 || c.events[0].Path != fsm.MembersPath {
			t.Errorf("the watch on the members heard %v", c.events)
		}
		if stale := c.reconfig("", "n2", m.Result.Stat.Mzxid-1); stale.Code != sdk.CodeBadVersion {
			t.Errorf("a change that rests on an old version: %v", stale.Code)
		}
		if m := c.reconfig("", "n2", m.Result.Stat.Mzxid); m.Code != sdk.OK || strings.Contains(string(m.Result.Data), "n2") {
			t.Fatalf("removed: %v %s", m.Code, m.Result.Data)
		}
		await(t, "the removed one says so", func() bool {
			s, _ := second.Status(t.Context())
			return !s.Serving && strings.Contains(s.Why, "was removed from the cluster")
		})
	})
}

// The first release announced where a node listens when cluster.clients was not set. A node without an address for clients
// withdraws that, and a reconfiguration can give another one.
func TestAddressForClientsIsWithdrawn(t *testing.T) {
	simulate(t, func(t *testing.T) {
		dir := t.TempDir()
		config := func(n *Node) string {
			n.sessions.lock.RLock()
			defer n.sessions.lock.RUnlock()
			data, _, _, _ := n.sessions.state.Tree.Get(fsm.MembersPath)
			return string(data)
		}
		first := openNode(t, Config{ID: "n1", Dir: dir, Clients: "127.0.0.1:2181"})
		await(t, "the address is there", func() bool { return strings.Contains(config(first), ":participant;127.0.0.1:2181\n") })
		if err := first.Close(); err != nil {
			t.Fatal(err)
		}
		again := openNode(t, Config{ID: "n1", Dir: dir, Super: []sdk.Identity{boss}})
		await(t, "the address is withdrawn", func() bool { return strings.Contains(config(again), ":participant\n") })
		line, _, _ := strings.Cut(config(again), "\n")
		if m := openClient(t, again, sdk.Login{}).asBoss().reconfig(line+";10.0.0.1:2181", "", -1); !strings.Contains(string(m.Result.Data), ";10.0.0.1:2181\n") {
			t.Errorf("after a reconfiguration: %v %s", m.Code, m.Result.Data)
		}
		await(t, "nothing is left to announce", func() bool { return !store.Get(again.store, again.chores.announcer.addressDiffers) })
	})
}

// What a reconfiguration says of an observer stands there at once, and its own word when it comes up.
func TestJoiningLineIsKept(t *testing.T) {
	simulate(t, func(t *testing.T) {
		first := openNode(t, Config{ID: "n1", Super: []sdk.Identity{boss}})
		c := openClient(t, first, sdk.Login{}).asBoss()
		l := listen(t)
		says := "=" + l.Addr().String() + ":4999:observer;0.0.0.0:2181"
		line := "server.n2" + says
		m := c.reconfig(line, "", -1)
		if m.Code != sdk.OK || !strings.Contains(string(m.Result.Data), "\nserver.2"+says+"\n") || m.Zxid != m.Result.Stat.Mzxid {
			t.Fatalf("joined: %+v %s", m, m.Result.Data)
		}
		if again := c.reconfig(line, "", m.Result.Stat.Mzxid); again.Code != sdk.OK || !strings.Contains(string(again.Result.Data), "\nserver.2"+says+"\n") {
			t.Errorf("the same again: %+v", again)
		}
		second := openQuiet(t, Config{ID: "n2", Join: []string{peerAddress(first)}, Observer: true, Clients: "host2:2181", PeerListener: l})
		awaitServing(t, second)
		await(t, "the observer's own word counts", func() bool {
			data := c.ask(sdk.Op{Kind: sdk.OpGetData, Path: fsm.MembersPath}).Result.Data
			return strings.Contains(string(data), ":observer;host2:2181\n") && !strings.Contains(string(data), ":4999:")
		})
		await(t, "both are equal", func() bool { return bytes.Equal(capture(t, first), capture(t, second)) })
	})
}

// A reconfiguration that changes nothing writes the members anew, once, and watches on them fire. Their node has the data
// version -1. All that is as in ZooKeeper.
func TestReconfigurationThatChangesNothing(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", Clients: "host1:2181", Super: []sdk.Identity{boss}})
		awaitLevel(t, n)
		await(t, "the node has told where it listens", func() bool { return !store.Get(n.store, n.chores.announcer.addressDiffers) })
		c := openClient(t, n, sdk.Login{}).asBoss()
		for _, version := range []bool{false, true} {
			before := c.must(sdk.Op{Kind: sdk.OpGetData, Path: fsm.MembersPath, Watch: true}).Result.Stat
			asked := int64(-1)
			if version {
				asked = before.Mzxid
			}
			c.events = nil
			m := c.reconfig("", "", asked)
			stat := m.Result.Stat
			if m.Code != sdk.OK || stat.Mzxid <= before.Mzxid || m.Zxid != stat.Mzxid || stat.Version != -1 || before.Version != -1 {
				t.Errorf("version %d: before %+v, then %+v", asked, before, m)
			}
			if !strings.HasSuffix(string(m.Result.Data), fmt.Sprintf("\nversion=%x", stat.Mzxid)) {
				t.Errorf("version %d: the text is %s", asked, m.Result.Data)
			}
			if len(c.events) != 1 || c.events[0].Path != fsm.MembersPath {
				t.Errorf("version %d: the watch heard %v", asked, c.events)
			}
		}
	})
}

// What nobody may do, or nobody can.
func TestReconfigurationIsRefused(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", Super: []sdk.Identity{boss}, JoinTime: 1})
		c := openClient(t, n, sdk.Login{})
		if m := c.reconfig("server.n2=127.0.0.1:1", "", -1); m.Code != sdk.CodeNoAuth {
			t.Errorf("by anybody: %v", m.Code)
		}
		c.asBoss()
		for _, test := range []struct {
			joining, leaving string
			code             sdk.Code
		}{
			{"nonsense", "", sdk.CodeBadArguments},
			{"", "n1", sdk.CodeBadArguments},
			{"server.n2=127.0.0.1:1", "", sdk.CodeNewConfigNoQuorum}, // never comes up
		} {
			if m := c.reconfig(test.joining, test.leaving, -1); m.Code != test.code {
				t.Errorf("join %q, leave %q: %v, want %v", test.joining, test.leaving, m.Code, test.code)
			}
		}
		absent := Config{ID: "n1", Super: []sdk.Identity{boss}, JoinTime: time.Hour}
		if m := openClient(t, openNode(t, absent), sdk.Login{}).asBoss().reconfig("server.n2=127.0.0.1:1", "", -1); m.Code != sdk.CodeNewConfigNoQuorum {
			t.Errorf("a voter that does not run: %v", m.Code) // and not after an hour
		}
		if s, _ := n.Status(t.Context()); len(s.Members) != 1 {
			t.Errorf("members %v are left of an attempt that failed", s.Members)
		}
		if m, err := c.try(sdk.Op{Kind: sdk.OpReconfig}); err != nil || m.Code != sdk.CodeMarshallingError {
			t.Errorf("without a change: %v %v", m.Code, err)
		}
		fixed := openNode(t, Config{ID: "n1", Super: []sdk.Identity{boss}, FixedMembers: true})
		if m := openClient(t, fixed, sdk.Login{}).asBoss().reconfig("", "n1", -1); m.Code != sdk.CodeReconfigDisabled {
			t.Errorf("where members are fixed: %v", m.Code)
		}
	})
}

// Members are in snapshots: a node that begins with one knows them.
func TestSnapshotHoldsMembers(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", Clients: "host1:2181"})
		await(t, "the node has told where it listens", func() bool { return !store.Get(n.store, n.chores.announcer.addressDiffers) })
		synctest.Wait() // a new node writes records itself
		image, err := machine{n}.Snapshot()
		if err != nil {
			t.Fatal(err)
		}
		var saved bytes.Buffer
		if _, err := image.WriteTo(&saved); err != nil {
			t.Fatal(err)
		}
		image.Release()
		restored, err := readSnapshot(&saved)
		if err != nil || restored.Roster.Text(1) != n.sessions.state.Roster.Text(1) {
			t.Fatalf("restored %v, %v", restored.Roster, err)
		}
	})
}

// While there is no quorum, a client that is content with it reads what the node last applied, under its own session or
// a new one, writes nothing, and is let go when the cluster is whole again.
func TestReadOnlyWithoutQuorum(t *testing.T) {
	simulate(t, func(t *testing.T) {
		listeners, list := members(t, "n1", "n2")
		var nodes []*Node
		for i, m := range list {
			nodes = append(nodes, openQuiet(t, Config{ID: m.ID, Dir: t.TempDir(), Members: list, PeerListener: listeners[i], ReadOnly: i == 0}))
		}
		awaitNewCluster(t, nodes)
		c := openClient(t, nodes[0], sdk.Login{})
		c.ask(sdk.Op{Kind: sdk.OpCreate, Path: "/a", Data: []byte("1"), ACL: sdk.OpenACL()})
		dir := nodes[1].cfg.Dir
		if err := nodes[1].Close(); err != nil {
			t.Fatal(err)
		}
		await(t, "the quorum is lost", func() bool { return nodes[0].leadership.NotServing() != nil })
		if _, err := nodes[0].Open(within(t), sdk.Login{}); err == nil {
			t.Fatal("a session was opened without a quorum")
		}

		if _, err := nodes[0].Open(within(t), sdk.Login{ReadOnly: true}); err == nil && nodes[0].leadership.leaderless() < readOnlyWait {
			t.Error("a session that only reads was opened where the next leader may be a moment away")
		}
		await(t, "it is without a leader for long enough", func() bool { return nodes[0].leadership.leaderless() >= readOnlyWait })
		info := c.Info()
		for _, login := range []sdk.Login{{ReadOnly: true}, {ReadOnly: true, SessionID: info.ID, Password: info.Password[:]}} {
			reader := openClient(t, nodes[0], login)
			if !reader.Info().ReadOnly || login.SessionID != 0 && reader.Info().ID != info.ID {
				t.Errorf("opened %+v for %+v", reader.Info(), login)
			}
			if m := reader.ask(sdk.Op{Kind: sdk.OpGetData, Path: "/a", Watch: true}); string(m.Result.Data) != "1" {
				t.Errorf("read %q, %v", m.Result.Data, m.Code)
			}
			for _, kind := range []sdk.OpKind{sdk.OpCreate, sdk.OpSync, sdk.OpMulti} {
				if m := reader.ask(sdk.Op{Kind: kind, Path: "/b", ACL: sdk.OpenACL()}); m.Code != sdk.CodeNotReadOnly {
					t.Errorf("%v: %v", kind, m.Code)
				}
			}
		}
		last := openClient(t, nodes[0], sdk.Login{ReadOnly: true})
		if m := openClient(t, nodes[0], sdk.Login{ReadOnly: true}).ask(sdk.Op{Kind: sdk.OpCloseSession}); m.Code != sdk.OK {
			t.Errorf("closed: %v", m.Code)
		}
		if _, err := nodes[0].Open(within(t), sdk.Login{ReadOnly: true, SessionID: info.ID, Password: make([]byte, sdk.PasswordLen)}); err == nil {
			t.Error("a session was shown for the wrong password")
		}

		again := openQuiet(t, Config{ID: "n2", Dir: dir, Members: list, PeerListener: listenAt(t, list[1].Addr)})
		awaitServing(t, again)
		awaitServing(t, nodes[0])
		if _, err := last.Next(within(t), make([]sdk.Message, 1)); err == nil {
			t.Error("a reader goes on though the cluster is whole")
		}
	})
}

// peerAddress is where a node of a test listens for the others.
func peerAddress(n *Node) string { return n.cfg.PeerListener.Addr().String() }

// Two changes that rest on the same version do not both happen, and a change that would leave nobody to agree is refused.
func TestReconfigurationIsCompareAndSet(t *testing.T) {
	simulate(t, func(t *testing.T) {
		listeners, list := members(t, "n1", "n2", "n3")
		var nodes []*Node
		for i, m := range list {
			nodes = append(nodes, openQuiet(t, Config{ID: m.ID, Dir: t.TempDir(), Members: list, PeerListener: listeners[i], Super: []sdk.Identity{boss}}))
		}
		awaitNewCluster(t, nodes)
		first, second := openClient(t, nodes[0], sdk.Login{}).asBoss(), openClient(t, nodes[1], sdk.Login{}).asBoss()
		version := first.ask(sdk.Op{Kind: sdk.OpGetData, Path: fsm.MembersPath}).Result.Stat.Mzxid
		answers := make(chan sdk.Code, 2)
		for _, c := range []*client{first, second} {
			go func() {
				m, err := c.try(sdk.Op{Kind: sdk.OpReconfig, Members: &sdk.Reshape{Joining: "server.n9=127.0.0.1:1:observer", Version: version}})
				if err != nil {
					m.Code = sdk.CodeConnectionLoss
				}
				answers <- m.Code
			}()
		}
		got := []sdk.Code{<-answers, <-answers}
		slices.Sort(got)
		if !slices.Equal(got, []sdk.Code{sdk.CodeBadVersion, sdk.OK}) {
			t.Errorf("two changes of one version: %v", got)
		}

		leader := slices.IndexFunc(nodes, func(n *Node) bool { return n.leadership.ownTerm.Load() != 0 })
		gone, other := nodes[(leader+1)%3], nodes[(leader+2)%3]
		if err := gone.Close(); err != nil {
			t.Fatal(err)
		}
		c := openClient(t, nodes[leader], sdk.Login{}).asBoss()
		if m := c.reconfig("", other.cfg.ID, -1); m.Code != sdk.CodeNewConfigNoQuorum {
			t.Errorf("to be left with a node that is not there: %v", m.Code)
		}
		c.must(sdk.Op{Kind: sdk.OpCreate, Path: "/goes-on", ACL: sdk.OpenACL()})
	})
}
