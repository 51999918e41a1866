package core

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/core/state/txn"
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
		first := openNode(t, Config{ID: "n1", Clients: "host1:2181", PublishClients: true, Super: []sdk.Identity{boss}})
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

// Curator would replace its connect string with an address in the member list. Commands still learn the address.
func TestAddressForClientsIsPublishedOnlyOnRequest(t *testing.T) {
	simulate(t, func(t *testing.T) {
		dir := t.TempDir()
		for _, publish := range []bool{false, true, false} {
			n := openNode(t, Config{ID: "n1", Dir: dir, Clients: "host1:2181", PublishClients: publish})
			awaitLevel(t, n)
			await(t, "the node has announced its address", func() bool { return !store.Get(n.store, n.chores.announcer.addressDiffers) })
			list := store.Get(n.store, func(s *fsm.State) string { return string(s.MemberList().Data) })
			if strings.Contains(list, ";host1:2181") != publish {
				t.Errorf("with PublishClients %v, the member list is %q", publish, list)
			}
			if status, _ := n.Status(t.Context()); status.Members[0].Clients != "host1:2181" {
				t.Errorf("with PublishClients %v, the status has %+v", publish, status.Members)
			}
			if err := n.Close(); err != nil {
				t.Fatal(err)
			}
		}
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
		first := openNode(t, Config{ID: "n1", Dir: dir, Clients: "127.0.0.1:2181", PublishClients: true})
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
		second := openQuiet(t, Config{ID: "n2", Join: []string{peerAddress(first)}, Observer: true, Clients: "host2:2181", PublishClients: true, PeerListener: l})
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
		n := openNode(t, Config{ID: "n1", Clients: "host1:2181", PublishClients: true})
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

// newVoter is a member that is to vote, in the form that ZooKeeper requires.
func newVoter(id, address string) string {
	return fmt.Sprintf("server.%s=%s:3888:participant;0.0.0.0:2181", id, address)
}

// votes reports, as a node has it, whether a member is there and whether it has a vote.
func votes(t *testing.T, n *Node, id string) (there, votes bool) {
	t.Helper()
	s, err := n.Status(within(t))
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range s.Members {
		if m.ID == id {
			return true, !m.Observer
		}
	}
	return false, false
}

// bossAt opens a client that may change the members.
func (c *testCluster) bossAt(i int) *client {
	awaitLevel(c.t, c.nodes[i])
	return openClient(c.t, c.nodes[i], sdk.Login{}).asBoss()
}

// A new voter that does not run is accepted as in ZooKeeper, and counts for no majority. It gets its vote when it runs, from
// whoever leads by then, and nothing that was written is lost.
func TestNewVoterComesLater(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, nil)
		leader, followers := c.leader()
		client := c.bossAt(followers[0])
		n4, n5 := listen(t), listen(t)
		for id, l := range map[string]net.Listener{"n4": n4, "n5": n5} {
			client.must(sdk.Op{Kind: sdk.OpAddWatch, Path: fsm.MembersPath, Type: sdk.WatchPersistent})
			client.events = nil
			m := client.reconfig(newVoter(id, l.Addr().String()), "", -1)
			if m.Code != sdk.OK || !strings.Contains(string(m.Result.Data), "="+l.Addr().String()+":3888:participant;0.0.0.0:2181") {
				t.Fatalf("%s: %v %s", id, m.Code, m.Result.Data)
			}
			if client.must(sdk.Op{Kind: sdk.OpSync, Path: "/"}); len(client.events) != 1 {
				t.Errorf("%s: the watch heard %v, and not one event", id, client.events)
			}
		}
		if there, votes := votes(t, c.nodes[followers[0]], "n4"); !there || votes {
			t.Errorf("n4 is a member: %v, and votes: %v", there, votes)
		}
		if m := client.reconfig(newVoter("n6", "127.0.0.1:1"), "", -1); m.Code != sdk.CodeNewConfigNoQuorum {
			t.Errorf("three of six run: %v", m.Code)
		}

		c.stop(leader) // two of three are left, which would be no majority of five
		c.leader()
		client = c.bossAt(followers[1])
		client.must(create("/a", "1"))
		if m := client.reconfig("", c.list[leader].ID, -1); m.Code != sdk.CodeNewConfigNoQuorum {
			t.Errorf("a voter is removed while two wait: %v", m.Code)
		}
		for id, l := range map[string]net.Listener{"n4": n4, "n5": n5} {
			n := openQuiet(t, Config{ID: id, Join: []string{c.list[followers[0]].Addr}, Observer: true, PeerListener: l})
			awaitServing(t, n)
			await(t, id+" votes", func() bool { _, votes := votes(t, n, id); return votes })
			if got := openClient(t, n, sdk.Login{}).must(get("/a")).Result.Data; string(got) != "1" {
				t.Errorf("%s reads %q", id, got)
			}
			c.nodes = append(c.nodes, n)
		}
		if m := client.reconfig("", c.list[leader].ID, -1); m.Code != sdk.OK {
			t.Errorf("the voter that is down is removed: %v", m.Code)
		}
		c.agree()
	})
}

