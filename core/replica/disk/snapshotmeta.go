package disk

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
)

// A snapshot is a folder named TERM-INDEX-MILLISECONDS with two files, as raft's FileSnapshotStore makes and reads it. Its
// name ends with tmpSuffix while it is written or deleted.
const (
	snapshotDir = "snapshots"
	metaName    = "meta.json"
	stateName   = "state.bin"
	tmpSuffix   = ".tmp"
)

// snapshotMeta is the content of meta.json. Earlier releases ignore the fields after CRC, and do not write them.
type snapshotMeta struct {
	raft.SnapshotMeta
	CRC []byte // CRC-64 of state.bin

	Key       string  `json:",omitempty"` // id of the key with which state.bin is encrypted
	PlainSize int64   `json:",omitempty"` // of an encrypted state.bin, when it is decrypted
	Checksum  *uint32 `json:",omitempty"` // see sum
}

// context returns what the encryption of state.bin authenticates.
func (m *snapshotMeta) context() []byte {
	text := fmt.Appendf(nil, "snapshot %d %d %d %d", m.Version, m.Term, m.Index, m.ConfigurationIndex)
	for _, s := range m.Configuration.Servers {
		text = fmt.Appendf(text, " %d %x %x", s.Suffrage, string(s.ID), string(s.Address))
	}
	return text
}

// sum returns the CRC-32C of the fields.
func (m *snapshotMeta) sum() uint32 {
	return crc32.Checksum(fmt.Appendf(m.context(), " %x %x %d %x %x %d", m.ID, m.Peers, m.Size, m.CRC, m.Key, m.PlainSize), castagnoli)
}

// encode returns the content of meta.json, with the checksum.
func (m snapshotMeta) encode() (string, error) {
	m.Checksum = new(m.sum())
	text, err := json.Marshal(m)
	return string(text) + "\n", err
}

// forRaft describes the snapshot as a reader gets it.
func (m *snapshotMeta) forRaft() *raft.SnapshotMeta {
	meta := m.SnapshotMeta
	if m.Key != "" {
		meta.Size = m.PlainSize
	}
	return &meta
}

// nameOfSnapshot returns the last entry of a snapshot by its name; the zero position for another name.
func nameOfSnapshot(id string) (last position) {
	if _, err := fmt.Sscanf(id, "%d-%d-", &last.term, &last.index); err != nil {
		return position{}
	}
	return last
}

// readSnapshotMeta reads and checks meta.json of a snapshot in a folder of snapshots.
func readSnapshotMeta(dir, id string) (*snapshotMeta, error) {
	text, err := os.ReadFile(filepath.Join(dir, id, metaName))
	if err != nil && !isLost(err) {
		return nil, err
	}
	m := new(snapshotMeta)
	if err == nil {
		err = json.Unmarshal(text, m)
	}
	if err == nil {
		err = m.check(id)
	}
	if err != nil {
		return nil, snapshotDamage(id, metaName, err)
	}
	m.ID = id
	return m, nil
}

// check compares the fields with their checksum. Without one it compares those that the snapshot has twice.
func (m *snapshotMeta) check(id string) error {
	switch {
	case m.Version < raft.SnapshotVersionMin || m.Version > raft.SnapshotVersionMax:
		return fmt.Errorf("this release cannot read version %d", m.Version)
	case m.Checksum != nil && *m.Checksum != m.sum():
		return errors.New("its checksum is wrong")
	case m.Checksum != nil:
		return nil
	case nameOfSnapshot(id) != position{m.Term, m.Index}:
		return fmt.Errorf("it names entry %d of term %d, and the folder has another name", m.Index, m.Term)
	case m.Version == 0 || m.ConfigurationIndex > m.Index || len(m.Configuration.Servers) == 0:
		return errors.New("its member list is wrong")
	}
	for _, s := range m.Configuration.Servers {
		if s.ID == "" || s.Suffrage == raft.Voter && len(m.Peers) > 0 && !bytes.Contains(m.Peers, []byte(s.Address)) {
			return errors.New("its member list is wrong")
		}
	}
	return nil
}

func snapshotDamage(id, file string, cause error) error {
	return damagef("snapshot %s: %s: damaged: %v", id, file, cause)
}
