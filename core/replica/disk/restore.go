package disk

import (
	"errors"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/raftlog"
)

// Backup is the state with which a restored cluster starts.
type Backup struct {
	Snapshot    io.Reader // the bytes of the state machine; nil: none, and Entries begin with index 1
	Index, Term uint64    // of the last entry that the snapshot covers

	// Entries are the log behind the snapshot, without a gap. The state machine learns of the member lists among them,
	// because it may have used them; otherwise they have no effect.
	Entries iter.Seq2[Stored, error]

	// Name tells backups apart. Members that restore the same backup form one cluster, a new one.
	Name string

	Implied bool // the operator has named no members, so the node is alone by default

	// Only a rescue sets these.
	Retires    Retired          // the clusters that the new cluster replaces
	Configured []cluster.Member // the old value of cluster.members, with which the node may still start
}

const (
	defaultSegmentSize = 64 << 20 // that of a node without a setting
	writeSize          = 1 << 20  // bytes of entries that Create writes at once, about
)

// Create makes the log and the snapshot of one node of a cluster that is restored from a backup. All members vote. The node
// finds the backup there when it starts, followed by an entry with the members. Create does not touch a folder that already
// has a log. After an error the folder may be incomplete, and Open refuses it.
func Create(dir string, members []cluster.Member, backup Backup) error {
	return CreateEncrypted(dir, members, backup, nil)
}

// CreateEncrypted is Create for a folder that a cipher encrypts. The cipher may be nil.
func CreateEncrypted(dir string, members []cluster.Member, backup Backup, cipher Cipher) error {
	for _, name := range []string{logDir(dir), filepath.Join(dir, snapshotDir)} {
		if _, err := os.Lstat(name); !errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("%s already has a log: %w", dir, errors.Join(err, os.ErrExist))
		}
	}
	return whileUnfinished(dir, func() error { return createStore(dir, members, backup, cipher) })
}

func createStore(dir string, members []cluster.Member, backup Backup, cipher Cipher) error {
	s, err := openFinishedOrNot(Config{
		Dir: dir, SegmentSize: defaultSegmentSize, SnapshotRetain: 1, Cipher: cipher, Logger: raftlog.New(slog.Default()),
	})
	if err != nil {
		return err
	}
	return errors.Join(
		s.write(cluster.Voters(members), backup),
		s.SetCluster(cluster.RestoredID(members, backup.Name)),
		s.setNumber(keyRestored, uint64(cluster.NewID(members))),
		s.noteRescue(backup),
		s.noteImplied(backup),
		s.Close(),
	)
}

func (s *Store) noteImplied(backup Backup) error {
	if !backup.Implied {
		return nil
	}
	return s.setNumber(keyImplied, 1)
}

// HasImpliedMembers returns Backup.Implied of a folder that Create has made.
func (s *Store) HasImpliedMembers() (bool, error) {
	implied, err := s.number(keyImplied)
	return implied != 0, err
}

// RestoredMembers returns the sorted members of a folder that Create has made, until the folder has a marker. For any other
// folder it returns none.
func (s *Store) RestoredMembers() ([]cluster.Member, error) {
	from, err := s.RestoredFrom()
	if err != nil || from == 0 || s.marked != 0 || s.vote.term != 0 {
		return nil, err
	}
	last, err := s.LastIndex()
	if err != nil || last == 0 {
		return nil, err
	}
	var entry raft.Log
	if err := s.GetLog(last, &entry); err != nil || entry.Type != raft.LogConfiguration {
		return nil, err
	}
	return cluster.Members(raft.DecodeConfiguration(entry.Data)), nil
}

// SetCurrentTerm sets the term with which raft will start.
func (s *Store) SetCurrentTerm(term uint64) error {
	return errors.Join(s.setNumber(keyCurrentTerm, term), s.Err())
}

