package disk

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"math"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/types"
	"go.etcd.io/bbolt"
)

// The term, the vote and the list of log files exist only on this node, so no other member can repair them. They are in two
// files, and each has a checksum:
//
//   - raft-wal's bolt database. Bolt has no checksum for its data, and returns to the
//     transaction before the last if the head of the last one is damaged;
//   - a copy, which is written after it: a record (files.go) with a metaContent as JSON. It can be outdated.
const metaCopyName = "wal-meta.copy"

// keySum is in bolt's bucket of the list. Its value is the generation, the transaction that wrote it, and metaContent.sum,
// 8 bytes each, little endian. After a later transaction that has not written this key, the sum does not apply.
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
	inOrder  bool  // both files agree, and have their checksums
	fromCopy bool  // the database is damaged, and nothing says whether it has changed since the copy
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

var _ types.MetaStore = (*metaFiles)(nil)

// metaFiles is raft-wal's meta store, in the two files described at metaCopyName. It answers reads from memory, and
// changes no file before the first write or settle.
type metaFiles struct {
	dir      string
	repaired func(damage error)
	fromCopy bool                        // see foundMeta
	content  atomic.Pointer[metaContent] // never changed: a write replaces it

	mu       sync.Mutex // held during a write; guards all below
	inOrder  bool       // see foundMeta
	damage   error      // that readMeta has found, until it is repaired
	closed   bool
	db       *bbolt.DB // nil before the first write
	database *os.File  // the file of db
	copy     *os.File
}

// loadMeta reads the meta store in the folder of a log.
func loadMeta(dir string, repaired func(damage error)) (*metaFiles, error) {
	found, err := readMeta(dir)
	if err != nil {
		return nil, err
	}
	m := &metaFiles{dir: dir, repaired: repaired, fromCopy: found.fromCopy, inOrder: found.inOrder, damage: found.damage}
	m.content.Store(&found.metaContent)
	return m, nil
}

// Load implements types.MetaStore.
func (m *metaFiles) Load(string) (state types.PersistentState, err error) {
	if encoded := m.content.Load().State; encoded != nil {
		if err := json.Unmarshal(encoded, &state); err != nil {
			return state, metaStoreDamaged(filepath.Join(m.dir, metadb.FileName), err.Error())
		}
	}
	return state, nil
}

// GetStable implements types.MetaStore.
func (m *metaFiles) GetStable(key []byte) ([]byte, error) {
	return bytes.Clone(m.content.Load().Stable[string(key)]), nil
}

// CommitState implements types.MetaStore.
func (m *metaFiles) CommitState(state types.PersistentState) error {
	encoded, err := json.Marshal(state)
	if err != nil {
		return err
	}
	return m.change(func(c *metaContent) { c.State = encoded })
}

// SetStable implements types.MetaStore.
func (m *metaFiles) SetStable(key, value []byte) error {
	return m.change(func(c *metaContent) {
		stable := map[string][]byte{}
		maps.Copy(stable, c.Stable)
		if stable[string(key)] = bytes.Clone(value); value == nil {
			delete(stable, string(key))
		}
		c.Stable = stable
	})
}

// change writes a changed content to both files.
func (m *metaFiles) change(edit func(*metaContent)) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.prepare(); err != nil {
		return err
	}
	next := *m.content.Load()
	edit(&next)
	if err := guarded(func() error { return writeDatabase(m.db, &next) }); err != nil {
		return err
	}
	return m.writeCopy(&next)
}

// prepare opens the files, and makes the database anew unless it has exactly the bytes that were written: bolt trusts its
// file. The caller holds mu.
func (m *metaFiles) prepare() error {
	if m.closed {
		return os.ErrClosed
	}
	if m.db == nil && m.inOrder {
		if err := m.open(); err != nil {
			return err
		}
	}
	if m.db != nil {
		if sum, err := checksumOf(m.database); err == nil && sum == m.content.Load().Database {
			return nil
		}
		m.damage = damagef("%s is damaged: its checksum is wrong", filepath.Join(m.dir, metadb.FileName))
	}
	return m.rewrite()
}

