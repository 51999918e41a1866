package replica

import (
	"testing"

	"github.com/grove-coordination/grove/core/replica/peer"
)

// A member of release 0.4.0 refuses writes until the leader answers its report of disk space with 0.
func TestReportOfDiskSpaceStopsNoWrites(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		_, followers := c.leader()
		for _, kind := range []peer.RequestKind{peer.RequestSpaceLow, peer.RequestSpaceOK} {
			if low, err := followers[0].log.members.AskLeader(soon(t), peer.Request{Kind: kind}); low != 0 || err != nil {
				t.Errorf("request %d: %d, %v", kind, low, err)
			}
		}
	})
}