// A member that waits for its vote can be made an observer, moved and removed, and its state is in snapshots.
func TestWaitingMemberIsChanged(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, nil)
		_, followers := c.leader()
		client := c.bossAt(followers[0])
		for _, step := range []struct{ joining, leaving, want string }{
			{newVoter("n4", "127.0.0.1:1"), "", "=127.0.0.1:1:3888:participant;"},
			{newVoter("n4", "127.0.0.1:2"), "", "=127.0.0.1:2:3888:participant;"},
			{strings.Replace(newVoter("n4", "127.0.0.1:2"), "participant", "observer", 1), "", "=127.0.0.1:2:3888:observer;"},
			{newVoter("n4", "127.0.0.1:2"), "", "=127.0.0.1:2:3888:participant;"},
			{"", "n4", ""},
			{newVoter("n5", "127.0.0.1:3"), c.list[followers[1]].ID, "=127.0.0.1:3:3888:participant;"},
			{"", "n5", ""},
		} {
			m := client.reconfig(step.joining, step.leaving, -1)
			if text := string(m.Result.Data); m.Code != sdk.OK || !strings.Contains(text, step.want) || step.want == "" && strings.Contains(text, "server."+step.leaving[1:]) {
				t.Errorf("%+v: %v %s", step, m.Code, text)
			}
			restored, err := readSnapshot(bytes.NewReader(capture(t, c.nodes[followers[0]])))
			if err != nil {
				t.Fatal(err)
			}
			if waits := len(restored.Roster.Invited()) == 1; waits != strings.Contains(step.want, "participant") {
				t.Errorf("%+v: the snapshot says that a member waits: %v", step, waits)
			}
		}
	})
}

// A server that began as a cluster of its own keeps its data, and gets no vote.
func TestOtherClusterGetsNoVote(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, nil)
		other := openNode(t, Config{ID: "n4"})
		openClient(t, other, sdk.Login{}).must(create("/mine", "1"))
		if m := c.bossAt(0).reconfig(newVoter("n4", peerAddress(other)), "", -1); m.Code != sdk.OK {
			t.Fatal(m.Code)
		}
		leader, _ := c.leader()
		c.nodes[leader].reconfig.GiveVotesOnce(within(t))
		var got sdk.MemberState
		await(t, "n4 answers a survey in time", func() bool {
			states := c.nodes[leader].MemberStates(within(t))
			got = states[len(states)-1]
			return strings.Contains(got.Problem, "it belongs to another cluster")
		})
		if !got.Observer || !got.Waits {
			t.Errorf("n4 is %+v", got)
		}
		if got := openClient(t, other, sdk.Login{}).must(get("/mine")).Result.Data; string(got) != "1" {
			t.Errorf("its data is %q", got)
		}
	})
}

// When the node dies that carries out a reconfiguration, the leader ends the hold, and clients see how far it has come.
func TestHoldEnds(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", Super: []sdk.Identity{boss}})
		c := openClient(t, n, sdk.Login{}).asBoss()
		awaitLevel(t, n)
		for _, timeout := range []time.Duration{time.Millisecond, time.Hour} {
			if err := n.proposer.Propose(t.Context(), txn.Txn{Kind: txn.Hold, Timeout: timeout.Milliseconds()}); err != nil {
				t.Fatal(err)
			}
			await(t, "the list is held back", func() bool { return isHeld(n) })
			id := fmt.Sprintf("n%d", timeout)
			if _, err := n.log.AddObserver(t.Context(), cluster.Member{ID: id, Addr: id + ":1"}, 0); err != nil {
				t.Fatal(err)
			}
			shown := func() bool { return strings.Contains(string(c.must(get(fsm.MembersPath)).Result.Data), id) }
			if timeout == time.Hour {
				if shown() {
					t.Error("a step is shown before the reconfiguration has ended")
				}
				if err := n.proposer.Propose(t.Context(), txn.Txn{Kind: txn.Hold}); err != nil {
					t.Fatal(err)
				}
			}
			await(t, "the step is shown", shown)
			await(t, "the hold has ended", func() bool { return !isHeld(n) })
		}
	})
}

