package core

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/internal/store"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/txn"
	"github.com/grove-coordination/grove/sdk"
)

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
