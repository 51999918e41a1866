package filesync

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"syscall"
)

// step is the change of one name, as the undo log stores it.
type step struct {
	Name    string `json:"name"`
	Was     kind   `json:"was,omitempty"`
	Becomes kind   `json:"becomes,omitempty"`
	Staged  int    `json:"staged,omitempty"` // the number of the temporary file, if a file replaces a file
}

// Recover puts the last good files back if a watcher has died during a check. Otherwise it touches nothing. A Sync does the
// same when it starts, so Recover is for a caller that may fail before that.
func Recover(into string, template bool, warn func(string)) error {
	name, state := locate(into, template)
	if _, err := os.Lstat(filepath.Join(name, state, undoLogName)); err != nil {
		return nil // a Sync reports a directory that it cannot use
	}
	d, err := openDirectory(name, state)
	if err != nil {
		return fmt.Errorf("cannot write %s: %w", into, err)
	}
	defer d.close()
	if d.restored {
		warn(restoredWarning(into))
	}
	return nil
}

func restoredWarning(into string) string {
	return "put the last good files back into " + into + ", because the last watcher ended before its check had passed"
}

const undoLogName = "tmp/undo" // in the state directory

// undoLog returns the name of the undo log. The log exists while the directory may contain changes that have not passed the
// check. It lies among the temporary files, with the saved entries.
func (d *directory) undoLog() string { return path.Join(d.state, undoLogName) }

// saved returns the name of the old entry of a step.
func (d *directory) saved(i int) string { return fmt.Sprintf("%s/tmp/%d.old", d.state, i) }

// steps returns the changes of a plan, parents first.
func (p *plan) steps() []step {
	names := slices.Concat(p.remove, p.create)
	slices.Sort(names)
	var steps []step
	for _, name := range slices.Compact(names) {
		s := step{Name: name, Was: kindOf(p.found[name]), Becomes: p.wanted[name].kind}
		if p.removed[name] != nil {
			s.Was = kindOf(p.removed[name])
		}
		s.Staged, _ = slices.BinarySearch(p.create, name)
		steps = append(steps, s)
	}
	return steps
}

// prepareUndo durably saves all that a plan replaces or removes, and then writes the undo log.
func (d *directory) prepareUndo(p *plan) error {
	steps := p.steps()
	for i, s := range steps {
		if s.Was != kindAbsent {
			if err := d.save(s.Name, d.saved(i)); err != nil {
				return fmt.Errorf("cannot save %s: %w", s.Name, err)
			}
		}
	}
	data, err := json.Marshal(steps)
	if err != nil {
		return err
	}
	log := d.undoLog()
	if err := d.stage(log+".tmp", entry{data: data}, "", nil); err != nil {
		return err
	}
	if err := errors.Join(syncDirectory(d.root, path.Dir(log)), syncDirectory(d.root, d.state), syncDirectory(d.root, ".")); err != nil {
		return err
	}
	if err := d.root.Rename(log+".tmp", log); err != nil {
		return err
	}
	return syncDirectory(d.root, path.Dir(log))
}

// save links a file, or else copies it. For a directory, it makes an empty directory with the same permissions.
func (d *directory) save(name, saved string) error {
	info, err := d.root.Lstat(name)
	if err != nil {
		return err
	}
	if info.IsDir() {
		if err := d.root.Mkdir(saved, 0o700); err != nil {
			return err
		}
		f, err := d.root.Open(saved)
		if err != nil {
			return err
		}
		defer f.Close()
		return copyPermissions(f, d.path(name), info, info.Mode()&(fs.ModePerm|fs.ModeSetgid|fs.ModeSticky))
	}
	if d.root.Link(name, saved) == nil {
		return nil
	}
	data, err := d.root.ReadFile(name)
	if err != nil {
		return err
	}
	return d.stage(saved, entry{data: data}, name, info)
}

// dropUndo makes the changes final.
func (d *directory) dropUndo() error {
	if err := d.root.Remove(d.undoLog()); err != nil {
		return err
	}
	return syncDirectory(d.root, path.Dir(d.undoLog()))
}

// rollBack undoes the changes in the undo log, if there is a log, and deletes the temporary files. It accepts steps that
// were never made or are already undone, so it can follow a crash at any point, also in rollBack itself.
func (d *directory) rollBack() (undone bool, err error) {
	data, err := d.root.ReadFile(d.undoLog())
	if isAbsent(err) {
		return false, d.clearTemporary()
	}
	var steps []step
	if err == nil {
		err = json.Unmarshal(data, &steps)
	}
	if err == nil {
		err = d.undo(steps)
	}
	if err == nil {
		err = d.dropUndo()
	}
	if d.undoDue = err != nil; d.undoDue {
		return false, fmt.Errorf("cannot put the last good files back (%s lists them): %w", d.path(d.undoLog()), err)
	}
	return len(steps) > 0, d.clearTemporary()
}

// undo restores as much as it can, and returns the first error.
func (d *directory) undo(steps []step) (first error) {
	note := func(err error) {
		if first == nil {
			first = err
		}
	}
	parents := map[string]bool{}
	for _, s := range slices.Backward(steps) {
		parents[path.Dir(s.Name)] = true
		note(d.removeAdded(s))
	}
	for i, s := range steps {
		note(d.restore(s, d.saved(i)))
	}
	for name := range parents {
		if err := syncDirectory(d.root, name); !isAbsent(err) {
			note(err)
		}
	}
	return first
}

// removeAdded removes the entry that a step has added. A new directory in which someone else has put a file stays, unless it
// is in the way of the old file.
func (d *directory) removeAdded(s step) error {
	now, err := d.kindAt(s.Name)
	if err != nil || now == kindAbsent || now != s.Becomes || now == s.Was {
		return err
	}
	if err := d.root.Remove(s.Name); s.Was != kindAbsent || !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}

// restore puts the old entry of a step back, if the step has removed or replaced that entry.
func (d *directory) restore(s step, saved string) error {
	if k, err := d.kindAt(saved); err != nil || k == kindAbsent {
		return err
	}
	now, err := d.kindAt(s.Name)
	if err != nil {
		return err
	}
	if now == s.Was {
		if staged, err := d.kindAt(d.temporary(s.Staged)); err != nil || s.Becomes != s.Was || staged != kindAbsent {
			return err
		}
	}
	if err := d.root.MkdirAll(path.Dir(s.Name), 0o755); err != nil { // someone may have removed it since a crash
		return err
	}
	return d.root.Rename(saved, s.Name)
}

func (d *directory) kindAt(name string) (kind, error) {
	info, err := d.root.Lstat(name)
	if isAbsent(err) {
		return kindAbsent, nil
	}
	return kindOf(info), err
}

func isAbsent(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
}
