package disk

import (
	"archive/zip"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/cluster"
)

// members are those of the cluster to which a stoppedNode belongs.
var members = []cluster.Member{{ID: "n1", Addr: "127.0.0.1:1"}, {ID: "n2", Addr: "127.0.0.1:2"}}

// mustSnapshot writes a snapshot that covers the entries up to index. The member list is in entry 1.
func mustSnapshot(t *testing.T, s *Store, index uint64, content string) {
	t.Helper()
	_, transport := raft.NewInmemTransport("")
	sink, err := s.Snapshots().Create(1, index, 1, cluster.Voters(members), 1, transport)
	if err != nil {
		t.Fatal(err)
	}
	w, err := CompressSnapshot(sink)
	if err != nil {
		t.Fatal(err)
	}
	_, err = io.WriteString(w, content)
	if err := errors.Join(err, w.Close(), sink.Close()); err != nil {
		t.Fatal(err)
	}
}

// stoppedNode makes the data folder of a node of cluster 7. It has a snapshot up to entry 20, "state 20", and the entries
// 20 to 40 in several files.
func stoppedNode(t *testing.T) Config {
	t.Helper()
	cfg := Config{Dir: t.TempDir(), SegmentSize: 512}
	s := mustOpen(t, cfg)
	if err := errors.Join(s.SetCluster(7), s.SetUint64(keyCurrentTerm, 3)); err != nil {
		t.Fatal(err)
	}
	for i := uint64(1); i <= 40; i++ {
		mustStore(t, s, i, i)
	}
	mustSnapshot(t, s, 20, "state 20")
	if err := errors.Join(s.DeleteRange(1, 19), s.Mark(7), s.Close()); err != nil {
		t.Fatal(err)
	}
	return cfg
}

func mustOpenFolder(t *testing.T, dir string) *Folder {
	t.Helper()
	f, err := OpenFolder(dir)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = f.Close() })
	return f
}

// readSnapshot reads the content of the only snapshot in a folder.
func readSnapshot(t *testing.T, f *Folder) (Snapshot, string) {
	t.Helper()
	list, err := f.Snapshots()
	if err != nil || len(list) != 1 {
		t.Fatalf("snapshots %+v, %v, want one", list, err)
	}
	r, err := f.OpenSnapshot(list[0].ID)
	if err != nil {
		t.Fatal(err)
	}
	content, err := io.ReadAll(r)
	if err := errors.Join(err, r.Close()); err != nil {
		t.Fatal(err)
	}
	return list[0], string(content)
}

// texts describes each entry: "index record" for a record, and "index kind" for any other. An error ends the list.
func texts(stored iter.Seq2[Stored, error]) (list []string, err error) {
	for s, err := range stored {
		if err != nil {
			return list, err
		}
		e, err := s.Entry()
		if err != nil {
			return list, err
		}
		if s.Kind != KindRecords {
			list = append(list, fmt.Sprintf("%d %v", s.Index, s.Kind))
		}
		for _, r := range e.Records {
			list = append(list, fmt.Sprintf("%d %s", s.Index, r))
		}
	}
	return list, nil
}

// records is what texts gives for the entries from first to last.
func records(first, last uint64) (list []string) {
	for i := first; i <= last; i++ {
		list = append(list, fmt.Sprintf("%d record %d", i, i))
	}
	return list
}

// The folder of a stopped node shows its cluster and term, its snapshot, and the entries behind it, from any index on.
// Entries that raft has deleted are not shown, although their file still has them.
func TestFolderShowsSnapshotAndEntries(t *testing.T) {
	f := mustOpenFolder(t, stoppedNode(t).Dir)
	if f.Cluster != 7 || f.Term != 3 {
		t.Errorf("cluster %v and term %d, want 7 and 3", f.Cluster, f.Term)
	}
	snapshot, content := readSnapshot(t, f)
	if snapshot.Index != 20 || snapshot.Term != 1 || snapshot.Err != nil || !slices.Equal(snapshot.Members, members) || content != "state 20" {
		t.Errorf("snapshot %+v with content %q", snapshot, content)
	}
	for from, first := range map[uint64]uint64{0: 20, 20: 20, 21: 21, 40: 40, 41: 41} {
		if got, err := texts(f.Entries(from)); err != nil || !slices.Equal(got, records(first, 40)) {
			t.Errorf("entries from %d on: %q, %v, want %d to 40", from, got, err, first)
		}
	}
}

