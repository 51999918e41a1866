package disk

import (
	"errors"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"os"
	"path/filepath"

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
		s.Close(),
	)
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
