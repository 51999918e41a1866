package disk

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/grove-coordination/grove/core/replica/cluster"
)

// keyRetired is the key of Retired in the meta store. Earlier releases ignore it.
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