// A new leader has made a follower replace the end of its log. The folder shows the new entries only.
func TestFolderShowsReplacedEntriesOnce(t *testing.T) {
	cfg := stoppedNode(t)
	s := mustOpen(t, cfg)
	replaced := entries(31, 32)
	for _, e := range replaced {
		e.Type, e.Data = raft.LogNoop, nil
	}
	if err := errors.Join(s.DeleteRange(31, 40), s.StoreLogs(replaced), s.Close()); err != nil {
		t.Fatal(err)
	}
	want := append(records(20, 30), "31 noop", "32 noop")
	if got, err := texts(mustOpenFolder(t, cfg.Dir).Entries(1)); err != nil || !slices.Equal(got, want) {
		t.Errorf("entries %q, %v, want %q", got, err, want)
	}
}

// invertByte damages a byte of a file.
func invertByte(t *testing.T, name string, offset int) {
	t.Helper()
	data, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	data[offset] ^= 0xff
	if err := os.WriteFile(name, data, 0o600); err != nil {
		t.Fatal(err)
	}
}

// A file of the log is damaged or missing. The folder shows the entries before the damage, and then an error that names the
// file.
func TestFolderShowsEntriesBeforeDamage(t *testing.T) {
	for name, test := range map[string]struct {
		harm func(t *testing.T, file string)
		most int // entries of the second file that can still be read
	}{
		"damaged": {func(t *testing.T, file string) { invertByte(t, file, 300) }, 5},
		"missing": {func(t *testing.T, file string) {
			if err := os.Remove(file); err != nil {
				t.Fatal(err)
			}
		}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := stoppedNode(t)
			files, err := filepath.Glob(filepath.Join(logDir(cfg.Dir), "*.wal"))
			if err != nil || len(files) < 3 {
				t.Fatalf("log files %q, %v, want at least 3", files, err)
			}
			var firstOfSecond int
			if _, err := fmt.Sscanf(filepath.Base(files[1]), "%d-", &firstOfSecond); err != nil {
				t.Fatal(err)
			}
			test.harm(t, files[1])
			got, err := texts(mustOpenFolder(t, cfg.Dir).Entries(1))
			if !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), files[1]) {
				t.Errorf("error %v, want ErrDamaged with %s", err, files[1])
			}
			readable := firstOfSecond - 20
			if len(got) < readable || len(got) > readable+test.most || !slices.Equal(got, records(20, 19+uint64(len(got)))) {
				t.Errorf("entries %q, want those from 20 on: %d, and up to %d of the damaged file", got, readable, test.most)
			}
		})
	}
}

