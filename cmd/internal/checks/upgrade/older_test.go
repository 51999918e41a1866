//go:build upgrade

package upgrade

import (
	"strings"
	"testing"
)

const tooOld = "it runs a release before 0.4.0, which cannot be in a cluster with this one: upgrade all members to 0.4.0 first"

// An operator skips a release. The upgraded member names the cause, the others continue, and it can go back. A new server
// of this version does not get into their member list.
func TestOlderMembersAreRefused(t *testing.T) {
	t.Parallel()
	release, today := programs(t)
	nodes := []*server{newServer(t, "n1"), newServer(t, "n2"), newServer(t, "n3")}
	startCluster(nodes, release, "--nats.enabled=false")
	nodes[2].stop()
	nodes[2].refuses(today, tooOld)
	must(t, set(t, nodes[0].dial(super), "/", []byte("written meanwhile"), -1))
	if !firstRelease() {
		nodes[2].start(release)
		compareTrees(t, leaderOf(t, nodes), nodes)
	}
	guest := newServer(t, "n4", "--nats.enabled=false", "--cluster.join="+nodes[0].Peer)
	guest.launch(today)
	eventually(t, "n4 exits", func() bool { return !guest.Running() })
	if members := nodes[0].status().Members; !strings.Contains(guest.readLog(), tooOld) || len(members) != len(nodes) {
		t.Errorf("the members are %v, and n4 does not say: %s", members, tooOld)
	}
}

// restartAll stops all members, and then starts them with another program.
func restartAll(nodes []*server, v *version) {
	for _, s := range nodes {
		s.stop()
	}
	for _, s := range nodes {
		s.launch(v)
	}
	for _, s := range nodes {
		s.await()
	}
}