// When voters are replaced by others in one reconfiguration, a majority of the new voters has votes before the old ones
// leave. Otherwise the crash of a single member could stop the cluster, and lose what was acknowledged.
func TestReplacedVotersLeaveAMajority(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, nil)
		leader, followers := c.leader()
		client := c.bossAt(leader)
		joining := make([]string, 2)
		for i := range joining {
			l, id := listen(t), fmt.Sprintf("n%d", i+4)
			awaitServing(t, openQuiet(t, Config{ID: id, Join: []string{c.list[leader].Addr}, Observer: true, PeerListener: l}))
			joining[i] = newVoter(id, l.Addr().String())
		}
		m := client.reconfig(strings.Join(joining, ","), c.list[followers[0]].ID+","+c.list[followers[1]].ID, -1)
		s, err := c.nodes[leader].Status(within(t))
		if m.Code != sdk.OK || err != nil {
			t.Fatal(m.Code, err)
		}
		voters := 0
		for _, m := range s.Members {
			if !m.Observer {
				voters++
			}
		}
		if voters < 2 {
			t.Errorf("%d of three new voters have votes after the reconfiguration: %+v", voters, s.Members)
		}
	})
}

// The leader gives votes while a reconfiguration is under way. The reconfiguration does not fail because of that.
func TestVotesAreGivenDuringReconfiguration(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, nil)
		leader, followers := c.leader()
		client := c.bossAt(followers[0])
		l := listen(t)
		awaitServing(t, openQuiet(t, Config{ID: "n4", Join: []string{c.list[leader].Addr}, Observer: true, PeerListener: l}))
		client.must(sdk.Op{Kind: sdk.OpReconfig, Members: &sdk.Reshape{Joining: "server.n5=127.0.0.1:1:observer", Version: -1}})
		ctx, stop := context.WithCancel(t.Context())
		var giving sync.WaitGroup
		giving.Go(func() {
			for ctx.Err() == nil {
				c.nodes[leader].reconfig.GiveVotesOnce(ctx)
				time.Sleep(10 * time.Microsecond) // less than a message takes
			}
		})
		m := client.reconfig(newVoter("n4", l.Addr().String()), "n5", -1)
		stop()
		giving.Wait()
		if _, votes := votes(t, c.nodes[leader], "n4"); m.Code != sdk.OK || !votes {
			t.Errorf("%v; n4 votes: %v", m.Code, votes)
		}
	})
}

func isHeld(n *Node) bool {
	return store.Get(n.store, func(s *fsm.State) bool { return s.HeldUntil != 0 })
}

// Who has the leader taken out, or the node that he talks to, has his answer; and on a node that stays his session goes on.
func TestPartingIsAnswered(t *testing.T) {
	for what, test := range map[string]struct{ asked, removed int }{ // 0: the leader
		"the leader is asked to take itself out":         {0, 0},
		"a follower is asked to take out the leader":     {1, 0},
		"the leader is asked to take out two":            {0, 3},
		"a follower is asked to take out both":           {1, 3},
		"the leader is asked to take out its follower":   {0, 1},
		"a follower is asked to take out another":        {2, 1},
		"a follower is asked to take out itself, and is": {1, 1},
	} {
		t.Run(what, func(t *testing.T) {
			simulate(t, func(t *testing.T) { part(t, test.asked, test.removed) })
		})
	}
}

func part(t *testing.T, asked, removed int) {
	listeners, list := members(t, "n1", "n2", "n3", "n4", "n5")
	cfg := Config{Members: list, Super: []sdk.Identity{boss}}
	var nodes []*Node
	for i, m := range list {
		cfg.ID, cfg.PeerListener = m.ID, listeners[i]
		nodes = append(nodes, openQuiet(t, cfg))
	}
	awaitNewCluster(t, nodes)
	slices.SortFunc(nodes, func(a, b *Node) int { return int(b.leadership.ownTerm.Load()) - int(a.leadership.ownTerm.Load()) }) // the leader first
	gone := []string{nodes[removed%3].cfg.ID}
	if removed == 3 {
		gone = append(gone, nodes[1].cfg.ID)
	}
	c := openClient(t, nodes[asked], sdk.Login{}).asBoss()
	stays := !slices.Contains(gone, nodes[asked].cfg.ID)

	m, err := c.try(sdk.Op{Kind: sdk.OpReconfig, Members: &sdk.Reshape{Leaving: strings.Join(gone, ","), Version: -1}})
	if err != nil || m.Code != sdk.OK {
		t.Fatalf("answered %v, %v", m.Code, err)
	}
	for _, id := range gone {
		if strings.Contains(string(m.Result.Data), "server."+id+"=") {
			t.Errorf("%s is gone, and the answer is %s", id, m.Result.Data)
		}
	}
	if stays {
		c.must(sdk.Op{Kind: sdk.OpCreate, Path: "/goes-on", ACL: sdk.OpenACL()})
		return
	}
	if _, err := c.Next(within(t), make([]sdk.Message, 1)); !errors.Is(err, sdk.ErrSessionClosed) {
		t.Errorf("on a node that is outside the session ends with %v", err)
	}
}

