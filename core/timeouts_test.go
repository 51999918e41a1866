package core

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/internal/question"
	"github.com/grove-coordination/grove/core/internal/sleep"
	"github.com/grove-coordination/grove/core/replica/simnet"
	"github.com/grove-coordination/grove/sdk"
)

// distantStory runs a story on members that are 200 ms apart, there and back or each way, and with the least timeout.
// The election timeout is ten round trips, as the manual advises.
func distantStory(t *testing.T, story func(t *testing.T, c *testCluster, timeout time.Duration)) {
	for _, millis := range []int{10, 200, 400} {
		roundTrip := time.Duration(millis) * time.Millisecond
		t.Run(roundTrip.String(), func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				network, _ := networks.Load(t)
				network.(*simnet.Network).SetLatency(roundTrip / 2)
				story(t, openClusterWith(t, Config{ElectionTimeout: 10 * roundTrip}), 10*roundTrip)
			})
		})
	}
}

// writeThrough has a client at each of some members write before, during and after an event. Each must keep its connection,
// and each write must have one effect.
func writeThrough(t *testing.T, c *testCluster, at []int, timeout time.Duration, event func()) {
	t.Helper()
	var writers sync.WaitGroup
	defer writers.Wait()
	for _, i := range at {
		writer, path := openClient(t, c.nodes[i], sdk.Login{Timeout: 10 * timeout}), fmt.Sprint("/writer", i)
		writer.must(create(path, ""))
		writers.Go(func() {
			for version := int32(1); version <= 20; version++ {
				reply, err := writer.try(set(path, "x"))
				if err != nil || reply.Code != sdk.OK || reply.Result.Stat.Version != version {
					t.Errorf("write %d to %s: %v, %v, version %d", version, path, err, reply.Code, reply.Result.Stat.Version)
					return
				}
			}
		})
	}
	sleep.For(t.Context(), timeout/3)
	event()
}

func TestDistantMembersKeepTheirClientsWhenTheLeaderDies(t *testing.T) {
	distantStory(t, func(t *testing.T, c *testCluster, timeout time.Duration) {
		leader, followers := c.leader()
		term := c.nodes[leader].leadership.OwnTerm()
		writeThrough(t, c, followers, timeout, func() {
			// One follower misses the last writes. So only the other can win, and raft's random timers cannot split the votes.
			network, _ := networks.Load(t)
			from, _, _ := strings.Cut(c.list[leader].Addr, ":")
			to, _, _ := strings.Cut(c.list[followers[0]].Addr, ":")
			network.(*simnet.Network).CutOneWay(from, to)
			sleep.For(t.Context(), timeout/2)
			c.nodes[leader].cfg.PeerListener.(*simnet.Listener).Kill()
		})
		now := c.nodes[followers[0]].leadership.LeaderTerm()
		if now != term+1 {
			t.Errorf("term %d follows term %d, want one election", now, term)
		}
	})
}

func TestDistantMembersAnswerAndHandOver(t *testing.T) {
	distantStory(t, func(t *testing.T, c *testCluster, timeout time.Duration) {
		leader, followers := c.leader()
		n := c.nodes[leader]
		term := n.leadership.OwnTerm()
		for _, m := range n.MemberStates(within(t)) {
			if m.Problem != "" {
				t.Errorf("%s counts as down: %s", m.ID, m.Problem)
			}
		}
		levels := n.FeatureLevels(within(t)).Members
		if levels[c.list[followers[0]].ID] != FeatureLevel {
			t.Errorf("the feature levels are %v", levels)
		}
		_, err := question.Ask(within(t), n.log, c.list[followers[0]].ID, question.Vitals, nil)
		if err != nil {
			t.Errorf("a question: %v", err)
		}
		writeThrough(t, c, followers, timeout, func() { n.PrepareStop(within(t)) })
		now := n.leadership.LeaderTerm()
		if now != term+1 || n.leadership.OwnTerm() != 0 {
			t.Errorf("term %d follows term %d, want one handover", now, term)
		}
	})
}

func TestTheElectionTimeoutHasARange(t *testing.T) {
	for _, timeout := range []time.Duration{-1, minElectionTimeout - 1, maxElectionTimeout + 1} {
		_, err := Open(Config{ID: "n1", ElectionTimeout: timeout})
		if err == nil || !strings.Contains(err.Error(), "from 100ms to 5s") {
			t.Errorf("%v: %v", timeout, err)
		}
	}
}
