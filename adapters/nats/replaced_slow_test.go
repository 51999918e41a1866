//go:build slow

package nats_test

import (
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/internal/sleep"
	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/core/replica/disk"
)

func TestReaderResumesWithAGapAfterEachRestore(t *testing.T) {
	for login, root := range map[string]string{"": "open", "ann": "red"} {
		for _, rest := range []bool{false, true} {
			natstest.Run(t, func(t *testing.T) {
				o, node := openTeams(t, nil), root+".a"
				o.setStream("ann")
				o.write("/"+root+"/a", "saved")
				last := takes(t, declare(t, o.connect(login), "old", "grove.*."+node), "created."+node+"=saved")
				saved := []disk.Backup{o.backUp(), o.backUp()}
				for _, backup := range saved {
					o.adapter.stop()
					sleep.For(t.Context(), time.Second)
					o = restoreTeams(t, backup)
					o.serve(map[string]any{"rest": rest})
					takes(t, resumeAfter(t, o.connect(login), last, "grove.gap", "grove.*."+node), "gap=")
					takes(t, declare(t, o.connect(login), "end", "grove.snapshot"), "snapshot=")
					filtered := resumeAfter(t, o.connect(login), last, "grove.*."+root+".b")
					takes(t, filtered, "gap."+root+".b=")
					o.write("/"+root+"/b", "new")
					last = takes(t, filtered, "created."+root+".b=new")
				}
			})
		}
	}
}