// Whose reconfiguration takes out the leader keeps his session while nobody leads, but not a moment longer, whoever led
// when, and whether another one comes or not.
func TestPartingIsOver(t *testing.T) {
	for what, test := range map[string]struct {
		seen uint64 // the term in which the leader was seen last: 5 is the one in which he is taken out
		next uint64 // the term of the leader behind him; 0: there is none
	}{
		"he leads, and another follows him": {5, 6},
		"he leads, and nobody follows him":  {5, 0},
		"he led, and another does by now":   {4, 5},
	} {
		t.Run(what, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { partFrom(t, &hustings{t: t, term: test.seen, next: test.next}) })
		})
	}
}

// hustings is a log in which n2 leads, until he is taken out, for all that it knows.
type hustings struct {
	log
	t    *testing.T
	term uint64
	next uint64 // term of the leader behind him
	node *Node
	kept *session.Served
}

func (h *hustings) Status() replica.Status {
	return replica.Status{Leader: "n2", Term: h.term, MembersIndex: 1}
}

func (h *hustings) Trouble() replica.Trouble { return "" }

// Remove takes away the leader, and brings the next one late.
func (h *hustings) Remove(context.Context, string, uint64) (uint64, error) {
	if h.node.leadership.LeaderTerm() == h.term {
		machine{h.node}.Follow("", h.term)
		time.Sleep(h.node.cfg.leaderWait() + time.Second) // the other clients are sent away
		if h.kept.Ended() {
			h.t.Error("it is not kept for its answer")
		}
		if h.next > 0 {
			time.AfterFunc(time.Second, func() { machine{h.node}.Follow("n3", h.next) })
		}
	}
	return 1, nil
}

func partFrom(t *testing.T, h *hustings) {
	n := wired(t, Config{}, h)
	go n.proposer.sender.Run(t.Context())
	machine{n}.Members([]cluster.Member{{ID: "n1", Addr: "h1:1"}, {ID: "n2", Addr: "h2:1"}, {ID: "n3", Addr: "h3:1"}})
	machine{n}.Follow("n2", 5)
	h.node, h.kept = n, n.opener.serve(new(sdk.Login), sdk.SessionInfo{ID: 7}, 0)

	if _, err := n.reconfig.Change(t.Context(), 7, &sdk.Reshape{Leaving: "n2", Version: -1}); err != nil {
		t.Fatal(err)
	}
	if h.kept.Ended() != (h.next == 0) {
		t.Errorf("ended when it is over: %v", h.kept.Ended())
	}
	machine{n}.Follow("", 7)
	time.Sleep(n.cfg.leaderWait() + time.Second)
	if !h.kept.Ended() {
		t.Error("it is kept when the leader is lost much later")
	}
}

// removeOwnServer has a client remove the one of three nodes that serves it: the leader for rank 0, otherwise a follower.
func removeOwnServer(t *testing.T, rank int, leaveTime time.Duration) (removed *Node, c *client, line string) {
	listeners, list := members(t, "n1", "n2", "n3")
	var nodes []*Node
	for i, m := range list {
		nodes = append(nodes, openQuiet(t, Config{
			ID: m.ID, Dir: t.TempDir(), Members: list, PeerListener: listeners[i], Super: []sdk.Identity{boss}, LeaveTime: leaveTime,
		}))
	}
	awaitNewCluster(t, nodes)
	slices.SortFunc(nodes, func(a, b *Node) int { return int(b.leadership.ownTerm.Load()) - int(a.leadership.ownTerm.Load()) })
	removed = nodes[rank]
	c = openClient(t, removed, sdk.Login{}).asBoss()
	if m := c.reconfig("", removed.cfg.ID, -1); m.Code != sdk.OK {
		t.Fatal(m.Code)
	}
	return removed, c, "server." + removed.cfg.ID + "=" + removed.cfg.PeerListener.Addr().String() + ":participant"
}

