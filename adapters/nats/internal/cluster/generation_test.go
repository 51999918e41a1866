package cluster

import (
	"os"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
)

// Only a raft group that cannot elect a leader makes the members replace their streams.
func TestGroupLacksItsQuorum(t *testing.T) {
	group := func(size int, leader string, peers ...string) server.RaftzGroup {
		g := server.RaftzGroup{Term: 1, Size: size, QuorumNeeded: size/2 + 1, Leader: leader, Peers: map[string]server.RaftzGroupPeer{}}
		for _, id := range peers {
			g.Peers[peerID(id)] = server.RaftzGroupPeer{}
		}
		return g
	}
	for _, c := range []struct {
		name  string
		group server.RaftzGroup
		want  bool
	}{
		{"two of three hold an election", group(3, "", "n1", "n5"), false},
		{"n5 has no vote yet", group(2, "", "n1"), true},
		{"this server has no vote yet", group(2, "", "n1", "n5"), true},
		{"this server has heard no voter", server.RaftzGroup{Size: 1, QuorumNeeded: 1}, true},
		{"a removed server still leads", group(3, "n2", "n1", "n2"), false},
	} {
		if got := lacksQuorum(c.group, []string{"n5"}); got != c.want {
			t.Errorf("%s: %v, want %v", c.name, got, c.want)
		}
	}
}

// A server that is cut off must replace no stream, also while it still takes itself for the leader.
func TestMetaGroupWorksOnlyWithALeaderAndAQuorum(t *testing.T) {
	for _, c := range []struct {
		name, leader string
		reached      []string
		want         bool
	}{
		{"two of three", "n1", []string{"n1", "n2"}, true},
		{"two of three hold an election", "", []string{"n1", "n2"}, false},
		{"the leader is alone", "n1", []string{"n1"}, false},
		{"the leader reaches only a member without a vote", "n1", []string{"n1", "n4"}, false},
	} {
		r := roster{leader: c.leader, quorum: 2, members: []string{"n1", "n2", "n3"}}
		if got := r.worksWith(c.reached); got != c.want {
			t.Errorf("%s: %v, want %v", c.name, got, c.want)
		}
	}
}

// A member deletes its copies when it hears of a newer generation, and keeps the copies that it gets in that generation.
func TestMemberEntersANewerGeneration(t *testing.T) {
	d := dirs(t.TempDir())
	keeps := func(heard int64) bool {
		m := &Member{dirs: d, config: Config{Log: quiet, NoteLoss: func() {}}}
		m.generation.hear(heard)
		for _, err := range []error{os.MkdirAll(d.clustered(), 0o700), m.enterGeneration(), d.dropUnfounded(), m.generation.check()} {
			if err != nil {
				t.Fatal(err)
			}
		}
		return d.hasJoined()
	}
	for _, step := range []struct {
		heard int64
		want  bool
	}{{0, true}, {9, false}, {9, true}, {0, true}, {10, false}, {9, true}, {10, true}} {
		if got := keeps(step.heard); got != step.want {
			t.Errorf("after generation %d the member keeps its copies: %v, want %v", step.heard, got, step.want)
		}
	}
}

func TestOnlyAMajorityAbandonsTheCluster(t *testing.T) {
	m := &Member{config: Config{Log: quiet}}
	abandons := func(answers int) bool {
		m.abandon(3, 7, make(attendance, answers))
		return m.generation.check() != nil
	}
	if abandons(1) {
		t.Error("a single member abandons the NATS cluster")
	}
	if !abandons(2) {
		t.Error("two members of three keep waiting")
	}
}
