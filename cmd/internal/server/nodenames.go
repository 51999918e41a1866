package server

import (
	"log/slog"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/core/roster"
	"github.com/grove-coordination/grove/sdk"
)

// warnOfNames logs that Java clients will not be able to read /zookeeper/config, because of the names of the nodes. A node
// keeps its name, so the operator has to learn this at the first start.
func warnOfNames(log *slog.Logger, c config.Config) {
	listed := c.Members
	if len(listed) == 0 {
		listed = []config.Member{{ID: c.NodeID, Addr: c.Listen.Peer}}
	}
	var names []string
	var members []sdk.Member
	for _, m := range listed {
		names = append(names, m.ID)
		members = append(members, sdk.Member{ID: m.ID, Addr: m.Addr})
	}
	known := new(roster.Roster)
	known.Enrol(members)
	if !known.Numbered() {
		log.Warn("Java clients cannot read /zookeeper/config: the name of each node has to end with a number, and each with another one, such as n1 and n2",
			"names", strings.Join(names, " "))
	}
}
