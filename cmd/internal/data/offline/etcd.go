package offline

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/grove-coordination/grove/adapters/etcd"
	"github.com/grove-coordination/grove/adapters/etcd/snapshot"
	"github.com/grove-coordination/grove/cmd/internal/data/backupkey"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/sdk"
)

// A file of etcd itself is a database of bbolt, which has this number at this place.
const (
	boltMagic = 0xED0CDAED
	boltBegin = 20
)

var errBolt = errors.New("this is a snapshot of etcd itself, which Grove cannot read: start an etcd from it, and run 'grove etcd copy'")

// beginOf returns the first bytes of a file, which tell its kind.
func beginOf(f io.ReaderAt) []byte {
	begin := make([]byte, boltBegin)
	n, _ := f.ReadAt(begin, 0) // the next reader reports a failure
	return begin[:n]
}

func isBolt(begin []byte) bool {
	return len(begin) == boltBegin && binary.LittleEndian.Uint32(begin[boltBegin-4:]) == boltMagic
}

func isFromEtcdctl(begin []byte) bool { return bytes.HasPrefix(begin, []byte(snapshot.Magic)) }

// convert returns the saved file with the same data as a file of 'etcdctl snapshot save', without its checksum. It keeps
// that in memory.
func convert(f io.ReaderAt, size int64) (io.Reader, error) {
	r, err := snapshot.NewReader(io.NewSectionReader(f, 0, size))
	if err != nil {
		return nil, err
	}
	h := r.Head
	head := Head{Cluster: h.Cluster, Node: h.Node, Saved: h.Saved, Index: max(h.Index, 1), Term: h.Term, OnlyKeys: h.Root}
	var state io.ReadCloser
	if h.Root == "" {
		state, err = disk.DecompressSnapshot(r)
	} else {
		state, err = stateOfKeys(r, f, size)
	}
	if err != nil {
		return nil, err
	}
	defer state.Close()
	converted := new(bytes.Buffer)
	if err := write(converted, received{head, state}, backupkey.Keys{}); err != nil {
		return nil, err
	}
	return io.LimitReader(converted, int64(converted.Len()-sha256.Size)), nil
}

// stateOfKeys returns the snapshot of a cluster that has only the keys and leases of a file. If some key was private, all
// are. Only the end of the file says so, and it is read twice.
func stateOfKeys(r *snapshot.Reader, f io.ReaderAt, size int64) (io.ReadCloser, error) {
	private, err := r.Keys(func(int64, int64) error { return nil }, func(*sdk.Key) error { return nil })
	if err == nil {
		r, err = snapshot.NewReader(io.NewSectionReader(f, 0, size))
	}
	if err != nil {
		return nil, err
	}
	acl := sdk.OpenACL()
	if private {
		acl = []sdk.ACL{{Perms: sdk.PermAll, Identity: etcd.Identity}}
	}
	state, importer, err := core.NewKeyImporter(sdk.KeyRoot(r.Head.Root), acl, r.Head.Revision, r.Head.Zxid, r.Head.Saved)
	if err == nil {
		_, err = r.Keys(importer.AddLease, importer.AddKey)
	}
	if err == nil {
		err = importer.AddUsers(r.Head.Users)
	}
	if err != nil {
		return nil, err
	}
	from, to := io.Pipe()
	go func() { // ends when the reader is closed
		_, err := state.WriteTo(to)
		_ = to.CloseWithError(err) // never fails
	}()
	return from, nil
}

// OnlyKeys returns the root of the keys if the source is a file of etcdctl that has nothing else, and otherwise "".
func (s Source) OnlyKeys() string {
	f, closer, err := s.content()
	if err != nil {
		return ""
	}
	defer closer.Close()
	r, err := snapshot.NewReader(f)
	if err != nil {
		return ""
	}
	return r.Head.Root
}

// DescribeKeys says what a file with only the keys below a root lacks.
func DescribeKeys(root string) string {
	return fmt.Sprintf("only etcd's keys below %s, its leases, and its users if their root has saved it: no other accounts, ACLs or validators", root)
}
