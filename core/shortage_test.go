package core

import (
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/replica/cluster"
)

// A member pauses only if the other voters have a quorum. v is a voter, o an observer, and this member comes first.
func TestLowDiskWarningCountsOnlyVoters(t *testing.T) {
	for roles, pauses := range map[string]bool{"v": false, "vv": false, "vvo": false, "voo": false, "vvv": true, "ov": true} {
		log := replica.Status{ID: roles[:1], FreeBytes: 150 << 20}
		for i, role := range roles {
			log.Members = append(log.Members, cluster.Member{ID: roles[:i+1], Observer: role == 'o'})
		}
		got := shortage{memory: new(memoryGuard), minFree: 100 << 20}.spaceWarning(log)
		if len(got) != 1 || strings.HasSuffix(got[0], "this server pauses") != pauses {
			t.Errorf("%s: %q", roles, got)
		}
	}
}
