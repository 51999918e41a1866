package blockfiles

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func newFolder(t *testing.T) (*Folder, *bytes.Buffer) {
	logged := new(bytes.Buffer)
	d := NewDisk(Config{Dir: t.TempDir(), ScrubInterval: time.Hour, Logger: slog.New(slog.NewTextHandler(logged, nil))})
	return d.Folder(Kind{Name: "things", Subject: "the things"}), logged
}

func TestHealthFollowsADiskThatHangsFailsAndRecovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, logged := newFolder(t)
		want := func(failure string, failed bool) {
			t.Helper()
			if got := f.Health().Failure; got != failure || f.Failed() != failed {
				t.Errorf("the failure is %q (%t), want %q (%t)", got, f.Failed(), failure, failed)
			}
		}
		f.BeginStep()
		time.Sleep(HangsAfter - time.Millisecond)
		want("", false)
		time.Sleep(time.Millisecond)
		want("the disk has not answered for 5s", false)
		f.EndStep(errors.New("broken"))
		f.EndStep(errors.New("still broken"))
		f.EndStep(nil) // a step that had nothing to write proves nothing
		want("still broken", true)
		f.NoteSuccess()
		f.NoteSuccess()
		want("", false)
		if lines := strings.Count(logged.String(), "the things"); lines != 2 {
			t.Errorf("the log has %d lines: %s", lines, logged)
		}
	})
}

func TestWriterThatHasFailedWaitsForTheNextTick(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := newFolder(t)
		var rounds atomic.Int64
		go f.Run(t.Context(), Owner{Tick: func(time.Time) {}, Write: func(context.Context) bool { return rounds.Add(1) != 2 }})
		for range 5 {
			f.Wake()
			synctest.Wait()
		}
		before := rounds.Load()
		time.Sleep(Interval)
		synctest.Wait()
		if before != 2 || rounds.Load() != 4 { // for the tick, and for the calls of Wake meanwhile
			t.Errorf("the writer had %d rounds, and after the tick %d", before, rounds.Load())
		}
	})
}

func TestScrubKeepsItsPaceAndEndsAtAnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, logged := newFolder(t)
		var checked atomic.Int64
		check := func() (int, error) {
			if checked.Add(1) == 5 {
				return 0, os.ErrPermission
			}
			return scrubRate, nil
		}
		endless := func(yield func(Block) bool) {
			for yield(Block{Check: check}) {
			}
		}
		go f.scrubAtIntervals(t.Context(), endless)
		time.Sleep(time.Hour + 2500*time.Millisecond)
		early := checked.Load()
		time.Sleep(time.Minute)
		synctest.Wait()
		if early != 3 || checked.Load() != 5 || !strings.Contains(logged.String(), "permission denied") {
			t.Errorf("the scrub has checked %d blocks, and later %d: %s", early, checked.Load(), logged)
		}
	})
}

func TestSyncReportsAFailureButNoDeletedFile(t *testing.T) {
	f, logged := newFolder(t)
	f.NoteWritten(filepath.Join(f.Path, "deleted"))
	f.Sync()
	if logged.Len() > 0 || f.Unsynced() {
		t.Fatalf("after a deleted file, Unsynced is %t: %s", f.Unsynced(), logged)
	}
	f.NoteWritten(filepath.Join(f.Path, "no\x00name"))
	f.Sync()
	if !strings.Contains(logged.String(), "the things cannot be synced") {
		t.Errorf("the log says: %s", logged)
	}
}

func TestFurtherReaderWaitsForItsTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, _ := newFolder(t)
		begin := func() error {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			return f.BeginRead(ctx)
		}
		for i := range MaxReads + 1 {
			if err := begin(); (err == nil) != (i < MaxReads) {
				t.Fatalf("reader %d: %v", i, err)
			}
		}
		time.AfterFunc(time.Second, f.EndRead)
		if err := begin(); err != nil {
			t.Error(err)
		}
	})
}
