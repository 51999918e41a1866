package main

import (
	"strings"
	"testing"
)

// Servers that join later would otherwise look for it at the old address.
func TestSingleServerListsItsNewPeerAddress(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		s := &serverProcess{id: "n1", zookeeper: freeAddress(t), admin: freeAddress(t), peer: freeAddress(t), log: &logBuffer{}}
		e := &ensemble{t: t, dir: t.TempDir(), servers: []*serverProcess{s}}
		t.Cleanup(e.stop)
		e.start(s)
		e.kill(e.leader())
		s.peer = freeAddress(t)
		e.start(s)
		eventually(t, "the member list has the new address", func() bool {
			list, _, status := runGrove(t, "member", "list", "--server", s.zookeeper)
			return status == 0 && strings.Contains(list, s.peer)
		})
	})
}
