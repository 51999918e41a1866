package etcdexport

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"io"
	"maps"
	"os"
	"slices"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/lease/leasepb"
	"google.golang.org/protobuf/proto"

	"github.com/grove-coordination/grove/sdk"
)

// A snapshot of etcd is a file of bbolt, followed by its SHA-256 sum. Numbers have 8 bytes, and are big-endian. A position
// is a revision, "_", and a number that orders the keys of that revision.
//
//	bucket     key                                      value
//	key        position, and "t" for a delete           mvccpb.KeyValue
//	meta       scheduledCompactRev, finishedCompactRev  position
//	lease      ID                                       leasepb.Lease
//	auth       authEnabled; authRevision                one byte; a number
//	authUsers  name                                     authpb.User
//	authRoles  name                                     authpb.Role
//
// The other buckets stay empty. The file names no version of etcd, so every release takes it.
var buckets = []string{"key", "meta", "lease", "auth", "authUsers", "authRoles", "alarm", "cluster", "members", "members_removed"}

// keysPerCommit limits the keys of which bbolt keeps a copy in memory.
const keysPerCommit = 1000

// database is the content of a snapshot.
type database struct {
	revision int64 // the current and the compacted one, which is above that of every key
	keys     []sdk.Key
	leases   leases
	users    *users
}

// write writes the snapshot into an empty file, which the caller syncs.
func (d *database) write(f *os.File) error {
	db, err := bbolt.Open(f.Name(), 0o600, &bbolt.Options{NoSync: true, NoGrowSync: true})
	if err != nil {
		return err
	}
	if err := errors.Join(d.fill(db), db.Close()); err != nil {
		return err
	}
	sum := sha256.New()
	if _, err := io.Copy(sum, f); err != nil {
		return err
	}
	_, err = f.Write(sum.Sum(nil))
	return err
}

func (d *database) fill(db *bbolt.DB) error {
	for _, step := range []func(*bbolt.Tx) error{createBuckets, d.putRevision, d.putLeases, d.putUsers} {
		if err := db.Update(step); err != nil {
			return err
		}
	}
	slices.SortFunc(d.keys, func(a, b sdk.Key) int { return cmp.Or(cmp.Compare(a.Modified, b.Modified), cmp.Compare(a.Key, b.Key)) })
	for first := 0; first < len(d.keys); first += keysPerCommit {
		if err := db.Update(func(tx *bbolt.Tx) error { return d.putKeys(tx, first) }); err != nil {
			return err
		}
	}
	return nil
}

func createBuckets(tx *bbolt.Tx) error {
	for _, name := range buckets {
		if _, err := tx.CreateBucket([]byte(name)); err != nil {
			return err
		}
	}
	return nil
}

// putRevision stores the revision for etcd. etcdutl looks only at the last record of the keys, also for --bump-revision. So
// that record is a compacted delete of the empty key, which no client can have.
func (d *database) putRevision(tx *bbolt.Tx) error {
	meta := tx.Bucket([]byte("meta"))
	return errors.Join(
		meta.Put([]byte("scheduledCompactRev"), position(d.revision, 0)),
		meta.Put([]byte("finishedCompactRev"), position(d.revision, 0)),
		tx.Bucket([]byte("key")).Put(append(position(d.revision-1, len(d.keys)), 't'), []byte{}),
	)
}

// putKeys stores the keys of one commit.
func (d *database) putKeys(tx *bbolt.Tx, first int) error {
	tx.Bucket([]byte("key")).FillPercent = 0.9 // they come in order
	for i, k := range d.keys[first:min(first+keysPerCommit, len(d.keys))] {
		value := &mvccpb.KeyValue{
			Key: []byte(k.Key), Value: k.Data, CreateRevision: k.Created, ModRevision: k.Modified, Version: k.Writes, Lease: k.Lease,
		}
		if err := put(tx, "key", position(k.Modified, first+i), value); err != nil {
			return err
		}
	}
	return nil
}

func (d *database) putLeases(tx *bbolt.Tx) error {
	for _, id := range slices.Sorted(maps.Keys(d.leases)) {
		if err := put(tx, "lease", number(id), &leasepb.Lease{ID: id, TTL: d.leases[id]}); err != nil {
			return err
		}
	}
	return nil
}

func (d *database) putUsers(tx *bbolt.Tx) error {
	if !d.users.enabled {
		return nil
	}
	auth := tx.Bucket([]byte("auth"))
	return errors.Join(
		auth.Put([]byte("authEnabled"), []byte{1}),
		auth.Put([]byte("authRevision"), number(1)),
		putAll(tx, "authUsers", d.users.byName),
		putAll(tx, "authRoles", d.users.roles),
	)
}

func putAll[M proto.Message](tx *bbolt.Tx, bucket string, values map[string]M) error {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if err := put(tx, bucket, []byte(name), values[name]); err != nil {
			return err
		}
	}
	return nil
}

func put(tx *bbolt.Tx, bucket string, key []byte, value proto.Message) error {
	encoded, err := proto.Marshal(value)
	if err != nil {
		return err
	}
	return tx.Bucket([]byte(bucket)).Put(key, encoded)
}

func number(n int64) []byte { return binary.BigEndian.AppendUint64(nil, uint64(n)) }

func position(revision int64, order int) []byte {
	return slices.Concat(number(revision), []byte("_"), number(int64(order)))
}
