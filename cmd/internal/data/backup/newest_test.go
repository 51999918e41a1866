package backup

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/data/backupkey"
	"github.com/grove-coordination/grove/cmd/internal/data/offline"
	"github.com/grove-coordination/grove/cmd/internal/data/storage"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

func saveTo(t *testing.T, s *source, store storage.Store, name string) {
	t.Helper()
	must(0, s.connect(t.Context(), func(server Server) error {
		_, err := Save(t.Context(), server, offline.Target{Store: store, Name: name}, "", nil)
		return err
	}))
	time.Sleep(time.Second)
}

func TestNewestBackupIsTakenOnlyIfTheChoiceIsClear(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		b, store := newBucket()
		folder := DatedFolder{Store: store, Dir: prefix}
		file := func(day int) string { return folder.File(night(day)) }
		expect := func(cluster, want string) {
			t.Helper()
			if got := fmt.Sprintln(folder.Newest(cluster, backupkey.Keys{})); !strings.Contains(got, want) {
				t.Errorf("got %s, want %s", got, want)
			}
		}
		first := openSource(t, core.Config{Dir: t.TempDir()})
		saveTo(t, first, store, file(2)) // by a clock that is ahead
		first.write("data")
		saveTo(t, first, store, file(1))
		expect("", file(1)+" <nil>")

		b.objects[file(3)] = []byte("damaged")
		expect("", "cannot be read")
		delete(b.objects, file(3))

		saveTo(t, openSource(t, core.Config{Dir: t.TempDir()}), store, file(3))
		expect("", "began empty")
		expect(must(offline.ReadHead(store, file(1))).Cluster, file(1)+" <nil>")
		expect("other", "no backup is of cluster")

		saveTo(t, first, store, file(4))
		expect("", "at the same time")
	})
}

// The later writer compresses more log entries into fewer bytes.
func TestBucketGivesTheNewestChangesAfterATakeover(t *testing.T) {
	_, store := newBucket()
	name := prefix + "/changes"
	earlier := must(store.Create(name, []byte("head")))
	later := must(store.Continue(name, 4))
	must(0, earlier.Append([]byte(" 1, 2, 3"), 3))
	must(0, later.Append([]byte(" 1-4"), 4))
	if got := string(readGrowing(store, name)); got != "head 1-4" {
		t.Errorf("the file is %q", got)
	}
}
