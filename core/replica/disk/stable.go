package disk

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/types"

	"github.com/grove-coordination/grove/core/replica/cluster"
)

// Keys in the meta store, beside those of raft. Stored data folders have them, so they do not change.
var (
	keyCluster     = []byte("GroveCluster")   // id of the cluster to which the log belongs
	keyRestored    = []byte("GrovePlanted")   // of a restored cluster: the id that its members would have had as a new cluster
	keyFilled      = []byte("GroveFilled")    // see noteFilled
	keyNoVote      = []byte("GroveVoteFloor") // see RefuseVotes
	keyVotePending = []byte("GroveVoteOwed")  // see SetVotePending
	keyVote        = []byte("GroveVote")      // see storeVote
	keyEmptiedAt   = []byte("GroveEmptiedAt") // the position of the snapshot that last replaced the whole log
	keyEndAtStop   = []byte("GroveEndAtStop") // the logEnd of the last orderly stop, in case its file is damaged
	keyLost        = []byte("GroveLost")      // see lostEntries
	keyMarked      = []byte("GroveMarked")    // the id in the file cluster.id
	keyNode        = []byte("GroveNode")      // the name in the file node.id
	keyImplied     = []byte("GroveImplied")   // 1 for Backup.Implied

	keyLastVoteTerm = []byte("LastVoteTerm") // raft's
)

// Cluster is the id of the cluster to which the log belongs; 0 for none yet.
func (s *Store) Cluster() (cluster.ID, error) {
	id, err := s.number(keyCluster)
	return cluster.ID(id), err
}

// SetCluster notes to which cluster the log belongs.
func (s *Store) SetCluster(id cluster.ID) error { return s.setNumber(keyCluster, uint64(id)) }

// RestoredFrom is, in a cluster that was restored from a backup, the id that its first members would have had as a new
// cluster: their configuration still lists them. 0 in any other.
func (s *Store) RestoredFrom() (cluster.ID, error) {
	id, err := s.number(keyRestored)
	return cluster.ID(id), err
}

// CurrentTerm is the newest term that this node has seen.
func (s *Store) CurrentTerm() (uint64, error) { return s.number(keyCurrentTerm) }

// ResetTerm sets the term back to 0. A node that was killed while it bootstrapped has a term and no log; raft would refuse
// to bootstrap it again.
func (s *Store) ResetTerm() error {
	if err := s.setNumber(keyCurrentTerm, 0); err != nil {
		return err
	}
	return s.Err()
}

// errNoVote keeps raft from voting: raft votes only when it could store the vote.
var errNoVote = errors.New("this node lost its data folder and may have voted in this term already")

// RefuseVotes keeps this node from voting in any term up to this one, also after a restart: it lost its data folder, and
// with it the record of its votes.
func (s *Store) RefuseVotes(upTo uint64) error {
	s.noVote.Store(upTo)
	return s.setNumber(keyNoVote, upTo)
}

// VotePending reports whether this node is an observer that is to become a voter.
func (s *Store) VotePending() (bool, error) {
	pending, err := s.number(keyVotePending)
	return pending != 0, err
}

// SetVotePending notes whether this node is still to become a voter, in case it is restarted before.
func (s *Store) SetVotePending(pending bool) error {
	was, err := s.VotePending()
	if err != nil || was == pending {
		return err
	}
	var value uint64
	if pending {
		value = 1
	}
	return s.setNumber(keyVotePending, value)
}

func (s *Store) number(key []byte) (uint64, error) {
	value, err := s.GetUint64(key)
	if err != nil {
		return 0, fmt.Errorf("log: read %s: %w", key, err)
	}
	return value, nil
}

// readNumber reads a number of a log that raft-wal has not opened; 0 when there is none.
func readNumber(meta types.MetaStore, key []byte) (uint64, error) {
	raw, err := meta.GetStable(key)
	switch {
	case err != nil:
		return 0, fmt.Errorf("log: read %s: %w", key, err)
	case len(raw) == 0:
		return 0, nil
	case len(raw) != 8:
		return 0, fmt.Errorf("log: read %s: %w: %d bytes", key, ErrDamaged, len(raw))
	}
	return binary.LittleEndian.Uint64(raw), nil
}

func numberValue(number uint64) []byte { return binary.LittleEndian.AppendUint64(nil, number) }

