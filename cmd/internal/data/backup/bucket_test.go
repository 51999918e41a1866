package backup

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/data/bucket"
	"github.com/grove-coordination/grove/cmd/internal/data/offline"
	"github.com/grove-coordination/grove/cmd/internal/data/storage"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// awaitNote waits until Follow has printed a text so many times.
func (f *following) awaitNote(text string, count int) {
	f.t.Helper()
	await(f.t, "there is the note: "+text, func() bool { return f.noted(text) >= count })
}

func wantRestores(t *testing.T, from offline.Source, zxids ...int64) {
	t.Helper()
	for _, zxid := range zxids {
		if _, reached, err := from.StateAt(offline.Moment{Zxid: zxid}); err != nil || reached.Zxid != zxid {
			t.Errorf("the restore of %#x reaches %#x: %v", zxid, reached.Zxid, err)
		}
	}
	if err := must(from.InspectSeries()).Whole(); err != nil {
		t.Error(err)
	}
}

func TestBucketLosesNothingInOutagesAndTakeover(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		s := openSource(t, core.Config{Dir: t.TempDir()})
		b, store := newBucket()
		public, private := newIdentity(t)
		cfg := Following{Store: store, Dir: prefix, MaxSize: 1 << 30, Keys: public}
		f := follow(t, s, cfg)
		f.awaitNote("is complete", 1)
		from := must(offline.OpenInBucket(store, prefix))
		from.Keys = private
		var zxids []int64
		for i, steps := range [][]string{{"read", "put"}, {"put"}, {"confirm"}} {
			b.refuse(steps...)
			zxids = append(zxids, s.write("during the outage"))
			f.awaitNote("changes are not saved", i+1)
			time.Sleep(3 * retry)
			b.refuse()
			zxids = append(zxids, s.write("after the outage"))
			await(t, "the bucket has caught up", func() bool {
				time.Sleep(50 * time.Millisecond)
				_, _, err := from.StateAt(offline.Moment{Zxid: zxids[len(zxids)-1]})
				return err == nil
			})
		}
		cfg.TakeOver = true
		second := follow(t, s, cfg)
		await(t, "the first command is replaced", func() bool {
			s.write("during the takeover")
			return f.noted("has taken over") > 0
		})
		f.awaitNote(waits, 1)
		f.end()
		time.Sleep(20 * time.Millisecond)
		zxids = append(zxids, s.write("last"))
		second.end()
		wantRestores(t, from, zxids...)
	})
}

func TestBucketThatRefusesDeletesGetsNewBases(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		s := openSource(t, core.Config{Dir: t.TempDir()})
		b, store := newBucket()
		b.refuse("delete")
		f := follow(t, s, Following{Store: store, Dir: prefix, MaxSize: 2 << 10, Keep: 1})
		f.awaitNote("is complete", 1)
		first := s.write("first")
		writeUntil := func(note string, count int) {
			await(t, "there is the note: "+note, func() bool {
				s.write("more")
				return f.noted(note) >= count
			})
		}
		writeUntil("older backups are not deleted", 2)
		if _, _, err := must(offline.OpenInBucket(store, prefix)).StateAt(offline.Moment{Zxid: first}); err != nil {
			t.Error(err)
		}
		b.refuse()
		writeUntil("is complete", f.noted("is complete")+1)
		f.end()
		for name := range b.objects {
			if strings.Contains(name, "base-000001") || strings.Contains(name, "changes-000001") {
				t.Errorf("%s stays after the store allows deletes", name)
			}
		}
	})
}

// followedBucket returns a bucket with one base and later changes, and the zxid of the last write.
func followedBucket(t *testing.T) (b *fakeBucket, from offline.Source, last int64) {
	s := openSource(t, core.Config{Dir: t.TempDir()})
	b, store := newBucket()
	f := follow(t, s, Following{Store: store, Dir: prefix, MaxSize: 1 << 30})
	f.awaitNote("is complete", 1)
	for range 80 {
		last = s.write(rand.Text())
	}
	f.end()
	return b, must(offline.OpenInBucket(store, prefix)), last
}

func TestBucketReportsEachMissingPart(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		b, from, _ := followedBucket(t)
		dir, all := prefix+"/changes-000001.parts", b.objects
		parts := must(from.Store.Names(dir))
		for _, name := range parts[:len(parts)-1] {
			b.objects = maps.Clone(all)
			delete(b.objects, dir+"/"+name)
			_, _, err := from.StateAt(offline.Moment{})
			if damage := must(from.InspectSeries()).Whole(); !offline.IsDamage(err) || damage == nil {
				t.Errorf("without %s, restore says %v, and verify says %v", name, err, damage)
			}
		}
	})
}

