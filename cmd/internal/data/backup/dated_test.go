package backup

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

func TestPruneDeletesOnlyTheOldestBackups(t *testing.T) {
	const (
		first, second, third = "2026-01-01T030000Z.grove", "2026-01-02T030000Z.grove", "2026-01-03T030000Z.grove"
		running              = "2026-01-04T030000Z.grove.7.partial"
	)
	foreign := []string{running, "monday.grove", "monday.grove.1.partial"}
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
		dir := t.TempDir()
		for _, name := range append([]string{first, second, third, "2025-12-31T030000Z.grove.5.partial"}, foreign...) {
			if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		folder := DatedFolder(dir)
		saved := folder.File(time.Date(2026, 1, test.day, 4, 0, 0, 0, time.FixedZone("", 3600)))
		if err := folder.Prune(saved, test.keep); err != nil {
			t.Fatal(err)
		}
		left, err := folder.find(func(string) bool { return true })
		if want := slices.Concat(test.want, foreign); err != nil || !slices.Equal(left, want) {
			t.Errorf("day %d, keep %d: the folder has %v, want %v (%v)", test.day, test.keep, left, want, err)
		}
	}
}
