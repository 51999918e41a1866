package disk

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/metadb"

	"github.com/grove-coordination/grove/core/replica/disk/disktest"
)

// quickDir returns a new folder, in memory if it can be: these tests open thousands of stores, and need no durable one.
func quickDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp(disktest.MemoryFolder(), "grove-disk-")
	must(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// votedNode makes the folder of the node n1 of cluster 7. It has a snapshot up to entry 6, the entries 3 to 12 in two
// files, and has voted for n2 in term 3.
func votedNode(t *testing.T, cipher Cipher) Config {
	t.Helper()
	cfg := Config{Dir: quickDir(t), SegmentSize: 640, Node: "n1", Cipher: cipher}
	s := mustOpen(t, cfg)
	must(t, WriteFile(filepath.Join(cfg.Dir, nodeName), "n1\n"), s.SetCluster(7), s.SetUint64(keyCurrentTerm, 2))
	for i := uint64(1); i < 12; i += 2 {
		mustStore(t, s, i, i+1)
	}
	mustSnapshot(t, s, 6, "state 6")
	must(t, s.DeleteRange(1, 2), s.Mark(7), s.SetUint64(keyCurrentTerm, 3))
	must(t, s.SetUint64(keyLastVoteTerm, 3), s.Set(keyLastVoteCandidate, []byte("n2")))
	must(t, s.WAL.Close(), s.Close()) // as after a kill: the vote is the last write
	return cfg
}

// checkVotedNode checks that a store has all that votedNode has acknowledged.
func checkVotedNode(t *testing.T, s *Store) {
	t.Helper()
	first, err := s.FirstIndex()
	must(t, err)
	checkEntries(t, s, min(first, 7), 12)
	list, err := s.Snapshots().List()
	if err != nil || len(list) != 1 || list[0].Index != 6 || list[0].Term != 1 || len(list[0].Configuration.Servers) != 2 {
		t.Fatalf("snapshots %+v, %v", list, err)
	}
	_, file, err := s.Snapshots().Open(list[0].ID)
	must(t, err)
	defer file.Close()
	content, err := DecompressSnapshot(file)
	must(t, err)
	defer content.Close()
	if state, err := io.ReadAll(content); err != nil || string(state) != "state 6" {
		t.Fatalf("the snapshot has %q, %v", state, err)
	}
	checkVote(t, s)
}

func checkVote(t *testing.T, s *Store) {
	t.Helper()
	id, _, err := s.Identity()
	term, termErr := s.CurrentTerm()
	node, nodeErr := os.ReadFile(filepath.Join(s.cfg.Dir, nodeName))
	marked, markErr := readMarker(s.cfg.Dir)
	must(t, err, termErr, nodeErr, markErr)
	got := fmt.Sprintf("%s of %d/%d in term %d voted for %s in %d", bytes.TrimSpace(node), id, marked, term, s.vote.candidate, s.vote.term)
	if got != "n1 of 7/7 in term 3 voted for n2 in 3" {
		t.Fatal(got)
	}
}

// folderFiles are the files of a folder, by their relative names.
type folderFiles map[string][]byte

func readFiles(t *testing.T, dir string) folderFiles {
	t.Helper()
	files := make(folderFiles)
	must(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			files[name], err = os.ReadFile(filepath.Join(dir, name))
		}
		return err
	}))
	return files
}

func (f folderFiles) write(t *testing.T, dir string) {
	t.Helper()
	must(t, os.RemoveAll(dir))
	for name, data := range f {
		must(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700), os.WriteFile(filepath.Join(dir, name), data, 0o600))
	}
}

func (f folderFiles) equal(other folderFiles) bool { return maps.EqualFunc(f, other, bytes.Equal) }

// flipped returns the files with one other bit.
func (f folderFiles) flipped(name string, offset int) folderFiles {
	damaged := maps.Clone(f)
	damaged[name] = slices.Clone(f[name])
	damaged[name][offset] ^= 1 << (offset % 7)
	return damaged
}

// lastLogFile returns the name of the newest log file that has entries, and the offset of its last record.
func lastLogFile(files folderFiles) (name string, offset int) {
	for _, n := range slices.Sorted(maps.Keys(files)) {
		if at := bytes.Index(files[n], []byte("record 12")); at >= 0 {
			name, offset = n, at
		}
	}
	return name, offset
}