// write writes the snapshot, the entries behind it, and an entry with the members.
func (s *Store) write(members raft.Configuration, backup Backup) error {
	last := raft.Log{Index: backup.Index, Term: backup.Term}
	if backup.Snapshot != nil {
		if err := s.writeSnapshot(members, backup); err != nil {
			return fmt.Errorf("snapshot: %w", err)
		}
	}
	var pending []*raft.Log // one sync makes all of it durable
	size := 0
	for stored, err := range backup.Entries {
		if err != nil {
			return err
		}
		entry, err := entryAfter(&last, stored)
		if err != nil {
			return err
		}
		if size > writeSize {
			if err := s.StoreLogs(pending); err != nil {
				return err
			}
			pending, size = nil, 0
		}
		pending, size, last = append(pending, entry), size+len(entry.Data), *entry
	}
	if last.Index == 0 {
		return errors.New("the backup is empty")
	}
	end := raft.Log{Index: last.Index + 1, Term: last.Term, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(members)}
	return errors.Join(s.StoreLogs(append(pending, &end)), s.setNumber(keyCurrentTerm, last.Term))
}

// entryAfter makes the raft entry of a stored one, which must be valid and follow on the last.
func entryAfter(last *raft.Log, s Stored) (*raft.Log, error) {
	if s.Index != last.Index+1 || s.Term < last.Term {
		return nil, fmt.Errorf("entry %d of term %d cannot follow on entry %d of term %d", s.Index, s.Term, last.Index, last.Term)
	}
	var err error
	switch s.Kind {
	case KindRecords:
		_, err = s.Entry()
	case KindMembers:
		_, err = s.Members()
	case KindNoop, KindBarrier:
	default:
		err = fmt.Errorf("entry %d has the unknown %v", s.Index, s.Kind)
	}
	return &raft.Log{Index: s.Index, Term: s.Term, Type: raft.LogType(s.Kind), Data: s.Data, AppendedAt: s.At}, err
}

