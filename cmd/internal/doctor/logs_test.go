package doctor

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/system/spool"
)

// A log causes a warning while it cannot be written, and for an hour after it has dropped a line.
func TestLogs(t *testing.T) {
	now := time.Now()
	for want, logs := range map[string]Logs{
		"n1 cannot write its log: broken pipe; dropped lines: 7": {Server: spool.State{Problem: "broken pipe", Dropped: 7, LastDrop: now}},
		"n1 has dropped lines of its audit log within the last":  {Audit: spool.State{Dropped: 7, LastDrop: now.Add(-time.Minute)}},
		"": {Server: spool.State{Dropped: 7, LastDrop: now.Add(-recentDrop)}},
	} {
		var found Findings
		checkLogs(&found, &Probe{ID: "n1", Vitals: Vitals{Time: now, Logs: logs}})
		if got := fmt.Sprint(found); !strings.Contains(got, want) || want == "" && strings.Contains(got, "n1") {
			t.Errorf("found %s, want %q", got, want)
		}
	}
}
