package disk

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"

	"github.com/hashicorp/raft-wal/metadb"
	"go.etcd.io/bbolt"
)

// The term, the vote and the list of log files exist only on this node, so no other member can repair them. They are in two
// files, and each has a checksum:
//
//   - raft-wal's bolt database, which every release reads and writes. Bolt has no checksum for its data, and returns to the
//     transaction before the last if the head of the last one is damaged;
//   - a copy, which is written after it: a record (record.go) with a metaContent as JSON. Earlier releases leave it
//     outdated.
const metaCopyName = "wal-meta.copy"

// keySum is in bolt's bucket of the list. Its value is the generation, the transaction that wrote it, and metaContent.sum,
// 8 bytes each, little endian. After a later transaction, which only an earlier release makes, the sum does not apply.
var keySum = []byte("GroveSum")

// maxMetaValue is far above the length of any key or value. Damage can make bolt return gigabytes.
const maxMetaValue = 16 << 20

// metaContent is what the two files hold.
type metaContent struct {
	Generation uint64 // grows when the database is made anew, and its transactions count from the start; 0: not known
	Tx         uint64 // the last transaction of the database; 0: not known
	Database   uint32 // CRC-32C of the database's file; only the copy has it
	State      []byte // the list of log files, as raft-wal encodes it
	Stable     map[string][]byte
}

// sum returns the value of keySum.
func (c *metaContent) sum() []byte {
	head := binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, c.Generation), c.Tx)
	all := fmt.Appendf(slices.Clip(head), "%q", c.State)
	for _, key := range slices.Sorted(maps.Keys(c.Stable)) {
		all = fmt.Appendf(all, "%q%q", key, c.Stable[key])
	}
	return binary.LittleEndian.AppendUint64(head, uint64(crc32.Checksum(all, castagnoli)))
}

// foundMeta is the outcome of readMeta.
type foundMeta struct {
	metaContent
	inOrder  bool  // both files are as this release has left them
	fromCopy bool  // the database is damaged, and nothing says whether an earlier release has changed it since the copy
	damage   error // of the file that was not used; nil: none
}

// readMeta reads the two files in the folder of a log, and changes nothing. Without either it returns an empty content.
func readMeta(dir string) (foundMeta, error) {
	name, copyName := filepath.Join(dir, metadb.FileName), filepath.Join(dir, metaCopyName)
	file, err := os.ReadFile(name)
	record, copyErr := os.ReadFile(copyName)
	for _, err := range []error{err, copyErr} {
		if err != nil && !isLost(err) {
			return foundMeta{}, fmt.Errorf("log: %w", err)
		}
	}
	if errors.Is(err, os.ErrNotExist) && errors.Is(copyErr, os.ErrNotExist) {
		return foundMeta{}, nil
	}
	var copied metaContent
	hasCopy := json.Unmarshal(decodeRecord(record), &copied) == nil
	if hasCopy && err == nil && copied.Database == crc32.Checksum(file, castagnoli) {
		return foundMeta{metaContent: copied, inOrder: true}, nil
	}
	var stored metaContent
	if err == nil {
		stored, err = readDatabase(name, len(file))
	}
	switch isNewer := stored.Tx > copied.Tx; {
	case err != nil && (!hasCopy || isNewer):
		return foundMeta{}, metaStoreDamaged(name, err.Error())
	case !hasCopy && len(record) > 0:
		return foundMeta{metaContent: stored, damage: damagef("%s is damaged, or a power cut has torn it", copyName)}, nil
	case err == nil && (!hasCopy || isNewer || stored.Generation > copied.Generation):
		return foundMeta{metaContent: stored}, nil
	case err == nil && bytes.Equal(stored.sum(), copied.sum()): // a crash has cut off a transaction, or an unused byte differs
		return foundMeta{metaContent: copied}, nil
	case err == nil:
		err = errors.New("it lacks its last change")
	}
	return foundMeta{metaContent: copied, fromCopy: true, damage: damagef("%s is damaged: %v", name, err)}, nil
}

func metaStoreDamaged(name, cause string) error {
	return refusal(damagef("%s, which has the term, the vote and the list of the log's files, has no intact copy: %s", name, cause))
}

// readDatabase reads bolt's file. With an error, the content has the transaction if that could be read.
func readDatabase(name string, size int) (c metaContent, err error) {
	if size == 0 {
		return c, errors.New("it is empty")
	}
	var sum []byte
	err = guarded(func() error {
		db, err := bbolt.Open(name, 0o600, &bbolt.Options{ReadOnly: true})
		if err != nil {
			return err
		}
		defer db.Close()
		return db.View(func(tx *bbolt.Tx) error {
			c.Tx = uint64(tx.ID())
			list, err := readBucket(tx, metadb.MetaBucket)
			if err == nil {
				c.State, sum = list[metadb.MetaKey], list[string(keySum)]
				c.Stable, err = readBucket(tx, metadb.StableBucket)
			}
			return err
		})
	})
	if err != nil || len(sum) != 24 {
		return c, err
	}
	c.Generation = binary.LittleEndian.Uint64(sum)
	if binary.LittleEndian.Uint64(sum[8:]) == c.Tx && !bytes.Equal(sum, c.sum()) {
		return c, errors.New("its checksum is wrong")
	}
	return c, nil
}

func readBucket(tx *bbolt.Tx, name string) (map[string][]byte, error) {
	bucket, values := tx.Bucket([]byte(name)), make(map[string][]byte)
	if bucket == nil {
		return nil, fmt.Errorf("it has no bucket %q", name)
	}
	size := 0
	return values, bucket.ForEach(func(key, value []byte) error {
		if size += len(key) + len(value); size > maxMetaValue {
			return errors.New("a value is too long")
		}
		values[string(key)] = bytes.Clone(value)
		return nil
	})
}

// guarded calls a library that panics or faults when its file is damaged, and returns that as an error.
func guarded(call func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if cause := recover(); cause != nil {
			err = damagef("its structure is broken (%v)", cause)
		}
	}()
	return call()
}
