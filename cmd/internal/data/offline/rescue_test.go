package offline

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/disk"
)

// A member is rescued twice, and retires both earlier clusters. A restore of its backup retires none.
func TestOnlyARescueRetires(t *testing.T) {
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	read := func(dir string) (cluster.ID, disk.Retired) {
		f, err := disk.OpenFolder(dir)
		must(f, err)
		defer f.Close()
		retired, err := f.Retired()
		must(retired, err)
		return f.Cluster, retired
	}
	r := Rescue{Dir: t.TempDir(), Self: cluster.Member{ID: "n1", Addr: "127.0.0.1:1"}}
	members, log := []cluster.Member{r.Self}, made{log: []disk.Stored{{Index: 1, Term: 1, Kind: disk.KindNoop}}}
	must(nil, Create(r.Dir, "n1", members, disk.Backup{Entries: log.entries()}, nil))
	first, _ := read(r.Dir)
	must(r.Run())
	second, _ := read(r.Dir)
	must(r.Run())
	if third, retired := read(r.Dir); !retired.Has(first) || !retired.Has(second) || retired.Has(third) {
		t.Errorf("cluster %v retires %x, want %v and %v", third, retired, first, second)
	}

	file, rehearsal := filepath.Join(t.TempDir(), "backup.grove"), t.TempDir()
	must(Target{Name: file}.SaveFolder(r.Dir))
	must(nil, Source{Name: file}.Restore(rehearsal, "n1", members))
	if _, retired := read(rehearsal); retired != "" {
		t.Errorf("a restore retires %x", retired)
	}
}

func TestRescueKeepsTheRecordsOfBackups(t *testing.T) {
	r := Rescue{Dir: t.TempDir(), Self: cluster.Member{ID: "n1", Addr: "127.0.0.1:1"}}
	log := made{log: []disk.Stored{{Index: 1, Term: 1, Kind: disk.KindNoop}}}
	err := errors.Join(Create(r.Dir, "n1", []cluster.Member{r.Self}, disk.Backup{Entries: log.entries()}, nil),
		core.ExpectBackups(r.Dir, time.Now(), true))
	if err == nil {
		_, err = r.Run()
	}
	for _, name := range backupRecords {
		if _, missing := os.Stat(filepath.Join(r.Dir, name)); err != nil || missing != nil {
			t.Error(err, missing)
		}
	}
}
