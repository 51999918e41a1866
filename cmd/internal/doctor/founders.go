package doctor

import (
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/adapters/zookeeper"
)

// CheckFounders warns of each member of a cluster of several whose configuration names none of the others. After the loss
// of its data folder it would serve an empty tree, and give out locks that have holders.
func CheckFounders(found *Findings, report *zookeeper.ClusterReport, probes []Probe) {
	for i := range probes {
		p := &probes[i]
		var others []string
		for _, m := range report.Members {
			if m.ID != p.ID {
				others = append(others, m.Peer)
			}
		}
		if p.FoundsAlone && len(others) > 0 {
			help := fmt.Sprintf("set its cluster.join to %s, and restart it", strings.Join(others, ","))
			if slices.Contains(p.Reload.NeedRestart, "cluster.join") {
				help = "restart it, so that its new cluster.join applies"
			}
			found.warn("settings", help, "%s would start a new, empty cluster if it lost its data directory", p.ID)
		}
	}
}
