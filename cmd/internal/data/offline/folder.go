package offline

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/data/backupkey"
	"github.com/grove-coordination/grove/core/replica/disk"
)

var _ point = (*folder)(nil)

// point is what a data folder or a saved file holds: a state, and what came after it.
type point interface {
	about() Head
	snapshot() (io.ReadCloser, error)       // the state; nil when the log has everything. Once, and first
	entries() iter.Seq2[disk.Stored, error] // behind the state
	Close() error
}

// folder is a data folder that is held.
type folder struct {
	*disk.Folder
	lock io.Closer
	head Head
	id   string // of its newest snapshot that is whole; "" for none

	damaged []error // its other snapshots, newest first, and then the other damage that has cost no data
}

// openFolder opens a folder at its newest snapshot that is whole.
func openFolder(dir string, keys backupkey.Keys) (*folder, error) {
	f, err := openLog(dir, keys)
	if err != nil {
		return nil, err
	}
	if err := f.look(dir); err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", dir, err), f.Close())
	}
	return f, nil
}

// openLog opens a folder of which only the log is looked at.
func openLog(dir string, keys backupkey.Keys) (*folder, error) {
	lock, err := hold(dir, 0)
	if err != nil {
		return nil, err
	}
	f := &folder{lock: lock}
	if f.Folder, err = disk.OpenEncryptedFolder(dir, keys.DataRing().Cipher()); err != nil {
		return nil, errors.Join(adviseKeyFlags(err, keys), lock.Close())
	}
	return f, nil
}

// hold locks a data folder. It does not wait for a server that uses it.
func hold(dir string, flags int) (io.Closer, error) {
	lock, err := disk.Lock(dir, flags)
	switch {
	case errors.Is(err, disk.ErrLocked):
		return nil, fmt.Errorf("%s %w", dir, ErrHeld)
	case errors.Is(err, os.ErrNotExist):
		backups, _ := fs.Glob(os.DirFS(dir), "*.grove") // the pattern is valid
		if len(backups) > 0 {
			return nil, fmt.Errorf("%s is not the data directory of a server: name one of the backups in it", dir)
		}
		return nil, fmt.Errorf("%s is not the data directory of a server: there is no LOCK in it", dir)
	case err != nil:
		return nil, err
	}
	return lock, nil
}

// look learns what the folder holds.
func (f *folder) look(dir string) error {
	node, err := os.ReadFile(filepath.Join(dir, "node.id"))
	if err != nil {
		return err
	}
	f.head = Head{Node: strings.TrimSpace(string(node)), Saved: time.Now().UTC(), FromEncrypted: f.IsEncrypted()}
	if f.Cluster != 0 {
		f.head.Cluster = f.Cluster.String()
	}
	kept, err := f.Snapshots()
	for _, k := range kept {
		switch {
		case k.Err != nil:
			f.damaged = append(f.damaged, k.Err)
		case f.id == "":
			f.id, f.head.Index, f.head.Term = k.ID, k.Index, k.Term
		}
	}
	other, otherErr := f.Damage()
	f.damaged = append(f.damaged, other...)
	return errors.Join(err, otherErr)
}

func (f *folder) about() Head { return f.head }

func (f *folder) snapshot() (io.ReadCloser, error) {
	if f.id == "" {
		return nil, nil
	}
	return f.OpenSnapshot(f.id)
}

func (f *folder) entries() iter.Seq2[disk.Stored, error] {
	return f.joined(f.Entries(f.head.Index + 1))
}

// joined are entries, or an error when they do not begin where the snapshot that is whole ends.
func (f *folder) joined(entries iter.Seq2[disk.Stored, error]) iter.Seq2[disk.Stored, error] {
	return func(yield func(disk.Stored, error) bool) {
		var gap error
		begun := false
		for s, err := range entries {
			if !begun && err == nil && s.Index > f.head.Index+1 {
				gap = fmt.Errorf("%w: %sthe log begins with entry %d, and what is whole before it ends with %d. %s",
					disk.ErrDamaged, f.complaints(), s.Index, f.head.Index, disk.RecoveryAdvice)
			}
			if begun = true; gap != nil && err == nil {
				continue // the error at the end names the file
			}
			if !yield(s, err) || err != nil {
				return
			}
		}
		if gap != nil {
			yield(disk.Stored{}, gap)
		}
	}
}

// complaints are what is wrong with the snapshots, before something else that is.
func (f *folder) complaints() (all string) {
	for _, err := range f.damaged {
		all += err.Error() + "; "
	}
	return all
}

// whole is an error when something is damaged that nothing depends on.
func (f *folder) whole() error {
	switch {
	case f.damaged == nil:
		return nil
	case f.id == "":
		return fmt.Errorf("%sthe log has everything: nothing is lost, and a server begins with that", f.complaints())
	}
	return fmt.Errorf("%ssnapshot %s is whole, and the log has what came after it: nothing is lost, and a server begins with that", f.complaints(), f.id)
}

// Close lets go of the folder.
func (f *folder) Close() error { return errors.Join(f.Folder.Close(), f.lock.Close()) }

// ErrHeld says that a server uses the data folder.
var ErrHeld = errors.New("is held by a server that runs: stop it first")