func TestBucketFailureIsNeitherDamageNorAnEarlierState(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		b, from, last := followedBucket(t)
		for failing, requests := 1, 0; requests >= failing-1; failing++ {
			requests = 0
			b.fails = func(string) bool { requests++; return requests == failing }
			_, reached, err := from.StateAt(offline.Moment{})
			if err == nil && reached.Zxid < last || err != nil && !errors.Is(err, storage.ErrStore) || offline.IsDamage(err) {
				t.Errorf("request %d fails: the restore reaches %#x of %#x: %v", failing, reached.Zxid, last, err)
			}
		}
	})
}

// scoped is a bucket whose access key may read only the objects below the prefix.
type scoped struct{ *fakeBucket }

func (s scoped) Stat(ctx context.Context, name string) (storage.Info, error) {
	if !strings.HasPrefix(name, prefix+"/") {
		return storage.Info{}, bucket.ErrDenied
	}
	return s.fakeBucket.Stat(ctx, name)
}

func TestBucketNeedsNoAccessOutsideItsPrefix(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		b, _, last := followedBucket(t)
		store := storage.InBucket(t.Context(), scoped{b})
		wantRestores(t, must(offline.OpenInBucket(store, prefix)), last)
		if _, err := offline.OpenInBucket(store, prefix+"-other"); !errors.Is(err, bucket.ErrDenied) {
			t.Errorf("a name outside the prefix: %v", err)
		}
	})
}

func TestBucketCanBeCopiedToADirectory(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		b, _, last := followedBucket(t)
		dir := t.TempDir()
		for name, data := range b.objects {
			name = filepath.Join(dir, strings.TrimPrefix(name, prefix))
			must(0, os.MkdirAll(filepath.Dir(name), 0o700))
			must(0, os.WriteFile(name, data, 0o600))
		}
		wantRestores(t, offline.Source{Name: dir}, last)
	})
}

func readGrowing(store storage.Store, name string) []byte {
	content, closer, err := store.OpenGrowing(name)
	must(0, err)
	defer closer.Close()
	return must(io.ReadAll(content))
}

func TestBucketNeedsFewObjectsAndUploadsForManyAppends(t *testing.T) {
	b, store := newBucket()
	name, want := prefix+"/changes", []byte("head")
	file := must(store.Create(name, want))
	for i := range 10_000 {
		if i == 777 {
			file = must(store.Continue(name, int64(len(want))))
		}
		data := bytes.Repeat([]byte(rand.Text()), 20)
		want = append(want, data...)
		must(0, file.Append(data, 0))
	}
	if len(b.objects) > 50 || b.uploaded > 5*len(want) {
		t.Errorf("%d bytes take %d objects and %d uploaded bytes", len(want), len(b.objects), b.uploaded)
	}
	if !bytes.Equal(readGrowing(store, name), want) {
		t.Error("the file has other bytes than were appended")
	}
}

func TestBucketIgnoresALateUploadOfAnEarlierWriter(t *testing.T) {
	for _, texts := range [][2]string{{"aa", "bb"}, {"bb", "aa"}} {
		_, store := newBucket()
		name := prefix + "/changes"
		earlier := must(store.Create(name, []byte("head")))
		later := must(store.Continue(name, 4))
		must(0, errors.Join(later.Append([]byte(texts[0]), 0), later.Append([]byte("end"), 0), earlier.Append([]byte(texts[1]), 0)))
		if got := string(readGrowing(store, name)); got != "head"+texts[0]+"end" {
			t.Errorf("the file is %q", got)
		}
	}
}

func TestBucketKeepsDatedBackups(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		s := openSource(t, core.Config{Dir: t.TempDir()})
		b, store := newBucket()
		folder := DatedFolder{Store: store, Dir: prefix}
		save := func(day int) error {
			return s.connect(t.Context(), func(server Server) error {
				_, err := Save(t.Context(), server, offline.Target{Store: store, Name: folder.File(night(day)), Verify: true}, "", nil)
				return err
			})
		}
		must(0, errors.Join(save(1), save(2), save(3)))
		must(folder.Prune(folder.File(night(3)), Retention{Keep: 2}))
		if len(b.objects) != 2 || b.objects[folder.File(night(1))] != nil {
			t.Errorf("the bucket has %v", must(folder.List()))
		}
		if save(3) == nil {
			t.Error("a backup was overwritten")
		}
		b.refuse("confirm")
		if err := save(4); !errors.Is(err, storage.ErrStore) {
			t.Errorf("an upload without confirmation: %v", err)
		}
	})
}

func TestBucketStaysReadableWhileAReplacedWriterContinues(t *testing.T) {
	_, store := newBucket()
	name := prefix + "/changes"
	earlier := must(store.Create(name, []byte("head")))
	must(0, earlier.Append([]byte("1"), 0))
	later := must(store.Continue(name, 5))
	must(0, errors.Join(later.Append([]byte("2"), 0), earlier.Append([]byte("23"), 0)))
	if got := string(readGrowing(store, name)); got != "head123" {
		t.Errorf("the file is %q", got)
	}
}