func (s *Store) setNumber(key []byte, value uint64) error {
	if err := s.SetUint64(key, value); err != nil {
		return fmt.Errorf("log: write %s: %w", key, err)
	}
	return nil
}

// Bootstrap writes the first configuration of a cluster into an empty log.
func (s *Store) Bootstrap(conf *raft.Config, transport raft.Transport, first raft.Configuration) error {
	if err := s.ResetTerm(); err != nil {
		return err
	}
	if err := raft.BootstrapCluster(conf, s, s, s.snapshots, transport, first); err != nil {
		return fmt.Errorf("write the first configuration: %w", err)
	}
	return s.Err()
}

// noteFilled notes that the newest log file has entries. It is called when the entries up to last are durable, and before
// raft acknowledges them. From the first entry on the file must exist when the node starts. Before that a power cut may
// take it: raft-wal makes each file in advance, and syncs its name with the first entry.
func (s *Store) noteFilled(last uint64) error {
	files := s.meta.files()
	newest := &files[len(files)-1]
	if number := fileNumber(newest); newest.BaseIndex <= last && number != s.filled {
		s.filled = number
		return s.setNumber(keyFilled, number)
	}
	return nil
}

// fileNumber is how keyFilled names a log file. 0 means none, and raft-wal counts files from 0.
func fileNumber(info *types.SegmentInfo) uint64 { return info.ID + 1 }

// Keys in the meta store.
var (
	keyMemberList   = []byte("GroveMemberList")   // see MemberList
	keyNewAddresses = []byte("GroveNewAddresses") // see MemberList
)

// MemberList returns the id of the member list that was in the configuration at the last start; 0 if none was noted. pending
// is true while the log may still lack the addresses of that list.
func (s *Store) MemberList() (list cluster.ID, pending bool, err error) {
	id, err := s.number(keyMemberList)
	if err != nil {
		return 0, false, err
	}
	flag, err := s.number(keyNewAddresses)
	return cluster.ID(id), flag != 0, err
}

// SetMemberList notes what MemberList returns. It writes pending first, so a crash cannot leave a new list that is not
// pending.
func (s *Store) SetMemberList(list cluster.ID, pending bool) error {
	var flag uint64
	if pending {
		flag = 1
	}
	if err := s.setNumber(keyNewAddresses, flag); err != nil {
		return err
	}
	return s.setNumber(keyMemberList, uint64(list))
}

// keyRetired is the key of Retired in the meta store.
var keyRetired = []byte("GroveRetired")

// Retired lists the clusters that rescues have retired, oldest first. Each id has 8 bytes, big endian. The meta store and
// the peer protocol use the same form.
type Retired string

// maxRetired is the number of ids that fit into a reply to another member.
const maxRetired = cluster.MaxText / 8

// Has reports whether a cluster is in the list.
func (r Retired) Has(id cluster.ID) bool {
	for entry := range slices.Chunk([]byte(r), 8) {
		if id != 0 && len(entry) == 8 && binary.BigEndian.Uint64(entry) == uint64(id) {
			return true
		}
	}
	return false
}

// With returns the list with one more cluster. A full list loses its oldest cluster.
func (r Retired) With(id cluster.ID) Retired {
	list := binary.BigEndian.AppendUint64([]byte(r), uint64(id))
	return Retired(list[max(0, len(list)-8*maxRetired):])
}

// Retired returns the retired clusters that this node knows.
func (s *Store) Retired() (Retired, error) {
	list, err := s.Get(keyRetired)
	return Retired(list), err
}

// SetRetired stores what Retired returns.
func (s *Store) SetRetired(list Retired) error {
	return errors.Join(s.Set(keyRetired, []byte(list)), s.Err())
}

// Retired returns the retired clusters that the node knows.
func (f *Folder) Retired() (Retired, error) {
	list, err := f.meta.GetStable(keyRetired)
	return Retired(list), err
}

// noteRescue stores the fields of a backup that only a rescue sets.
func (s *Store) noteRescue(backup Backup) (err error) {
	if len(backup.Configured) > 1 {
		err = s.SetMemberList(cluster.NewID(backup.Configured), false)
	}
	if backup.Retires != "" {
		err = errors.Join(err, s.SetRetired(backup.Retires))
	}
	return err
}
