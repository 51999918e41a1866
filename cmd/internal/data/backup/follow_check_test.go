package backup

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/data/offline"
	"github.com/grove-coordination/grove/cmd/internal/data/storage"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// wantConfirmedAndRestorable writes, waits for a report that covers the write, and restores the newest state.
func wantConfirmedAndRestorable(t *testing.T, s *source, open func() offline.Source) {
	t.Helper()
	zxid, written := s.write("after the cleanup"), time.Now()
	await(t, "the backup is confirmed", func() (covered bool) {
		s.ContinuousBackups(func(_ string, at time.Time, confirmed bool) { covered = confirmed && at.After(written) })
		return covered
	})
	if _, reached, err := open().StateAt(offline.Moment{}); err != nil || reached.Zxid < zxid {
		t.Errorf("the backup is confirmed, but a restore reaches %#x of %#x: %v", reached.Zxid, zxid, err)
	}
}

// archiving is a bucket in which a lifecycle rule has archived an object.
type archiving struct {
	*fakeBucket
	name atomic.Value
}

func (a *archiving) Get(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error) {
	if a.name.Load() == name {
		return nil, storage.ErrArchived
	}
	return a.fakeBucket.Get(ctx, name, offset, length)
}

func (a *archiving) List(ctx context.Context, dir string) ([]storage.Info, error) {
	files, err := a.fakeBucket.List(ctx, dir)
	for i := range files {
		files[i].Archived = a.name.Load() == dir+"/"+files[i].Name
	}
	return files, err
}

func TestFollowConfirmsOnlyWhatABucketStillHas(t *testing.T) {
	base, changes := offline.BaseName(prefix, 1), offline.ChangesName(prefix, 1)
	for name, cleanUp := range map[string]func(b *archiving, parts []string){
		"the base is deleted":        func(b *archiving, _ []string) { delete(b.objects, base) },
		"the base is cut":            func(b *archiving, _ []string) { b.objects[base] = b.objects[base][:100] },
		"the base is overwritten":    func(b *archiving, _ []string) { b.objects[base] = make([]byte, len(b.objects[base])) },
		"the base is archived":       func(b *archiving, _ []string) { b.name.Store(base) },
		"the head is deleted":        func(b *archiving, _ []string) { delete(b.objects, changes) },
		"the oldest part is deleted": func(b *archiving, parts []string) { delete(b.objects, parts[0]) },
		"the newest part is deleted": func(b *archiving, parts []string) { delete(b.objects, parts[len(parts)-1]) },
		"a part is archived":         func(b *archiving, parts []string) { b.name.Store(parts[0]) },
		"everything is deleted":      func(b *archiving, _ []string) { clear(b.objects) },
	} {
		for when, restart := range map[string]bool{" under the command": false, " before a restart": true} {
			t.Run(name+when, func(t *testing.T) {
				simtest.Run(t, func(t *testing.T) {
					s, b := openSource(t, core.Config{Dir: t.TempDir()}), new(archiving)
					b.fakeBucket, _ = newBucket()
					store := storage.InBucket(context.Background(), b)
					cfg := Following{Store: store, Dir: prefix, Name: "a", MaxSize: 1 << 30, Pause: time.Second, Keep: 3}
					f := follow(t, s, cfg)
					f.awaitNote("is complete", 1)
					for range 3 {
						s.write("before")
						time.Sleep(2 * time.Second)
					}
					if restart {
						f.end()
					}
					must(0, b.do("clean up", func() {
						isOther := func(name string) bool { return !strings.Contains(name, ".parts/") }
						cleanUp(b, slices.DeleteFunc(slices.Sorted(maps.Keys(b.objects)), isOther))
					}))
					if restart {
						f = follow(t, s, cfg)
					}
					wantConfirmedAndRestorable(t, s, func() offline.Source { return must(offline.OpenInBucket(store, prefix)) })
					f.end()
					if _, err := must(offline.OpenInBucket(store, prefix)).InspectSeries(); err != nil {
						t.Errorf("verify cannot read the backup: %v", err)
					}
				})
			})
		}
	}
}

func TestArchivedBaseStillShowsThatTheNewestClusterBeganEmpty(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		b := new(archiving)
		b.fakeBucket, _ = newBucket()
		store := storage.InBucket(context.Background(), b)
		for range 2 {
			f := follow(t, openSource(t, core.Config{Dir: t.TempDir()}), Following{Store: store, Dir: prefix, MaxSize: 1 << 30})
			f.awaitNote("is complete", 1)
			f.end()
		}
		b.name.Store(offline.BaseName(prefix, 1))
		if _, _, err := must(offline.OpenInBucket(store, prefix)).StateAt(offline.Moment{}); err == nil || !strings.Contains(err.Error(), "began empty") {
			t.Errorf("the restore ends with %v", err)
		}
	})
}