// The same bytes at the end of the log are damage if the write was durable, and an unfinished write if the note of the end
// has not got so far.
func TestDamagedLastWriteIsToldFromAnUnfinishedOne(t *testing.T) {
	cfg := Config{Dir: quickDir(t)}
	s := mustOpen(t, cfg)
	mustStore(t, s, 1, 11)
	note := filepath.Join("wal", endName)
	before := readFiles(t, cfg.Dir)[note]
	mustStore(t, s, 12, 12)
	files := readFiles(t, cfg.Dir) // as a kill leaves them
	must(t, s.Close())
	files = files.flipped(lastLogFile(files))
	files.write(t, cfg.Dir)
	if _, err := open(cfg); !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), "where entry 12 begins") {
		t.Errorf("the write was durable: %v", err)
	}
	files[note] = before
	files.write(t, cfg.Dir)
	checkEntries(t, mustOpen(t, cfg), 1, 11)
}

// A running node has repaired a damaged entry, whose bytes stay in the file. Later a power cut tears a write of three
// entries in the middle. The whole entries of that write are no sign of a loss.
func TestUnfinishedWriteAfterRepairedDamageIsNoLoss(t *testing.T) {
	cfg := Config{Dir: quickDir(t)}
	s := mustOpen(t, cfg)
	mustStore(t, s, 1, 10)
	mustSnapshot(t, s, 6, "state 6")
	must(t, s.DeleteRange(1, 5))
	note := filepath.Join("wal", endName)
	before := readFiles(t, cfg.Dir)[note]
	mustStore(t, s, 11, 13)
	must(t, s.Close())
	files := readFiles(t, cfg.Dir)
	name, torn := lastLogFile(files)
	files = files.flipped(name, torn).flipped(name, bytes.Index(files[name], []byte("record 5")))
	files[note] = before
	files.write(t, cfg.Dir)
	checkEntries(t, mustOpen(t, cfg), 6, 10)
}

// A node has lost entry 12, and another member has it. The node drops the entry, and keeps its vote. It remembers what it
// had, also over a restart, until it has the entry again.
func TestAcceptedLossIsRememberedUntilItIsMadeUp(t *testing.T) {
	cfg := votedNode(t, nil)
	files := readFiles(t, cfg.Dir)
	files.flipped(lastLogFile(files)).write(t, cfg.Dir)
	_, err := open(cfg)
	accepting := cfg
	if accepting.Accept, _ = errors.AsType[*Loss](err); accepting.Accept == nil || !slices.Equal(accepting.Accept.Members, members) {
		t.Fatalf("error %#v, want a Loss with the members", err)
	}
	must(t, mustOpen(t, accepting).Close())
	s := mustOpen(t, cfg)
	checkEntries(t, s, 3, 11)
	checkVote(t, s)
	if term, index, lost := s.LostEntries(); !lost || term != 1 || index != 12 {
		t.Errorf("lost %v, up to entry %d of term %d", lost, index, term)
	}
	mustStore(t, s, 12, 12)
	must(t, s.Close())
	if _, _, lost := mustOpen(t, cfg).LostEntries(); lost {
		t.Error("the node has the entry again, and still misses it")
	}
}

// The last file of the log is gone. The note says where the log ended, unless a power cut may have left it behind.
func TestEndOfAMissingFile(t *testing.T) {
	cfg := Config{Dir: quickDir(t)}
	s := mustOpen(t, cfg)
	must(t, s.SetUint64(keyCurrentTerm, 3), s.StoreLogs(entries(1, 12)), s.Close())
	name, _ := lastLogFile(readFiles(t, cfg.Dir))
	end, err := readEnd(logDir(cfg.Dir))
	must(t, err, os.Remove(filepath.Join(cfg.Dir, name)))
	for boot, want := range map[uint64]position{end.boot: {1, 12}, thisBoot() + 1: {3, math.MaxUint64}} {
		end.boot = boot
		must(t, os.WriteFile(filepath.Join(logDir(cfg.Dir), endName), encodeRecord(end.encode()), 0o600))
		_, err = open(cfg)
		if loss, _ := errors.AsType[*Loss](err); loss == nil || (position{loss.Term, loss.Index}) != want {
			t.Errorf("error %#v, want a Loss up to %v", err, want)
		}
	}
}

