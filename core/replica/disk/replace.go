package disk

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// A rescue replaces the contents of a data directory. It works inside the directory, which may be the root of a volume.
// It writes the new data into a subdirectory, moves the old data into another subdirectory, and moves the new data up.
// During the moves, the file unfinishedName keeps servers out, and tells the next rescue where to continue.
const (
	stagingName    = "rescue.new"
	keptPrefix     = "before-rescue-"
	progressFormat = "A rescue is moving the %s data. Delete nothing. The old data goes to %s\n"

	movesOld, movesNew = "old", "new"
)

// replacement is the progress of a rescue.
type replacement struct {
	dir    string
	phase  string // movesOld or movesNew; "" before the moves
	kept   string // the subdirectory for the old data
	rename func(from, to string) error
}

// readReplacement returns the progress of the rescue in a directory.
func readReplacement(dir string) replacement {
	r := replacement{dir: dir, rename: os.Rename}
	text, _ := os.ReadFile(filepath.Join(dir, unfinishedName)) // refuseUnfinished reports a file that cannot be read
	_, err := fmt.Sscanf(string(text), progressFormat, &r.phase, &r.kept)
	if err != nil || r.phase != movesOld && r.phase != movesNew {
		r.phase = ""
	}
	return r
}

// Replace replaces the contents of a data directory with what create writes into a new directory, and returns the directory
// that has the old contents. The entries that leave names stay in place. After an interruption, the next call completes
// the work. The caller holds the lock of the data directory.
func Replace(dir string, leave []string, create func(dir string) error) (kept string, err error) {
	r := readReplacement(dir)
	err = r.run(leave, create)
	return filepath.Join(dir, r.kept), err
}

func (r *replacement) run(leave []string, create func(dir string) error) error {
	staging := filepath.Join(r.dir, stagingName)
	if r.phase == "" {
		if err := r.prepare(staging, create); err != nil {
			return err
		}
	}
	if r.phase == movesOld {
		kept := filepath.Join(r.dir, r.kept)
		if err := WriteFile(filepath.Join(kept, "LOCK"), ""); err != nil { // commands recognize a data directory by this file
			return err
		}
		if err := r.move(r.dir, kept, leave); err != nil {
			return err
		}
		if err := r.enter(movesNew); err != nil {
			return err
		}
	}
	if err := r.move(staging, r.dir, nil); err != nil {
		return err
	}
	if err := errors.Join(os.Remove(filepath.Join(r.dir, unfinishedName)), SyncDir(r.dir)); err != nil {
		return err
	}
	return os.RemoveAll(staging)
}

// prepare writes the new data, and creates the directory for the old data.
func (r *replacement) prepare(staging string, create func(dir string) error) error {
	if err := refuseUnfinished(r.dir); err != nil {
		return err
	}
	if err := os.RemoveAll(staging); err != nil {
		return err
	}
	if err := create(staging); err != nil {
		return errors.Join(err, os.RemoveAll(staging))
	}
	for number := 1; ; number++ {
		r.kept = fmt.Sprint(keptPrefix, number)
		switch err := os.Mkdir(filepath.Join(r.dir, r.kept), 0o700); {
		case err == nil:
			return r.enter(movesOld)
		case !errors.Is(err, os.ErrExist):
			return err
		}
	}
}

// enter records the next phase, after the changes of the last phase are durable.
func (r *replacement) enter(phase string) error {
	if err := SyncDir(r.dir); err != nil {
		return err
	}
	r.phase = phase
	return WriteFile(filepath.Join(r.dir, unfinishedName), fmt.Sprintf(progressFormat, phase, r.kept))
}

// move moves the data of one directory into another. It overwrites nothing: a server that starts after an interruption
// writes node.id again before it refuses the directory.
func (r *replacement) move(from, to string, leave []string) error {
	entries, err := os.ReadDir(from)
	if err != nil {
		return err
	}
	leave = append([]string{"LOCK", "lost+found", unfinishedName, stagingName}, leave...)
	for _, entry := range entries {
		name := entry.Name()
		if _, err := os.Lstat(filepath.Join(to, name)); err == nil || slices.Contains(leave, name) || strings.HasPrefix(name, keptPrefix) {
			continue
		}
		if err := r.rename(filepath.Join(from, name), filepath.Join(to, name)); err != nil {
			return err
		}
	}
	return errors.Join(SyncDir(to), SyncDir(from))
}
