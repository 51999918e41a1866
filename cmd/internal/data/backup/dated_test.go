package backup

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/data/offline"
)

func night(day int) time.Time { return time.Date(2026, 1, day, 4, 0, 0, 0, time.FixedZone("", 3600)) }

// store writes a backup whose log has a length. Pruning does not read its state.
func store(file, cluster string, index uint64) string {
	must(offline.Target{Name: file}.SaveState(offline.Head{Cluster: cluster, Index: index}, strings.NewReader("state")))
	return file
}

// days returns the days of the backups in a folder.
func days(folder DatedFolder) string {
	var found []string
	for _, name := range must(folder.List()) {
		found = append(found, fmt.Sprint(dateOf(name).Day()))
	}
	return strings.Join(found, " ")
}

func TestPruneDeletesOnlyTheOldestBackups(t *testing.T) {
	const (
		first, second, third = "2026-01-01T030000Z.grove", "2026-01-02T030000Z.grove", "2026-01-03T030000Z.grove"
		running              = "2026-01-04T030000Z.grove.7.partial"
	)
	foreign := []string{running, "2026-01-05T030000.grove", "monday.grove", "monday.grove.1.partial"}
	for _, test := range []struct {
		day, keep int
		want      []string
	}{
		{3, 5, []string{first, second, third}},
		{3, 2, []string{second, third}},
		{3, 1, []string{third}},
		{1, 2, []string{first, third}},         // the clock was set back
		{2, 2, []string{first, second, third}}, // the third is from a clock that was ahead, and must not displace the first
	} {
		folder := DatedFolder{Dir: t.TempDir()}
		for _, name := range append([]string{first, second, third, "2025-12-31T030000Z.grove.5.partial"}, foreign...) {
			store(folder.path(name), "a", 1)
		}
		must(folder.Prune(folder.File(night(test.day)), Retention{Keep: test.keep}))
		left, err := folder.find(func(string) bool { return true })
		if want := slices.Concat(test.want, foreign); err != nil || !slices.Equal(left, want) {
			t.Errorf("day %d, keep %d: the folder has %v, want %v (%v)", test.day, test.keep, left, want, err)
		}
	}
}

func TestPruneCountsEachClusterOnItsOwn(t *testing.T) {
	for _, test := range []struct {
		story, nights string // each night has a cluster, and the length of its log
		want          string
	}{
		{"the server comes up empty", "a7 a8 a9 b1 b2 b3", "2 3 5 6"},
		{"the first cluster returns", "a1 a2 b3 b4 a5", "2 3 4 5"},
		{"the empty cluster has the same id, and overtakes the first", "a4 a5 a1 a6 a7 a8 a9", "1 2 3 6 7"},
	} {
		folder := DatedFolder{Dir: t.TempDir()}
		var warnings []string
		for i, n := range strings.Fields(test.nights) {
			warnings = must(folder.Prune(store(folder.File(night(i+1)), n[:1], uint64(n[1]-'0')), Retention{Keep: 2}))
		}
		if days(folder) != test.want || len(warnings) != 1 {
			t.Errorf("%s: the folder has the days %s, want %s; warnings: %q", test.story, days(folder), test.want, warnings)
		}
	}
}

func TestPruneDoesNotCountDamagedBackups(t *testing.T) {
	folder := DatedFolder{Dir: t.TempDir()}
	for day := 1; day <= 5; day++ {
		store(folder.File(night(day)), "a", 1)
	}
	edit(t, folder.File(night(1)), func(b []byte) []byte { return b[1:] }) // it may be the last one of another cluster
	edit(t, folder.File(night(4)), flipEnd)
	warnings := must(folder.Prune(folder.File(night(5)), Retention{Keep: 2}))
	if days(folder) != "1 3 4 5" || len(warnings) != 1 {
		t.Errorf("the folder has the days %s; warnings: %q", days(folder), warnings)
	}
}

func TestPruneByAgeTakesOverTheFilesOfTheOldScript(t *testing.T) {
	folder := DatedFolder{Dir: t.TempDir()}
	for i, cluster := range []string{"a", "b", "b"} {
		file := store(folder.path(night(i+1).Format(scriptLayout)), cluster, 1)
		must(0, os.Chtimes(file, time.Time{}, time.Now().AddDate(0, 0, i-3)))
	}
	must(folder.Prune(store(folder.File(night(5)), "b", 2), Retention{KeepFor: 36 * time.Hour}))
	if days(folder) != "1 3 5" {
		t.Errorf("the folder has the days %s", days(folder))
	}
}

// The checksum of such a file is right, and the job has no private key.
func TestUnreadableStateIsNoBackup(t *testing.T) {
	public, _ := newIdentity(t)
	to := offline.Target{Name: DatedFolder{Dir: t.TempDir()}.File(night(1)), Keys: public, Verify: true}
	_, err := Save(t.Context(), serving(t, []byte("no snapshot of any release"), func(int) error { return nil }), to, "", nil)
	_, missing := os.Stat(to.Name)
	if err == nil || offline.IsKeyError(err) || !errors.Is(missing, os.ErrNotExist) {
		t.Errorf("save: %v; the file: %v", err, missing)
	}
}
