//go:build upgrade

package upgrade

import (
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/history"
)

// upgradeInSteps replaces the program, confirms the upgrade and restarts the server. It calls check after each step.
func upgradeInSteps(s *server, today *version, check func(step string)) {
	s.restart(today)
	check("the upgrade")
	s.command(today, "member", "upgrade")
	check("the confirmation")
	s.restart(today)
	check("a restart")
}

var (
	fullHistories = []string{"/shop/a", "/shop/b", "/shop/c", "/outside"}
	historyValue  = strings.Repeat("x", 1000)
)

const historyWrites = 80

// fillHistories fills three policies of a space up to its quota, and a policy outside the spaces.
func fillHistories(s *server) {
	admin := s.dial(super)
	manage(s.t, admin, access.Request{Do: access.AddSpace, Name: "shop", Path: "/shop", MaxBytes: new(int64(64 << 10))}, sdk.CodeNodeExists)
	for _, path := range fullHistories {
		s.command(s.version, "history", "on", path, "--keep", "100", "--entries", "60")
	}
	for range historyWrites {
		for _, path := range fullHistories {
			must(s.t, do(s.t, admin, put(path, historyValue, 0)))
		}
	}
}

// The release fills its histories. No step of the upgrade may delete a change, and a write may only replace the oldest changes.
func TestLevel5FullHistories(t *testing.T) {
	t.Parallel()
	release, today := programs(t)
	s := newServer(t, "n1", "--nats.enabled=false")
	s.start(release)
	s.awaitReleaseLevel()
	fillHistories(s)
	admin := s.dial(super)
	count := func() (total int) {
		catchUp(t, admin)
		for _, path := range fullHistories {
			changes, err := history.Changes(t.Context(), admin, path)
			must(t, err)
			total += len(changes)
		}
		return total
	}
	kept := count()
	if kept <= historyWrites || kept >= 60*len(fullHistories) {
		t.Fatalf("the release keeps %d changes, so the quota does not limit the history", kept)
	}
	upgradeInSteps(s, today, func(step string) {
		before := count()
		must(t, do(t, admin, put("/shop/a", historyValue, 0)))
		after := count()
		if before != kept || after < kept-1 { // the new change can be a few bytes longer than the oldest
			t.Errorf("the history had %d changes, has %d after %s, and %d after a write", kept, before, step, after)
		}
		kept = after
	})
}