func TestFollowConfirmsOnlyWhatADirectoryStillHas(t *testing.T) {
	for name, cleanUp := range map[string]func(dir string) error{
		"the base is deleted": func(dir string) error { return os.Remove(offline.BaseName(dir, 1)) },
		"the changes are cut": func(dir string) error { return os.Truncate(offline.ChangesName(dir, 1), 0) },
		"the changes are replaced": func(dir string) error {
			return errors.Join(os.Remove(offline.ChangesName(dir, 1)), os.WriteFile(offline.ChangesName(dir, 1), nil, 0o600))
		},
	} {
		t.Run(name, func(t *testing.T) {
			simtest.Run(t, func(t *testing.T) {
				s, dir := openSource(t, core.Config{Dir: t.TempDir()}), t.TempDir()
				f := follow(t, s, Following{Dir: dir, Name: "a", MaxSize: 1 << 30, Pause: time.Second})
				f.awaitNote("is complete", 1)
				time.Sleep(2500 * time.Millisecond)
				must(0, cleanUp(dir))
				wantConfirmedAndRestorable(t, s, func() offline.Source { return offline.Source{Name: dir} })
				f.end()
			})
		})
	}
}

// The guide gives the requests of a month, which has 4,320 periods of ten minutes.
func TestIdleClusterMakesFewRequests(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		s := openSource(t, core.Config{Dir: t.TempDir()})
		b, store := newBucket()
		f := follow(t, s, Following{Store: store, Dir: prefix, MaxSize: 1 << 30, Pause: time.Second})
		f.awaitNote("is complete", 1)
		time.Sleep(5 * time.Second)
		requests := make(map[string]int)
		must(0, b.do("count", func() { b.fails = func(step string) bool { requests[step]++; return false } }))
		time.Sleep(10 * time.Minute)
		b.refuse()
		if requests["put"] > 20 || requests["delete"] > 20 || requests["read"] > 125 {
			t.Errorf("ten minutes without a write cost %v", requests)
		}
		from := must(offline.OpenInBucket(store, prefix))
		if _, _, err := from.StateAt(offline.Moment{Time: time.Now().Add(-silence)}); err != nil {
			t.Errorf("the restore of a recent moment: %v", err)
		}
		s.writer = must(s.Open(t.Context(), sdk.Login{Timeout: patience})) // the first session has expired
		zxid := s.write("at last")
		time.Sleep(2 * time.Second)
		wantRestores(t, from, zxid)
		f.end()
	})
}

// fill writes nodes that cannot be compressed below so many bytes.
func (s *source) fill(size int) {
	for ; size > 0; size -= 500_000 {
		op := sdk.Op{Kind: sdk.OpCreate, Path: "/" + rand.Text(), Data: make([]byte, 500_000), ACL: sdk.OpenACL()}
		must(rand.Read(op.Data))
		must(ask(s.t.Context(), s.writer, &op))
	}
}

// A store bills the bytes that it has sent, also if the command closes the connection after the first byte.
func TestIdleHourDownloadsFewBytes(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		s := openSource(t, core.Config{Dir: t.TempDir()})
		s.fill(4 << 20)
		b, store := newBucket()
		f := follow(t, s, Following{Store: store, Dir: prefix, MaxSize: 1 << 30, Pause: 10 * time.Second})
		f.awaitNote("is complete", 1)
		sentDuring := func(action func()) (sent int) {
			must(0, b.do("count", func() { b.sent = 0 }))
			action()
			must(0, b.do("count", func() { sent = b.sent }))
			return sent
		}
		time.Sleep(time.Minute)
		if sent := sentDuring(func() { time.Sleep(time.Hour) }); sent == 0 || sent > 240 {
			t.Errorf("the store sends %d bytes in an hour without a write", sent)
		}
		f.end()
		// Retention reads the head of every backup.
		if sent := sentDuring(func() { must(offline.ReadHead(store, offline.BaseName(prefix, 1))) }); sent > 2<<20 {
			t.Errorf("the store sends %d bytes for the head of a base", sent)
		}
	})
}

func TestRestoredClusterReportsThatTheBackupHasNotResumed(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		old, dir, file := openSource(t, core.Config{Dir: t.TempDir()}), t.TempDir(), t.TempDir()+"/nightly"
		cfg := Following{Dir: dir, Name: "a", MaxSize: 1 << 30, Pause: time.Second}
		f := follow(t, old, cfg)
		f.awaitNote("is complete", 1)
		saveTo(t, old, storage.Store{}, file)
		f.end()
		for _, backup := range []string{dir, file} {
			data := t.TempDir()
			must(offline.Source{Name: backup}.RestoreAt(offline.Moment{}, data, "n1", []cluster.Member{{ID: "n1", Addr: "127.0.0.1:2888"}}))
			s := openSource(t, core.Config{Dir: data})
			monitored := func() (names string) {
				s.ContinuousBackups(func(name string, _ time.Time, _ bool) { names += name })
				return names
			}
			if monitored() != "before-restore" || s.Vitals().LastBackup.IsZero() {
				t.Errorf("%s: the cluster monitors %q, and its last backup is from %v", backup, monitored(), s.Vitals().LastBackup)
			}
			f := follow(t, s, cfg)
			await(t, "the backup has resumed", func() bool { return monitored() == "a" })
			f.end()
		}
	})
}
