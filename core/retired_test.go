package core

import (
	"errors"
	"strconv"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/sdk"
)

// n3 is rescued while the others run. n1 then refuses all reads, also after a restart and during a stop.
func TestRetiredMemberRefusesEveryRead(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, nil)
		id, err := strconv.ParseUint(c.nodes[0].log.Status().Cluster, 16, 64)
		c.stop(2)
		c.dirs[2] = t.TempDir()
		err = errors.Join(err, disk.Create(c.dirs[2], c.list[2:], disk.Backup{
			Retires: disk.Retired("").With(cluster.ID(id)), Configured: c.list,
			Entries: func(yield func(disk.Stored, error) bool) {
				yield(disk.Stored{Index: 1, Term: 1, Kind: disk.KindNoop}, nil)
			},
		}))
		if err != nil {
			t.Fatal(err)
		}
		c.restart(2)
		time.Sleep(time.Minute)
		wantRetired(t, c.nodes[0], sdk.OutageRetired)

		c.stop(0)
		c.stop(1)
		c.stop(2)
		n := openQuiet(t, Config{ID: "n1", Dir: c.dirs[0], Members: c.list, PeerListener: listenAt(t, c.list[0].Addr), ReadOnly: true})
		wantRetired(t, n, sdk.OutageRetired)
		n.PrepareStop(t.Context())
		wantRetired(t, n, sdk.OutageStopping)
	})
}

func wantRetired(t *testing.T, n *Node, want sdk.Outage) {
	t.Helper()
	if outage, _ := n.leadership.outage.Current(); outage != want {
		t.Errorf("the outage is %q, want %q", outage, want)
	}
	wantRefusals(t, n, needData, sdk.OutageRetired)
	ctx := within(t)
	errOf := func(_ any, err error) error { return err }
	for name, err := range map[string]error{
		"Open":   errOf(n.Open(ctx, sdk.Login{ReadOnly: true})),
		"Follow": errOf(n.Follow(ctx, sdk.Following{Patient: true})),
	} {
		if !errors.Is(err, sdk.OutageRetired) {
			t.Errorf("%s: %v", name, err)
		}
	}
	status, _ := n.Status(ctx)
	if members := n.MemberStates(ctx); status.Why != replica.Retired.Error() || len(status.Warnings)+len(members) > 0 {
		t.Errorf("the member says %q, with the warnings %q and the members %v", status.Why, status.Warnings, members)
	}
}
