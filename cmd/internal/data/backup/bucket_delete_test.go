package backup

import (
	"bytes"
	"errors"
	"io"
	"maps"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/data/offline"
	"github.com/grove-coordination/grove/cmd/internal/data/storage"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk/simtest"
)

// A backup whose head is unknown may be the only proof that the earlier backups belong to another cluster.
func TestBucketIsNotPrunedWithoutAllHeads(t *testing.T) {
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
		for failing := 1; failing <= 1+2*len(all); failing++ { // the list, and two requests for each head
			requests := 0
			b.objects, b.fails = maps.Clone(all), func(string) bool { requests++; return requests == failing }
			_, err := folder.Prune(folder.File(night(3)), Retention{Keep: 1})
			if !errors.Is(err, storage.ErrStore) || len(b.objects) != len(all) {
				t.Errorf("request %d fails: %d backups stay: %v", failing, len(b.objects), err)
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
		must(0, must(later.Create(changes, []byte("head"))).Append([]byte("part")))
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