// Each file of a stopped node is cut short, at several places, or deleted. The node starts with all that it had, or
// refuses.
func TestCutFilesOfAStoppedNode(t *testing.T) {
	cfg := votedNode(t, nil)
	intact := readFiles(t, cfg.Dir)
	for name, data := range intact {
		for _, size := range []int{-1, 0, 1, len(data) / 2, len(data) - 2} {
			files := maps.Clone(intact)
			if files[name] = data[:max(size, 0)]; size < 0 {
				delete(files, name)
			}
			files.write(t, cfg.Dir)
			s, err := open(cfg)
			if needed := strings.HasSuffix(name, ".wal") || strings.HasPrefix(name, snapshotDir); needed && errors.Is(err, ErrDamaged) {
				continue
			}
			if must(t, err); name != nodeName || size >= 0 { // package core writes a missing node.id
				checkVotedNode(t, s)
			}
			must(t, s.Close())
		}
	}
}

// A member that has joined has no marker until its next start. Its name is protected all the same.
func TestNameOfAnUnmarkedNodeIsRepaired(t *testing.T) {
	cfg := Config{Dir: quickDir(t), Node: "n4"}
	name := filepath.Join(cfg.Dir, nodeName)
	must(t, mustOpen(t, cfg).Close(), WriteFile(name, "n5\n"))
	if !HasLogOf(cfg.Dir, "n4") || HasLogOf(cfg.Dir, "n5") {
		t.Error("the log is not known to be that of n4")
	}
	must(t, mustOpen(t, cfg).Close())
	if text, err := os.ReadFile(name); err != nil || string(text) != "n4\n" {
		t.Errorf("%s has %q, %v", nodeName, text, err)
	}
}

// The last write of a stopped node is wiped, and so is the note of the end. The meta store still knows of the write.
func TestEndOfAStoppedNodeIsNotedTwice(t *testing.T) {
	cfg := Config{Dir: quickDir(t)}
	s := mustOpen(t, cfg)
	mustStore(t, s, 1, 11)
	before := readFiles(t, cfg.Dir)
	mustStore(t, s, 12, 12)
	must(t, s.Close())
	files := readFiles(t, cfg.Dir)
	name, _ := lastLogFile(files)
	files[name] = before[name]
	delete(files, filepath.Join("wal", endName))
	files.write(t, cfg.Dir)
	if _, err := open(cfg); !errors.Is(err, ErrDamaged) {
		t.Errorf("opened with %v", err)
	}
}

// An earlier release runs in the folder, votes, and appends an entry without a checksum. This release then uses that vote
// and not its outdated copy, and checks the entry whenever it reads it.
func TestWritesOfAnEarlierReleaseAreKeptAndChecked(t *testing.T) {
	cfg := votedNode(t, nil)
	earlier, err := wal.Open(logDir(cfg.Dir), wal.WithSegmentSize(4<<10))
	must(t, err)
	must(t, earlier.SetUint64(keyCurrentTerm, 4), earlier.StoreLogs(entries(13, 13)), earlier.Close())
	s := mustOpen(t, cfg)
	checkEntries(t, s, 3, 13)
	if term, err := s.CurrentTerm(); term != 4 || err != nil || s.Upkeep().Integrity().Found > 0 {
		t.Errorf("term %d, %v, and %+v", term, err, s.Upkeep().Integrity())
	}
	for name, data := range readFiles(t, cfg.Dir) {
		if at := bytes.Index(data, []byte("record 13")); at >= 0 {
			invertByte(t, filepath.Join(cfg.Dir, name), at)
		}
	}
	if err := s.GetLog(13, new(raft.Log)); !errors.Is(err, ErrDamaged) {
		t.Errorf("the damaged entry is read with %v", err)
	}
}

// An earlier release votes and appends. Bolt's file is then destroyed, and the copy knows nothing of that vote.
func TestOutdatedCopyRepairsNothing(t *testing.T) {
	cfg := votedNode(t, nil)
	earlier, err := wal.Open(logDir(cfg.Dir), wal.WithSegmentSize(4<<10))
	must(t, err)
	must(t, earlier.SetUint64(keyCurrentTerm, 4), earlier.StoreLogs(entries(13, 13)), earlier.Close())
	must(t, os.Truncate(filepath.Join(logDir(cfg.Dir), metadb.FileName), 0))
	if _, err := open(cfg); !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), "its copy is outdated") {
		t.Errorf("opened with %v", err)
	}
}

// An earlier release changes the term. The next starts all end after they have made bolt's file anew, and before the copy.
func TestInterruptedStartsKeepTheTermOfAnEarlierRelease(t *testing.T) {
	cfg := votedNode(t, nil)
	copyName := filepath.Join(logDir(cfg.Dir), metaCopyName)
	outdated, err := os.ReadFile(copyName)
	earlier, openErr := wal.Open(logDir(cfg.Dir))
	must(t, err, openErr)
	must(t, earlier.SetUint64(keyCurrentTerm, 9), earlier.Close())
	for start := range 4 {
		s := mustOpen(t, cfg)
		if term, err := s.CurrentTerm(); term != 9 || err != nil {
			t.Fatalf("start %d: term %d, %v", start, term, err)
		}
		must(t, s.Close(), os.WriteFile(copyName, outdated, 0o600))
	}
}

