package disk

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/batch"
	"github.com/grove-coordination/grove/core/replica/cluster"
)

// A cluster of one member, and one of three, are restored from the folder of a stopped node. The folder of a new member
// has the snapshot and the entries of the backup, and then the new member list. Two members agree on the id of the new
// cluster, which differs from that of the backup.
func TestCreateRestoresABackup(t *testing.T) {
	backup := stoppedNode(t)
	three := []cluster.Member{{ID: "m1", Addr: "127.0.0.1:1"}, {ID: "m2", Addr: "127.0.0.1:2"}, {ID: "m3", Addr: "127.0.0.1:3"}}
	for _, members := range [][]cluster.Member{three[:1], three} {
		ids := make(map[cluster.ID]bool)
		for range min(len(members), 2) {
			f := mustOpenFolder(t, backup.Dir)
			dir := t.TempDir()
			content := strings.NewReader("state 20")
			backup := Backup{Snapshot: content, Index: 20, Term: 1, Entries: f.Entries(21), Name: "backup"}
			if err := errors.Join(Create(dir, members, backup), f.Close()); err != nil {
				t.Fatal(err)
			}
			checkRestored(t, dir, members)
			s := mustOpen(t, Config{Dir: dir})
			id, hasLog, err := s.Identity()
			if err != nil || !hasLog {
				t.Errorf("the new node has a log: %v, %v, want true", hasLog, err)
			}
			if from, err := s.RestoredFrom(); err != nil || len(members) > 1 && from != cluster.NewID(members) {
				t.Errorf("restored from %v, %v, want %v", from, err, cluster.NewID(members))
			}
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
			ids[id] = true
		}
		if len(ids) != 1 || ids[0] || ids[7] {
			t.Errorf("%d members have the clusters %v, want one new cluster", len(members), ids)
		}
	}
	if err := Create(backup.Dir, members, Backup{}); !errors.Is(err, os.ErrExist) {
		t.Errorf("create where a log exists: %v, want os.ErrExist", err)
	}
}

