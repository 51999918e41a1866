package backup

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/data/offline"
	"github.com/grove-coordination/grove/cmd/internal/data/storage"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

var members = []cluster.Member{{ID: "n1", Addr: "127.0.0.1:2888"}}

// A server comes up empty. The command keeps one base, and has no private key.
func TestFollowKeepsEarlierClusters(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		public, private := newIdentity(t)
		from := offline.Source{Name: t.TempDir(), Keys: private}
		followBases := func(s *source, bases int) {
			f := follow(t, s, Following{Dir: from.Name, MaxSize: 4 << 10, Keep: 1, Keys: public})
			await(t, "the bases are complete", func() bool { return f.noted("is complete") >= bases })
			f.end()
			time.Sleep(time.Second)
		}
		original := openSource(t, core.Config{Dir: t.TempDir()})
		original.write("paid")
		followBases(original, 1)
		_, want, err := from.StateAt(offline.Moment{})
		if err != nil || want.Warnings != nil {
			t.Fatal(want.Warnings, err)
		}

		followBases(openSource(t, core.Config{Dir: t.TempDir()}), 3)
		clusters := must(offline.SeriesClusters(storage.Store{}, from.Name))
		if len(clusters) != 2 || len(clusters[1].Files()) > 2 { // the command may end before it prunes
			t.Fatal(offline.Series(storage.Store{}, from.Name))
		}
		listed := fmt.Sprintf("cluster %s has %d nodes", clusters[0].Name, want.Nodes)
		for name, refusal := range map[string]string{"": "began empty", "wrong": "has no cluster"} {
			_, _, err := from.StateAt(offline.Moment{Cluster: name})
			if err == nil || !strings.Contains(err.Error(), refusal) || !strings.Contains(err.Error(), listed) {
				t.Errorf("cluster %q: %v, want %q", name, err, refusal)
			}
		}
		report := must(from.InspectSeries())
		if report.Whole() != nil || report.Spans[0].Cluster != clusters[0].Name {
			t.Errorf("verify: %+v", report)
		}

		dir := t.TempDir()
		from.Keys.ClearText = true
		got := must(from.RestoreAt(offline.Moment{Cluster: clusters[0].Name}, dir, "n1", members))
		if got.Zxid != want.Zxid || got.Warnings != nil {
			t.Errorf("the first cluster is %+v, want %+v", got, want)
		}
	})
}

// A restored cluster continues the one before it, so a restore takes it without --cluster, even if it has fewer nodes.
func TestRestoreTakesARestoredClusterWithAWarning(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		cfg := Following{Dir: t.TempDir(), MaxSize: 1 << 30, Keep: 1}
		from, dir := offline.Source{Name: cfg.Dir}, t.TempDir()
		s := openSource(t, core.Config{Dir: t.TempDir()})
		f := follow(t, s, cfg)
		await(t, "there is a base", func() bool { return f.noted("is complete") > 0 })
		good := s.write("paid")
		mistake := must(ask(t.Context(), s.writer, &sdk.Op{Kind: sdk.OpCreate, Path: "/mistake", ACL: sdk.OpenACL()})).Zxid
		f.end()
		time.Sleep(time.Second)
		want := must(from.RestoreAt(offline.Moment{Zxid: good}, dir, "n1", members))
		followOnce(t, openSource(t, core.Config{Dir: dir}), cfg)

		for until, nodes := range map[int64]int64{0: want.Nodes, mistake: want.Nodes + 1} {
			_, got, err := from.StateAt(offline.Moment{Zxid: until})
			if err != nil || got.Nodes != nodes || !strings.Contains(fmt.Sprint(got.Warnings), "holds 2 clusters") {
				t.Errorf("until %#x: %+v, %v, want %d nodes", until, got, err, nodes)
			}
		}
	})
}
