package filesync

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"syscall"

	"github.com/gofrs/flock"
)

// statePrefix starts the name of each state directory.
const statePrefix = ".grove-watch"

// kind is the type of a directory entry. The journal stores these values.
type kind string

const (
	kindAbsent    kind = ""
	kindFile      kind = "file"
	kindDirectory kind = "directory"
	kindOther     kind = "symbolic link or special file"
)

// entry is what a name should be on disk.
type entry struct {
	kind kind
	data []byte
	mode fs.FileMode // of a file; 0 keeps the mode, or gives a new file the default
}

// directory is a locked destination directory. All access goes through root, so no name or link leads outside.
type directory struct {
	root     *os.Root
	state    string // name of the state directory
	lock     *flock.Flock
	lockInfo fs.FileInfo
	journal  *journal
	complete bool // the files are known to hold no partial write, and nothing that has failed the check
	checked  bool // the files have passed the check since the directory was opened
	undoDue  bool // the last rollBack has failed
	restored bool // opening the directory has undone changes
}

// openDirectory creates a directory if it is missing, and locks its state directory.
func openDirectory(name, state string) (*directory, error) {
	if err := os.MkdirAll(name, 0o755); err != nil {
		return nil, err
	}
	root, err := os.OpenRoot(name)
	if err != nil {
		return nil, err
	}
	d := &directory{root: root, state: state, lock: flock.New(filepath.Join(name, state, "lock"), flock.SetFlag(os.O_RDWR))}
	if err := d.openState(); err != nil {
		d.close()
		return nil, err
	}
	return d, nil
}

func (d *directory) openState() error {
	if err := d.root.MkdirAll(d.state, 0o700); err != nil {
		return err
	}
	f, err := d.root.OpenFile(path.Join(d.state, "lock"), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	if d.lockInfo, err = f.Stat(); err != nil {
		return err
	}
	if locked, err := d.lock.TryLock(); err != nil {
		return err
	} else if !locked {
		return errors.New("another 'grove watch' already writes there")
	}
	if d.journal, err = readJournal(d.root, path.Join(d.state, "journal")); err != nil {
		return err
	}
	d.complete = d.journal.Checked
	d.restored, err = d.rollBack()
	return err
}

func (d *directory) close() {
	_, _ = d.lock.Close(), d.root.Close() // neither has data to flush
}

// replaced reports whether someone has removed or renamed the directory or its state directory.
func (d *directory) replaced() bool {
	info, err := os.Stat(d.lock.Path())
	return err != nil || !os.SameFile(info, d.lockInfo)
}

func (d *directory) temporary(i int) string { return fmt.Sprintf("%s/tmp/%d.tmp", d.state, i) }

func (d *directory) clearTemporary() error {
	name := path.Join(d.state, "tmp")
	if err := d.root.RemoveAll(name); err != nil {
		return err
	}
	return d.root.Mkdir(name, 0o700)
}

// path returns the name of an entry for the calls that root lacks.
func (d *directory) path(name string) string { return filepath.Join(d.root.Name(), name) }

// write executes a plan. If anything changes and hasCommand is true, the command becomes due. All data goes to temporary
// files first, so a full disk changes no file. A check, if there is one, runs when the files are in place. With a check, any
// failure undoes the changes.
func (d *directory) write(p *plan, hasCommand bool, check func() error) error {
	due := d.journal.Due || hasCommand && !p.empty()
	err := d.stageAll(p)
	if err == nil && check == nil {
		err = d.execute(p, due)
	} else if err == nil {
		err = d.executeChecked(p, due, check)
	}
	if err != nil {
		if _, undoErr := d.rollBack(); d.undoDue { // otherwise it only frees space, and the next failure tries again
			return undoErr
		}
	}
	return err
}

func (d *directory) execute(p *plan, due bool) error {
	checked := d.journal.Checked && p.empty()
	if err := d.journal.add(record{Owned: p.before, Due: due, Checked: checked}); err != nil {
		return err
	}
	d.complete = false
	if err := d.commit(p); err != nil {
		return err
	}
	d.complete = true
	return d.journal.add(record{Owned: p.after, Due: due, Checked: checked})
}

// executeChecked changes the journal only after the check, so that rollBack need not restore the journal.
func (d *directory) executeChecked(p *plan, due bool, check func() error) error {
	if err := d.prepareUndo(p); err != nil {
		return err
	}
	if err := d.commit(p); err != nil {
		return err
	}
	if err := check(); err != nil {
		d.complete = d.complete && !p.empty() // the command must not get files that have just failed
		return err
	}
	if err := d.journal.add(record{Owned: p.before, Due: due, Checked: d.journal.Checked}); err != nil {
		return err
	}
	if err := d.dropUndo(); err != nil {
		return err
	}
	d.complete, d.checked = true, true
	return errors.Join(d.journal.add(record{Owned: p.after, Due: due, Checked: true}), d.clearTemporary())
}

func (d *directory) stageAll(p *plan) error {
	for i, name := range p.create {
		if e := p.wanted[name]; e.kind == kindFile {
			if err := d.stage(d.temporary(i), e, name, p.found[name]); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
		}
	}
	return nil
}

// stage writes a temporary file, in a directory that only this user can enter. If old is not nil, it describes the file at
// name, and the temporary file gets its permissions.
func (d *directory) stage(temporary string, e entry, name string, old fs.FileInfo) error {
	mode, initial := e.mode, fs.FileMode(0o644)
	if mode != 0 || old != nil {
		initial = 0o600
	}
	if mode == 0 && old != nil {
		mode = old.Mode().Perm()
	}
	f, err := d.root.OpenFile(temporary, os.O_WRONLY|os.O_CREATE|os.O_EXCL, initial)
	if err != nil {
		return err
	}
	if old != nil {
		err = copyPermissions(f, d.path(name), old, mode)
	} else if mode != 0 {
		err = setMode(f, mode)
	}
	if err == nil {
		_, err = f.Write(e.data)
	}
	return errors.Join(err, f.Sync(), f.Close())
}

// setMode sets the mode of f, and fails on a file system that ignores modes.
func setMode(f *os.File, mode fs.FileMode) error {
	if err := f.Chmod(mode); err != nil {
		return err
	}
	info, err := f.Stat()
	if err == nil && info.Mode().Perm() != mode.Perm() {
		return fmt.Errorf("the file system does not store the mode %04o", mode.Perm())
	}
	return err
}

// mountPointError says what to do about a mount point that has to change.
func mountPointError(name string) error {
	return fmt.Errorf("%s is a mount point, which cannot be replaced or removed; mount the directory that contains it instead", name)
}

// commit makes the changes of a plan visible and durable.
func (d *directory) commit(p *plan) error {
	parents := map[string]bool{}
	for _, name := range p.remove {
		if err := d.root.Remove(name); err != nil {
			return err
		}
		delete(parents, name)
		parents[path.Dir(name)] = true
	}
	for i, name := range p.create {
		var err error
		if p.wanted[name].kind == kindFile {
			err = d.root.Rename(d.temporary(i), name)
		} else {
			err = d.root.Mkdir(name, 0o755)
		}
		if errors.Is(err, syscall.EBUSY) {
			return mountPointError(name)
		} else if err != nil {
			return err
		}
		parents[path.Dir(name)] = true
	}
	for name := range parents {
		if err := syncDirectory(d.root, name); err != nil {
			return err
		}
	}
	return nil
}