// The folder lists a damaged snapshot with its index, which is in the name, and an error that names the damaged file.
func TestFolderListsDamagedSnapshots(t *testing.T) {
	cfg := stoppedNode(t)
	f := mustOpenFolder(t, cfg.Dir)
	snapshot, _ := readSnapshot(t, f)
	dir := filepath.Join(cfg.Dir, snapshotDir, snapshot.ID)
	check := func(damage, file string) {
		t.Helper()
		list, err := f.Snapshots()
		if err != nil || len(list) != 1 || list[0].Err == nil || list[0].Index != 20 || !strings.Contains(list[0].Err.Error(), snapshot.ID+": "+file+": ") {
			t.Errorf("%s: %+v, %v, want a damaged snapshot of entry 20", damage, list, err)
		}
	}
	invertByte(t, filepath.Join(dir, "state.bin"), 12)
	check("inverted byte", "state.bin")
	if _, err := f.OpenSnapshot(snapshot.ID); err == nil {
		t.Error("the damaged snapshot can be opened")
	}
	for _, text := range []string{"", "{", "[]"} {
		if err := os.WriteFile(filepath.Join(dir, "meta.json"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		check(fmt.Sprintf("meta.json is %q", text), "meta.json")
	}
}

// A new node was killed before the name of its first log file was durable.
func TestFolderOfANewNodeHasNoEntries(t *testing.T) {
	cfg := Config{Dir: t.TempDir()}
	if err := mustOpen(t, cfg).Close(); err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob(filepath.Join(logDir(cfg.Dir), "*.wal"))
	if err != nil || len(files) != 1 {
		t.Fatalf("log files %q, %v, want one", files, err)
	}
	if err := os.Remove(files[0]); err != nil {
		t.Fatal(err)
	}
	f := mustOpenFolder(t, cfg.Dir)
	if got, err := texts(f.Entries(1)); err != nil || len(got) > 0 || f.Cluster != 0 {
		t.Errorf("cluster %v, entries %q, %v, want none", f.Cluster, got, err)
	}
}

func TestFolderWithoutALogIsRefused(t *testing.T) {
	if _, err := OpenFolder(t.TempDir()); !errors.Is(err, ErrNoLog) {
		t.Errorf("an empty folder: %v, want ErrNoLog", err)
	}
}

// testdata has the data folder of a node that ran commit 6535163 with log files of 16 KiB: a cluster id, a snapshot, a
// full log file, and one that is still written. The text beside it is what that commit read from the folder.
//
// This release reads the same from the folder. Then it opens the log, appends an entry, and finds everything again after a
// restart.
func TestFolderOfAnEarlierRelease(t *testing.T) {
	archive, err := zip.OpenReader("testdata/commit-6535163.zip")
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()
	want, err := os.ReadFile("testdata/commit-6535163.txt")
	if err != nil {
		t.Fatal(err)
	}
	cfg := Config{Dir: t.TempDir(), SegmentSize: 16 << 10}
	if err := os.CopyFS(cfg.Dir, archive); err != nil {
		t.Fatal(err)
	}
	if got := describe(t, cfg.Dir); got != string(want) {
		t.Errorf("the folder has\n%s\nwant\n%s", got, want)
	}
	s := mustOpen(t, cfg)
	id, hasLog, err := s.Identity()
	if err != nil || !hasLog || !strings.HasPrefix(string(want), fmt.Sprintf("cluster %v\n", id)) {
		t.Errorf("cluster %v, log %v, %v", id, hasLog, err)
	}
	last, err := s.LastIndex()
	if err := errors.Join(err, s.StoreLog(&raft.Log{Index: last + 1, Term: 2, Type: raft.LogNoop}), s.Close()); err != nil {
		t.Fatal(err)
	}
	if err := mustOpen(t, cfg).Close(); err != nil {
		t.Fatal(err)
	}
	added := fmt.Sprintf("entry %d term 2 noop sha256 %.8x\n", last+1, sha256.Sum256(nil))
	if got := describe(t, cfg.Dir); got != string(want)+added {
		t.Errorf("after a restart the folder has\n%s\nwant one entry more, %s", got, added)
	}
}

// describe describes a data folder in the form of the text in testdata.
func describe(t *testing.T, dir string) string {
	t.Helper()
	f := mustOpenFolder(t, dir)
	var text strings.Builder
	fmt.Fprintf(&text, "cluster %v\nterm %d\n", f.Cluster, f.Term)
	snapshot, content := readSnapshot(t, f)
	fmt.Fprintf(&text, "snapshot %d term %d members", snapshot.Index, snapshot.Term)
	for _, m := range snapshot.Members {
		fmt.Fprintf(&text, " %v", m)
	}
	fmt.Fprintf(&text, " sha256 %.8x\n", sha256.Sum256([]byte(content)))
	for s, err := range f.Entries(1) {
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(&text, "entry %d term %d %v sha256 %.8x\n", s.Index, s.Term, s.Kind, sha256.Sum256(s.Data))
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	return text.String()
}