// A snapshot of the leader arrives, and the entry at which it ends is damaged. The store cannot tell whether the entries
// behind it are the leader's. It drops them, and remembers that it had them.
func TestSnapshotAtADamagedEntryIsALoss(t *testing.T) {
	cfg := Config{Dir: quickDir(t)}
	s := mustOpen(t, cfg)
	mustStore(t, s, 1, 12)
	files := readFiles(t, cfg.Dir)
	name, _ := lastLogFile(files)
	invertByte(t, filepath.Join(cfg.Dir, name), bytes.Index(files[name], []byte("record 6")))
	mustSnapshot(t, s, 6, "state 6")
	must(t, s.DeleteRange(1, 12))
	if term, index, lost := s.LostEntries(); !lost || term != 1 || index != 12 {
		t.Errorf("lost %v, up to entry %d of term %d", lost, index, term)
	}
}

// The metadata of a snapshot of an earlier release have no checksum. The store compares them with the snapshot's name, and
// then adds one.
func TestSnapshotOfAnEarlierReleaseIsChecked(t *testing.T) {
	cfg := votedNode(t, nil)
	files := readFiles(t, cfg.Dir)
	var name string
	for name = range files {
		if filepath.Base(name) == metaName {
			break
		}
	}
	fields, _, _ := strings.Cut(string(files[name]), `,"Checksum"`)
	files[name] = []byte(strings.Replace(fields, `"Index":6`, `"Index":7`, 1) + "}")
	files.write(t, cfg.Dir)
	if _, err := open(cfg); !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), metaName) {
		t.Errorf("another index: %v", err)
	}
	files[name] = []byte(fields + "}")
	files.write(t, cfg.Dir)
	checkVotedNode(t, mustOpen(t, cfg))
	if text := readFiles(t, cfg.Dir)[name]; !bytes.Contains(text, []byte("Checksum")) {
		t.Errorf("%s has no checksum: %s", name, text)
	}
}

// Bolt's file is lost or useless. The store makes it again from the copy. Without the copy it refuses, and names the file.
func TestTermAndVoteSurviveTheLossOfOneFile(t *testing.T) {
	cfg := votedNode(t, nil)
	intact, name := readFiles(t, cfg.Dir), filepath.Join("wal", metadb.FileName)
	for damage, data := range map[string][]byte{
		"missing":   nil,
		"empty":     {},
		"two pages": intact[name][:2*4096],
		"one page":  intact[name][:4096],
		"zeros":     make([]byte, len(intact[name])),
		"garbage":   []byte(strings.Repeat("garbage", 4096)),
	} {
		files := maps.Clone(intact)
		if files[name] = data; data == nil {
			delete(files, name)
		}
		files.write(t, cfg.Dir)
		s := mustOpen(t, cfg)
		checkVotedNode(t, s)
		if report := s.Upkeep().Integrity(); report.Found != 1 || !strings.Contains(report.Last, name) {
			t.Errorf("%s: %+v", damage, report)
		}
		must(t, s.Close())
		delete(files, filepath.Join("wal", metaCopyName))
		files.write(t, cfg.Dir)
		if _, err := open(cfg); !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), name) {
			t.Errorf("%s, without the copy: error %v, want ErrDamaged with the name of the file", damage, err)
		}
	}
}

// A bit of a snapshot changes on its way from the leader. The follower does not keep it.
func TestDamagedCopyOfASnapshotIsNotKept(t *testing.T) {
	var file bytes.Buffer
	w, err := CompressSnapshot(&file)
	must(t, err)
	_, err = io.WriteString(w, "the state of the leader")
	must(t, err, w.Close())
	file.Bytes()[bytes.Index(file.Bytes(), []byte("leader"))] ^= 1
	s := mustOpen(t, Config{Dir: quickDir(t)})
	sink, err := s.Snapshots().Create(1, 5, 1, raft.Configuration{}, 1, nil)
	must(t, err)
	_, err = sink.Write(file.Bytes())
	must(t, err)
	if err := sink.Close(); err == nil {
		t.Error("the snapshot is accepted")
	}
	if left, _ := os.ReadDir(s.snapshots.dir); len(left) > 0 {
		t.Errorf("left: %v", left)
	}
}
