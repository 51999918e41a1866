//go:build upgrade

package upgrade

import (
	"fmt"
	"strings"
	"testing"
)

// found starts a new cluster with a member of each of the versions, and waits until it has the level of the release.
func found(t *testing.T, versions ...*version) (nodes []*server) {
	t.Helper()
	var members []string
	for i := range versions {
		s := newServer(t, fmt.Sprint("n", i+1), "--nats.enabled=false")
		nodes, members = append(nodes, s), append(members, s.ID+"="+s.Peer)
	}
	for i, s := range nodes {
		s.settings = append(s.settings, "--cluster.members="+strings.Join(members, ","))
		s.launch(versions[i])
	}
	for _, s := range nodes {
		s.await()
	}
	eventually(t, "the cluster has the level of the release", func() bool { return nodes[0].level() == fmt.Sprint(*levelOfRelease) })
	return nodes
}

// A cluster with a founder of the release gets the level of the release, and keeps it when all members are upgraded.
func TestLevelOfMixedFounders(t *testing.T) {
	t.Parallel()
	release, today := programs(t)
	nodes := found(t, today, today, release)
	for _, s := range nodes {
		s.restart(today)
	}
	catchUp(t, nodes[0].dial(super))
	if level := nodes[0].level(); level != fmt.Sprint(*levelOfRelease) {
		t.Errorf("the cluster has feature level %s without a confirmation", level)
	}
}
