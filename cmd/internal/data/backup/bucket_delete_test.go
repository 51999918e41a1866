package backup

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/data/offline"
	"github.com/grove-coordination/grove/cmd/internal/data/storage"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// A backup whose head is unknown may be the only proof that the earlier backups belong to another cluster.
func TestBucketIsPrunedOnlyAfterAnUnreadableBackup(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		s := openSource(t, core.Config{Dir: t.TempDir()})
		b, store := newBucket()
		folder := DatedFolder{Store: store, Dir: prefix}
		for day := 1; day <= 3; day++ {
			must(0, s.connect(t.Context(), func(server Server) error {
				_, err := Save(t.Context(), server, offline.Target{Store: store, Name: folder.File(night(day))}, "", nil)
				return err
			}))
		}
		all := b.objects
		for day, want := range map[int]int{1: 2, 2: 3, 3: 3} {
			b.objects, b.archived = maps.Clone(all), folder.File(night(day))
			warnings, err := folder.Prune(folder.File(night(3)), Retention{Keep: 1})
			named := strings.Count(fmt.Sprint(warnings, err), b.archived)
			if errors.Is(err, storage.ErrStore) != (day == 3) || len(b.objects) != want || b.objects[b.archived] == nil || named != 1 {
				t.Errorf("backup %d is archived: %v stay: %v, %v", day, must(folder.List()), warnings, err)
			}
		}
	})
}

func TestBucketKeepsItsFilesFromAReplacedWriter(t *testing.T) {
	b, store := newBucket()
	base, changes := offline.BaseName(prefix, 1), offline.ChangesName(prefix, 1)
	earlier, _, err := store.Lock(prefix)
	must(0, err)
	var want map[string][]byte
	check := func(step string, err error) {
		t.Helper()
		if same := maps.EqualFunc(b.objects, want, bytes.Equal); err == nil || !same {
			t.Errorf("%s: the error is %v; the bucket is unchanged: %v", step, err, same)
		}
		b.objects = maps.Clone(want)
	}
	check("complete an upload", earlier.Upload(base, func(w io.Writer) error {
		later, _, err := store.Lock(prefix)
		must(0, err)
		must(0, must(later.Create(changes, []byte("head"))).Append([]byte("part"), 0))
		must(0, later.Upload(base, func(w io.Writer) error {
			_, err := io.WriteString(w, "later")
			return err
		}))
		want = maps.Clone(b.objects)
		_, err = io.WriteString(w, "earlier")
		return err
	}))
	check("delete a base", earlier.Remove(base))
	check("delete changes", earlier.RemoveGrowing(changes))
}

func TestBucketWithAnArchivedBaseIsPruned(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		s := openSource(t, core.Config{Dir: t.TempDir()})
		b, store := newBucket()
		cfg := Following{Store: store, Dir: prefix}
		for number := 1; number <= 4; number++ {
			saveTo(t, s, store, offline.BaseName(prefix, number))
		}
		var notes string
		cfg.Note = func(format string, args ...any) { notes += fmt.Sprintf(format, args...) }
		b.archived = offline.BaseName(prefix, 2)
		must(0, (&follower{Following: cfg}).prune(4))
		if bases, _, _ := offline.Series(store, prefix); fmt.Sprint(bases) != "[1 2 4]" || !strings.Contains(notes, b.archived) {
			t.Errorf("the bases %v stay: %s", bases, notes)
		}
	})
}
