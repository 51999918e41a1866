package audit

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
)

func TestFloodOfRefusalsLeavesRoomForTheLinesOfOthers(t *testing.T) {
	for _, path := range []string{"/short", strings.Repeat("/long", 10_000)} {
		l := &Log{log: slog.New(slog.DiscardHandler), some: make(chan struct{}, 1)} // no goroutine writes
		by := func(user, path string) *core.Audited {
			return &core.Audited{Who: []sdk.Identity{{Scheme: sdk.SchemeCredential, ID: user + "/1"}}, Op: sdk.Op{Path: path}}
		}
		for flood := []*core.Audited{by("ann", path), by("amy", path)}; l.dropped < 10; {
			l.Add(flood[0])
			l.Add(flood[1])
		}
		before := len(l.waiting)
		for range 1000 {
			l.Add(by("bob", "/bob"))
		}
		if kept := len(l.waiting) - before; kept != 1000 {
			t.Errorf("after paths of %d bytes, the log keeps %d of 1000 writes of another user", len(path), kept)
		}
	}
}
