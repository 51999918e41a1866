package backup

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

func TestLastKeepsTheNewestPlausibleTime(t *testing.T) {
	dir := t.TempDir()
	load := func() *Last {
		l := NewLast(LastConfig{Dir: dir, Logger: slog.New(slog.DiscardHandler)})
		l.Load()
		return l
	}
	synctest.Test(t, func(t *testing.T) {
		if err := os.WriteFile(filepath.Join(dir, lastFile), []byte("damaged"), 0o600); err != nil {
			t.Fatal(err)
		}
		l, now := load(), time.Now()
		if !l.Time().IsZero() {
			t.Errorf("a damaged file gives %v", l.Time())
		}
		want := now.Add(-time.Hour)
		for _, at := range []time.Time{want, now.Add(-2 * time.Hour), now.Add(24 * time.Hour), {}} {
			_, _ = l.Answer(t.Context(), []byte(at.Format(time.RFC3339)))
		}
		_, _ = l.Answer(t.Context(), nil)
		if !l.Time().Equal(want) || !load().Time().Equal(want) {
			t.Errorf("it knows %v, and %v after a restart; want %v", l.Time(), load().Time(), want)
		}
		if l.Record(); !load().Time().Equal(now) {
			t.Errorf("after a backup at %v the file has %v", now, load().Time())
		}
	})
}

func TestLastNoticesEveryChangedBit(t *testing.T) {
	want := time.Date(2026, 5, 14, 12, 30, 45, 0, time.UTC)
	for _, line := range []string{formatLast(want), "2026-05-14T12:30:45Z"} {
		if got, err := parseLast(line); err != nil || !got.Equal(want) {
			t.Errorf("%s: %v, %v", line, got, err)
		}
	}
	for bit := range 8 * len(formatLast(want)) {
		line := []byte(formatLast(want))
		line[bit/8] ^= 1 << (bit % 8)
		if got, err := parseLast(string(line)); err == nil {
			t.Errorf("%q is taken for %v", line, got)
		}
	}
}