// rewrite makes both files from the content in memory. The caller holds mu.
func (m *metaFiles) rewrite() error {
	name, next := filepath.Join(m.dir, metadb.FileName), *m.content.Load()
	next.Generation++
	if err := os.RemoveAll(name + ".tmp"); err != nil {
		return err
	}
	db, err := bbolt.Open(name+".tmp", 0o600, nil)
	if err != nil {
		return err
	}
	if err := errors.Join(writeDatabase(db, &next), db.Close()); err != nil {
		return err
	}
	m.inOrder = false
	if err := errors.Join(m.closeFiles(), Rename(name+".tmp", name), m.open()); err != nil {
		return err
	}
	if err := errors.Join(m.writeCopy(&next), SyncDir(m.dir)); err != nil {
		return err
	}
	m.repaired(m.damage)
	m.damage = nil
	return nil
}

// open opens both files. The caller holds mu.
func (m *metaFiles) open() (err error) {
	keep := func(name string, flags int, mode os.FileMode) (_ *os.File, err error) {
		m.database, err = os.OpenFile(name, flags, mode)
		return m.database, err
	}
	if m.copy, err = os.OpenFile(filepath.Join(m.dir, metaCopyName), os.O_RDWR|os.O_CREATE, 0o600); err != nil {
		return err
	}
	if m.db, err = bbolt.Open(filepath.Join(m.dir, metadb.FileName), 0o600, &bbolt.Options{OpenFile: keep}); err != nil {
		return errors.Join(fmt.Errorf("open %s: %w", metadb.FileName, err), m.copy.Close())
	}
	return nil
}

// writeDatabase replaces the content of a database in one transaction, and notes that transaction in c.
func writeDatabase(db *bbolt.DB, c *metaContent) error {
	return db.Update(func(tx *bbolt.Tx) error {
		c.Tx = uint64(tx.ID())
		list := map[string][]byte{string(keySum): c.sum()}
		if c.State != nil {
			list[metadb.MetaKey] = c.State
		}
		return errors.Join(writeBucket(tx, metadb.MetaBucket, list), writeBucket(tx, metadb.StableBucket, c.Stable))
	})
}

func writeBucket(tx *bbolt.Tx, name string, values map[string][]byte) error {
	if tx.Bucket([]byte(name)) != nil {
		if err := tx.DeleteBucket([]byte(name)); err != nil {
			return err
		}
	}
	bucket, err := tx.CreateBucket([]byte(name))
	for key, value := range values {
		if err == nil {
			err = bucket.Put([]byte(key), value)
		}
	}
	return err
}

// writeCopy writes the copy of what the database has now, and makes that the content. The caller holds mu.
func (m *metaFiles) writeCopy(c *metaContent) (err error) {
	if c.Database, err = checksumOf(m.database); err != nil {
		return err
	}
	encoded, err := json.Marshal(c)
	if err != nil {
		return err
	}
	if _, err := m.copy.WriteAt(encodeRecord(encoded), 0); err != nil {
		return err
	}
	m.content.Store(c)
	return syncData(m.copy)
}

func checksumOf(file io.ReaderAt) (uint32, error) {
	sum := crc32.New(castagnoli)
	_, err := io.Copy(sum, io.NewSectionReader(file, 0, math.MaxInt64))
	return sum.Sum32(), err
}

// settle opens the files, and writes them again unless loadMeta has found them in order.
func (m *metaFiles) settle() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.prepare()
}

// scrub reads both files by their names, and writes them again unless they have what was written.
func (m *metaFiles) scrub() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	content := m.content.Load()
	encoded, err := json.Marshal(content)
	if err != nil || m.closed {
		return err
	}
	for name, isRight := range map[string]func([]byte) bool{
		metadb.FileName: func(file []byte) bool { return crc32.Checksum(file, castagnoli) == content.Database },
		metaCopyName:    func(file []byte) bool { return bytes.Equal(decodeRecord(file), encoded) },
	} {
		file, err := os.ReadFile(filepath.Join(m.dir, name))
		if err != nil && !isLost(err) {
			return err
		}
		if !isRight(file) {
			m.damage = damagef("%s is damaged or missing", filepath.Join(m.dir, name))
			return m.rewrite()
		}
	}
	return nil
}

// Close implements io.Closer.
func (m *metaFiles) Close() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.closed = true
	return m.closeFiles()
}

// closeFiles closes what open has opened. The caller holds mu.
func (m *metaFiles) closeFiles() error {
	db := m.db
	if m.db = nil; db == nil {
		return nil
	}
	return errors.Join(db.Close(), m.copy.Close())
}
