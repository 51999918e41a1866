//go:build upgrade

package upgrade

import (
	"strings"
	"testing"
)

// A cluster of one or two, whose members have their own streams, gets members of this version until it has three. The
// program of each durable consumer declares it again, and continues at its place. A single server of the release before
// need not be upgraded first.
func TestLevel3ClusterGrowsUnderItsConsumers(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		size     int
		upgraded bool
	}{"one": {1, false}, "one, upgraded": {1, true}, "two, upgraded": {2, true}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			release, today := programs(t)
			nodes := []*server{newServer(t, "n1"), newServer(t, "n2"), newServer(t, "n3")}
			first, later := nodes[:c.size], nodes[c.size:]
			var members []string
			for _, s := range first {
				members = append(members, s.ID+"="+s.Peer)
			}
			for _, s := range first {
				s.settings = append(s.settings, "--cluster.members="+strings.Join(members, ","))
				s.launch(release)
			}
			var subscribers []*subscriber
			for _, s := range first {
				s.await()
				subscribers = append(subscribers, subscribe(s, 1))
			}
			for i, s := range first {
				subscribers[i].write(s)
				if c.upgraded {
					s.restart(today)
				}
			}
			for _, s := range later {
				s.settings = append(s.settings, "--cluster.join="+first[0].Peer)
				s.start(today)
			}
			for _, r := range subscribers {
				if r.replicas = len(nodes); c.size > 1 { // of two streams only one keeps its times
					r.renumbered = true
				}
				r.read(nodes[2])
			}
		})
	}
}