// A removed node opens no session. Its clients continue to write, and can add it again.
func TestRemovedNodeServesItsSessions(t *testing.T) {
	for rank, role := range []string{"leader", "follower"} {
		t.Run(role, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				n, c, line := removeOwnServer(t, rank, time.Hour)
				c.must(sdk.Op{Kind: sdk.OpCreate, Path: "/after", ACL: sdk.OpenACL()})
				if _, err := n.Open(within(t), sdk.Login{}); !errors.Is(err, sdk.ErrNotServing) {
					t.Errorf("a new session: %v", err)
				}
				if s, _ := n.Status(t.Context()); s.Serving || !strings.Contains(s.Why, "was removed") {
					t.Errorf("serving: %v, because %q", s.Serving, s.Why)
				}
				if m := c.reconfig(line, "", -1); m.Code != sdk.OK {
					t.Fatalf("added again: %v", m.Code)
				}
				openClient(t, n, sdk.Login{}).must(sdk.Op{Kind: sdk.OpGetData, Path: "/after"})
			})
		})
	}
}

func TestRemovedNodeEndsItsSessionsAfterLeaveTime(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n, _, _ := removeOwnServer(t, 1, 50*time.Millisecond)
		await(t, "the sessions have ended", func() bool {
			return n.leadership.NotServing() != nil && !slices.ContainsFunc(n.connections.list(), func(s *session.Served) bool { return !s.Ended() })
		})
	})
}

// dyingLeader is a log whose leader dies while it removes a member.
type dyingLeader struct{ hustings }

func (*dyingLeader) Propose([]byte) error { return nil }

func (*dyingLeader) Remove(context.Context, string, uint64) (uint64, error) {
	return 0, replica.ErrNoLeader
}

// The removal may have taken effect, so its client loses the connection and gets no refusal.
func TestRemovalWithAnUnknownOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := wired(t, Config{}, new(dyingLeader))
		machine{n}.Members([]cluster.Member{{ID: "n1", Addr: "h1:1"}, {ID: "n2", Addr: "h2:1"}, {ID: "n3", Addr: "h3:1"}})
		machine{n}.Follow("n2", 5)
		served := n.opener.serve(new(sdk.Login), sdk.SessionInfo{ID: 7}, 0)
		_, err := n.reconfig.Change(t.Context(), 7, &sdk.Reshape{Leaving: "n3", Version: -1})
		if !errors.Is(err, replica.ErrNoLeader) || !served.Ended() {
			t.Errorf("the removal gives %v; the connection has ended: %v", err, served.Ended())
		}
	})
}

func TestFollowersClientReadsItsOwnWrites(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, nil)
		_, followers := c.leader()
		client := openClient(t, c.nodes[followers[0]], sdk.Login{})
		client.must(create("/a", "0"))
		for i := range 50 {
			data := fmt.Sprint(i)
			client.must(set("/a", data))
			if got := client.must(get("/a")).Result.Data; string(got) != data {
				t.Fatalf("read %q after writing %q", got, data)
			}
		}
		// Sync on the other follower, and read there what was written here.
		other := openClient(t, c.nodes[followers[1]], sdk.Login{})
		other.must(sdk.Op{Kind: sdk.OpSync, Path: "/a"})
		if got := other.must(get("/a")).Result.Data; string(got) != "49" {
			t.Errorf("after sync read %q", got)
		}
		c.agree()
	})
}

// Writers on every node go on while the leader is closed and comes back; what was acknowledged is there, each
// writer's in its order.
func TestLeaderChangeLosesNothing(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, nil)
		seed := openClient(t, c.nodes[0], sdk.Login{})
		leader, followers := c.leader()
		ctx, stop := context.WithCancel(within(t))
		var writers sync.WaitGroup
		acknowledged := make([][]int, len(c.nodes))
		progress := make(chan struct{}, 1000)
		for _, i := range followers {
			root := fmt.Sprintf("/w%d", i)
			seed.must(create(root, ""))
			node := c.nodes[i]
			writers.Go(func() { acknowledged[i] = write(ctx, t, node, root, progress) })
		}
		for range 50 {
			<-progress
		}
		c.stop(leader)
		c.leader()
		for len(progress) > 0 {
			<-progress
		}
		for range 50 {
			<-progress
		}
		stop()
		writers.Wait()
		c.restart(leader)
		reader := openClient(t, c.nodes[leader], sdk.Login{})
		reader.must(sdk.Op{Kind: sdk.OpSync, Path: "/"})
		for _, i := range followers {
			root := fmt.Sprintf("/w%d", i)
			names := reader.must(sdk.Op{Kind: sdk.OpGetChildren, Path: root}).Result.Children
			for _, number := range acknowledged[i] {
				if !slices.Contains(names, fmt.Sprintf("%06d", number)) {
					t.Errorf("%s/%06d was acknowledged and is gone", root, number)
				}
			}
		}
		c.agree()
	})
}