// checkRestored checks that a folder has snapshot "state 20", the entries 21 to 40, and a member list.
func checkRestored(t *testing.T, dir string, members []cluster.Member) {
	t.Helper()
	f := mustOpenFolder(t, dir)
	snapshot, content := readSnapshot(t, f)
	if snapshot.Index != 20 || snapshot.Term != 1 || !slices.Equal(snapshot.Members, members) || content != "state 20" {
		t.Errorf("snapshot %+v with content %q", snapshot, content)
	}
	var stored []Stored
	for s, err := range f.Entries(1) {
		if err != nil {
			t.Fatal(err)
		}
		stored = append(stored, s)
	}
	if got, err := texts(list(stored...)); err != nil || !slices.Equal(got, append(records(21, 40), "41 members")) {
		t.Fatalf("entries %q, %v, want records 21 to 40 and a member list", got, err)
	}
	if got, err := stored[20].Members(); err != nil || !slices.Equal(got, members) {
		t.Errorf("member list %+v, %v, want %+v", got, err, members)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
}

// list makes a sequence of stored entries.
func list(stored ...Stored) func(func(Stored, error) bool) {
	return func(yield func(Stored, error) bool) {
		for _, s := range stored {
			if !yield(s, nil) {
				return
			}
		}
	}
}

// A backup without a snapshot has the whole log. Each entry keeps its place, also the old member lists, which the state
// machine may have used.
func TestCreateRestoresAWholeLog(t *testing.T) {
	old := Stored{Index: 2, Term: 1, Kind: KindMembers, Data: raft.EncodeConfiguration(cluster.Voters(members))}
	record := entries(3, 3)[0]
	dir := t.TempDir()
	err := Create(dir, members[:1], Backup{Entries: list(Stored{Index: 1, Term: 1, Kind: KindNoop}, old, Stored{Index: 3, Term: 1, Data: record.Data})})
	if err != nil {
		t.Fatal(err)
	}
	got, err := texts(mustOpenFolder(t, dir).Entries(1))
	if want := []string{"1 noop", "2 members", "3 record 3", "4 members"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("entries %q, %v, want %q", got, err, want)
	}
}

// The entries of a backup are larger than what Create writes at once. All of them are restored in their order.
func TestCreateRestoresALargeLog(t *testing.T) {
	var backup []Stored
	for i := range uint64(5) {
		data := batch.AppendRecord(batch.New(0, 1), fmt.Appendf(nil, "%d%*s", i+1, writeSize/2, "x"))
		backup = append(backup, Stored{Index: i + 1, Term: 1, Data: data})
	}
	dir := t.TempDir()
	if err := Create(dir, members, Backup{Entries: list(backup...)}); err != nil {
		t.Fatal(err)
	}
	got, err := texts(mustOpenFolder(t, dir).Entries(1))
	want, _ := texts(list(backup...))
	if err != nil || !slices.Equal(got, append(want, "6 members")) {
		t.Errorf("%d entries, %v, want the 5 of the backup and a member list", len(got), err)
	}
}

// Create refuses a backup whose entries are incomplete, out of order, or cannot be read.
func TestCreateRefusesInvalidBackups(t *testing.T) {
	noop := func(index, term uint64) Stored { return Stored{Index: index, Term: term, Kind: KindNoop} }
	for want, entries := range map[string]func(func(Stored, error) bool){
		"the backup is empty":                          list(),
		"entry 2 of term 1 cannot follow on entry 0":   list(noop(2, 1)),
		"of term 1 cannot follow on entry 1 of term 2": list(noop(1, 2), noop(2, 1)),
		"entry 1: batch of records is cut off":         list(Stored{Index: 1, Term: 1, Data: []byte{1}}),
		"entry 1: the member list cannot be read":      list(Stored{Index: 1, Term: 1, Kind: KindMembers, Data: []byte{1}}),
		"entry 1 has the unknown kind 9":               list(Stored{Index: 1, Term: 1, Kind: 9}),
		io.ErrUnexpectedEOF.Error():                    func(yield func(Stored, error) bool) { yield(Stored{}, io.ErrUnexpectedEOF) },
	} {
		if err := Create(t.TempDir(), members, Backup{Entries: entries}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
}

func TestFolderOfAnInterruptedRestoreIsRefused(t *testing.T) {
	dir := t.TempDir()
	if err := Create(dir, nil, Backup{Snapshot: iotest.ErrReader(io.ErrClosedPipe), Index: 1, Term: 1}); err == nil {
		t.Fatal("the restore has succeeded")
	}
	_, reading := OpenFolder(dir)
	_, serving := Open(Config{Dir: dir})
	for _, err := range []error{reading, serving} {
		if !strings.Contains(fmt.Sprint(err), "has not finished") {
			t.Errorf("the folder opens with the error %v", err)
		}
	}
}

// A rescue is interrupted before each of its moves. No server opens the directory until the next rescue has completed it.
func TestInterruptedReplace(t *testing.T) {
	names := []string{"a", nodeName, "z"}
	fill := func(dir, text string) error {
		err := os.MkdirAll(dir, 0o700)
		for _, name := range names {
			err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
		}
		return err
	}
	interrupted := errors.New("interrupted")
	for moves := range 2 * len(names) {
		dir, left := t.TempDir(), moves
		if err := fill(dir, "old"); err != nil {
			t.Fatal(err)
		}
		r := replacement{dir: dir, rename: func(from, to string) error {
			if left--; left < 0 {
				return interrupted
			}
			return os.Rename(from, to)
		}}
		if err := r.run(nil, func(dir string) error { return fill(dir, "new") }); !errors.Is(err, interrupted) {
			t.Fatalf("after %d moves: %v", moves, err)
		}
		if _, err := Open(Config{Dir: dir}); err == nil || !strings.Contains(err.Error(), "run 'grove backup rescue' again") {
			t.Fatalf("after %d moves a server gets %v", moves, err)
		}
		kept, err := Replace(dir, nil, func(string) error { return errors.New("the old data is incomplete") })
		if err = errors.Join(err, refuseUnfinished(dir)); err != nil {
			t.Fatalf("after %d moves: %v", moves, err)
		}
		for in, want := range map[string]string{dir: "new", kept: "old"} {
			for _, name := range names {
				if got, err := os.ReadFile(filepath.Join(in, name)); string(got) != want {
					t.Errorf("after %d moves %s in %s has %q, want %q: %v", moves, name, in, got, want, err)
				}
			}
		}
	}
}
