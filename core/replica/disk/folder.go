package disk

import (
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/gofrs/flock"
	"github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/metadb"

	"github.com/grove-coordination/grove/core/replica/cluster"
)

// Folder reads the log and the snapshots of a stopped node and changes nothing. The caller locks the data folder, and is
// the only one to use the Folder.
type Folder struct {
	Cluster cluster.ID // 0 before the node belonged to a cluster
	Term    uint64     // the newest that this node has seen

	meta      *metaFiles
	labels    labels
	check     checker
	snapshots snapshotFolder
	survey    *survey // nil until it is needed
}

// Snapshot describes a snapshot in a folder.
type Snapshot struct {
	ID          string
	Index, Term uint64 // of the last entry that it covers
	Size        int64  // bytes of its file
	Members     []cluster.Member
	Err         error // it is damaged and cannot be used; Index and Term are those of its name. nil: it is valid
}

// ErrNoLog is in the error of OpenFolder when the folder does not hold the log of a node.
var ErrNoLog = errors.New("the folder holds no log of a node")

// OpenFolder opens the data folder of a stopped node. It must be closed.
func OpenFolder(dir string) (*Folder, error) { return OpenEncryptedFolder(dir, nil) }

// OpenEncryptedFolder is OpenFolder for a folder that may be encrypted. The cipher may be nil.
func OpenEncryptedFolder(dir string, cipher Cipher) (*Folder, error) {
	if err := refuseUnfinished(dir); err != nil {
		return nil, err
	}
	meta, err := loadMeta(logDir(dir), nil)
	if err != nil {
		return nil, err
	}
	return openFolder(dir, meta, cipher)
}

func openFolder(dir string, meta *metaFiles, cipher Cipher) (_ *Folder, err error) {
	f := &Folder{meta: meta}
	if f.meta.content.Load().Tx == 0 {
		if id, _ := readMarker(dir); id != 0 {
			return nil, metaStoreDamaged(filepath.Join(logDir(dir), metadb.FileName), "it is missing")
		}
		return nil, fmt.Errorf("%s: %w: %w", dir, ErrNoLog, os.ErrNotExist)
	}
	f.snapshots.dir = filepath.Join(dir, snapshotDir)
	if f.snapshots.encryption, err = readEncryption(f.meta, cipher, dir); err != nil {
		return nil, err
	}
	f.labels.dir, f.labels.meta = dir, f.meta
	f.check = checker{vfs: fs.New(), meta: f.meta, dir: logDir(dir)}
	_, labelErr := f.labels.read()
	id, idErr := readNumber(f.meta, keyCluster)
	f.Cluster = cluster.ID(id)
	f.Term, err = readNumber(f.meta, keyCurrentTerm)
	if err = errors.Join(err, labelErr, idErr, f.check.load()); err != nil {
		return nil, err
	}
	return f, nil
}

// IsEncrypted reports whether the folder has data that needs a key.
func (f *Folder) IsEncrypted() bool {
	keys := f.snapshots.encryption.keys
	return len(keys) > 1 || keys[0] != ""
}

// Close closes the files.
func (f *Folder) Close() error { return f.meta.Close() }

// Snapshots lists the snapshots, newest first. Damaged ones have an Err.
func (f *Folder) Snapshots() (list []Snapshot, err error) {
	found, err := f.snapshots.list()
	for _, l := range found {
		s := Snapshot{ID: l.id, Index: l.last.index, Term: l.last.term, Err: l.damage}
		if s.Err == nil {
			s.Err = f.snapshots.check(l.id, nil)
		}
		if s.Err == nil {
			s.Size, s.Members = l.meta.Size, cluster.Members(l.meta.Configuration)
		}
		list = append(list, s)
	}
	return list, err
}

// OpenSnapshot gives the bytes that the state machine wrote, after comparing the checksum of all of them. The caller closes
// the reader.
func (f *Folder) OpenSnapshot(id string) (io.ReadCloser, error) {
	_, r, err := f.snapshots.open(id, nil)
	if err != nil {
		return nil, err
	}
	content, err := DecompressSnapshot(r)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("snapshot %s: %w", id, err), r.Close())
	}
	return readCloser{content, r}, nil
}

// Entries gives the entries of the log from an index on. It leaves out a damaged part that the newest intact snapshot
// covers, and all before it. At other damage it ends with ErrDamaged.
func (f *Folder) Entries(from uint64) iter.Seq2[Stored, error] {
	return func(yield func(Stored, error) bool) {
		if err := f.look(); err != nil {
			yield(Stored{}, err)
			return
		}
		for entry, err := range f.check.decrypted(max(from, f.survey.kept.first), f.snapshots.encryption) {
			if err != nil {
				yield(Stored{}, err)
				return
			}
			if !yield(storedOf(detached(entry)), nil) {
				return
			}
		}
		if f.survey.loss != nil {
			yield(Stored{}, refusal(f.survey.loss))
		}
	}
}

// Damage returns the damage outside the snapshots that has cost no data. A node repairs it when it starts.
func (f *Folder) Damage() (list []error, err error) {
	wrong, err := f.labels.compare()
	if err = errors.Join(err, f.look()); err != nil {
		return nil, err
	}
	list = []error{f.meta.damage, f.check.endDamage}
	if f.survey.loss == nil {
		list = append(list, f.survey.logDamage)
	}
	for _, name := range slices.Sorted(maps.Keys(wrong)) {
		list = append(list, labelDamage(name, wrong[name]))
	}
	return slices.DeleteFunc(list, func(err error) bool { return err == nil }), nil
}

func (f *Folder) look() (err error) {
	if f.survey == nil {
		f.survey, err = takeSurvey(&f.check, &f.snapshots)
	}
	return err
}

// readCloser closes a reader and the file below it.
type readCloser struct {
	io.ReadCloser
	file io.Closer
}

// Close implements io.Closer.
func (r readCloser) Close() error { return errors.Join(r.ReadCloser.Close(), r.file.Close()) }

// ErrLocked is returned when another process uses a data folder.
var ErrLocked = errors.New("another process uses the folder")

// Lock makes this process the only one that uses a data folder, until the lock is closed or the process ends. With flags
// os.O_CREATE a new folder gets its lock file; with 0 a folder without one is os.ErrNotExist.
func Lock(dir string, flags int) (*flock.Flock, error) {
	lock := flock.New(filepath.Join(dir, "LOCK"), flock.SetFlag(os.O_RDWR|flags), flock.SetPermissions(0o600))
	locked, err := lock.TryLock()
	if err == nil && !locked {
		err = ErrLocked
	}
	if err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return lock, nil
}
