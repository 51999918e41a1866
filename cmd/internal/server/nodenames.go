package server

import (
	"log/slog"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/core/state/roster"
	"github.com/grove-coordination/grove/sdk"
)

// warnAboutNames logs a warning if the members' names will keep Java clients from reading /zookeeper/config. A member cannot
// change its name later, so the operator must learn this at the first start.
func warnAboutNames(cfg *config.Config, log *slog.Logger) {
	listed := cfg.Members
	if len(listed) == 0 {
		listed = []config.Member{{ID: cfg.NodeID, Addr: cfg.Listen.Peer}}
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
