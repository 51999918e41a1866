package disk

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"math"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/types"
	"go.etcd.io/bbolt"
)

var _ types.MetaStore = (*metaFiles)(nil)

// metaFiles is raft-wal's meta store, in the two files that metacontent.go describes. It answers reads from memory, and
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