func (s *Store) writeSnapshot(members raft.Configuration, backup Backup) error {
	sink, err := s.snapshots.Create(1, backup.Index, backup.Term, members, backup.Index, nil)
	if err != nil {
		return err
	}
	w, err := CompressSnapshot(sink)
	if err == nil {
		_, err = io.Copy(w, backup.Snapshot)
		err = errors.Join(err, w.Close())
	}
	if err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

// unfinishedName is a file that exists while a restore writes the folder. Without it, a server could take the folder of a
// restore that was killed for that of a new cluster, and serve an empty tree.
const unfinishedName = "restore.unfinished"

// whileUnfinished calls write, and keeps servers out of the folder until that has succeeded.
func whileUnfinished(dir string, write func() error) error {
	name := filepath.Join(dir, unfinishedName)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	if err := WriteFile(name, "A restore has begun to write this folder.\n"); err != nil {
		return err
	}
	if err := write(); err != nil {
		return err
	}
	if err := os.Remove(name); err != nil {
		return err
	}
	return SyncDir(dir)
}

// refuseUnfinished returns an error if a restore or a rescue has begun to write a folder, and has not ended.
func refuseUnfinished(dir string) error {
	if readReplacement(dir).phase != "" {
		return fmt.Errorf("the rescue of %s has not finished: delete nothing, and run 'grove backup rescue' again", dir)
	}
	if _, err := os.Lstat(filepath.Join(dir, unfinishedName)); err == nil {
		return fmt.Errorf("the restore into %s has not finished: move the contents of the folder away, and restore the backup again", dir)
	}
	return nil
}

// A rescue replaces the contents of a data directory. It works inside the directory, which may be the root of a volume.
// It writes the new data into a subdirectory, moves the old data into another subdirectory, and moves the new data up.
// During the moves, the file unfinishedName keeps servers out, and tells the next rescue where to continue.
const (
	stagingName    = "rescue.new"
	keptPrefix     = "before-rescue-"
	progressFormat = "A rescue is moving the %s data. Delete nothing. The old data goes to %s\n"

	movesOld, movesNew = "old", "new"
)

// replacement is the progress of a rescue.
type replacement struct {
	dir    string
	phase  string // movesOld or movesNew; "" before the moves
	kept   string // the subdirectory for the old data
	rename func(from, to string) error
}

// readReplacement returns the progress of the rescue in a directory.
func readReplacement(dir string) replacement {
	r := replacement{dir: dir, rename: os.Rename}
	text, _ := os.ReadFile(filepath.Join(dir, unfinishedName)) // refuseUnfinished reports a file that cannot be read
	_, err := fmt.Sscanf(string(text), progressFormat, &r.phase, &r.kept)
	if err != nil || r.phase != movesOld && r.phase != movesNew {
		r.phase = ""
	}
	return r
}

// Replace replaces the contents of a data directory with what create writes into a new directory, and returns the directory
// that has the old contents. The entries that leave names stay in place. After an interruption, the next call completes
// the work. The caller holds the lock of the data directory.
func Replace(dir string, leave []string, create func(dir string) error) (kept string, err error) {
	r := readReplacement(dir)
	err = r.run(leave, create)
	return filepath.Join(dir, r.kept), err
}

func (r *replacement) run(leave []string, create func(dir string) error) error {
	staging := filepath.Join(r.dir, stagingName)
	if r.phase == "" {
		if err := r.prepare(staging, create); err != nil {
			return err
		}
	}
	if r.phase == movesOld {
		kept := filepath.Join(r.dir, r.kept)
		if err := WriteFile(filepath.Join(kept, "LOCK"), ""); err != nil { // commands recognize a data directory by this file
			return err
		}
		if err := r.move(r.dir, kept, leave); err != nil {
			return err
		}
		if err := r.enter(movesNew); err != nil {
			return err
		}
	}
	if err := r.move(staging, r.dir, nil); err != nil {
		return err
	}
	if err := errors.Join(os.Remove(filepath.Join(r.dir, unfinishedName)), SyncDir(r.dir)); err != nil {
		return err
	}
	return os.RemoveAll(staging)
}

// prepare writes the new data, and creates the directory for the old data.
func (r *replacement) prepare(staging string, create func(dir string) error) error {
	if err := refuseUnfinished(r.dir); err != nil {
		return err
	}
	if err := os.RemoveAll(staging); err != nil {
		return err
	}
	if err := create(staging); err != nil {
		return errors.Join(err, os.RemoveAll(staging))
	}
	for number := 1; ; number++ {
		r.kept = fmt.Sprint(keptPrefix, number)
		switch err := os.Mkdir(filepath.Join(r.dir, r.kept), 0o700); {
		case err == nil:
			return r.enter(movesOld)
		case !errors.Is(err, os.ErrExist):
			return err
		}
	}
}

// enter records the next phase, after the changes of the last phase are durable.
func (r *replacement) enter(phase string) error {
	if err := SyncDir(r.dir); err != nil {
		return err
	}
	r.phase = phase
	return WriteFile(filepath.Join(r.dir, unfinishedName), fmt.Sprintf(progressFormat, phase, r.kept))
}

// move moves the data of one directory into another. It overwrites nothing: a server that starts after an interruption
// writes node.id again before it refuses the directory.
func (r *replacement) move(from, to string, leave []string) error {
	entries, err := os.ReadDir(from)
	if err != nil {
		return err
	}
	leave = append([]string{"LOCK", "lost+found", unfinishedName, stagingName}, leave...)
	for _, entry := range entries {
		name := entry.Name()
		if _, err := os.Lstat(filepath.Join(to, name)); err == nil || slices.Contains(leave, name) || strings.HasPrefix(name, keptPrefix) {
			continue
		}
		if err := r.rename(filepath.Join(from, name), filepath.Join(to, name)); err != nil {
			return err
		}
	}
	return errors.Join(SyncDir(to), SyncDir(from))
}
