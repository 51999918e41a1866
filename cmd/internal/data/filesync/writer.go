package filesync

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
)

// writer turns the changes of a tree into changes of a directory.
type writer struct {
	*Sync
	dir        *directory
	hidden     func(context.Context, string) (bool, error)
	tree       *tree             // nil before the first update
	touched    map[string]bool   // names to compare in the next write
	checkAll   bool              // the next write compares all names
	warned     map[string]string // the last warning about each name
	rejected   rejection         // the zero value after a successful write
	version    int64             // of the tree
	unreadable []string          // of the last update
	last       *Result           // the last argument of Sync.Result
}

func newWriter(s *Sync) (*writer, error) {
	w := &writer{Sync: s, touched: map[string]bool{}, warned: map[string]string{}}
	if err := w.open(); err != nil {
		return nil, fmt.Errorf("cannot write %s: %w", s.Into, err)
	}
	return w, nil
}

// open opens the directory, unless it is open and still in its place.
func (w *writer) open() error {
	if w.dir != nil && !w.dir.replaced() {
		return nil
	}
	if w.Template != nil {
		_, file := filepath.Split(w.Into)
		if info, err := os.Stat(w.Into); file == "" || err == nil && !info.Mode().IsRegular() {
			return errors.New("with --template, --into must name a regular file")
		}
	}
	dir, err := openDirectory(locate(w.Into, w.Template != nil))
	if err != nil {
		return err
	}
	if dir.restored {
		w.Warn(restoredWarning(w.Into))
	}
	if w.dir != nil {
		dir.journal.Due = dir.journal.Due || w.dir.journal.Due
		w.close()
	}
	w.dir, w.checkAll = dir, true
	return nil
}

// locate returns the directory that holds the files of Sync.Into, and the name of its state directory.
func locate(into string, template bool) (dir, state string) {
	if template {
		return filepath.Dir(into), statePrefix + "-" + filepath.Base(into) + ".state"
	}
	return into, statePrefix
}

func (w *writer) close() { w.dir.close() }

func (w *writer) apply(u Update) {
	w.version, w.hidden, w.unreadable = u.Version, u.Hidden, u.Unreadable
	if u.Fresh {
		w.tree, w.checkAll = newTree(w.Root), true
	}
	for _, c := range u.Changes {
		w.tree.apply(c, w.touched)
	}
}

// write brings the files up to date. After a failure, the next call compares all files.
func (w *writer) write(ctx context.Context) (report Report, err error) {
	defer func() {
		w.touched, w.checkAll = map[string]bool{}, err != nil
		if err != nil {
			err = fmt.Errorf("cannot update %s: %w", w.Into, err)
		}
	}()
	if w.dir.undoDue && !w.dir.replaced() {
		if _, err := w.dir.rollBack(); err != nil {
			return report, err
		}
	}
	if err := w.checkReadable(ctx); err != nil {
		return report, err
	}
	if err := w.open(); err != nil {
		return report, err
	}
	if w.Template != nil {
		return w.writeTemplate(ctx)
	}
	wanted, err := w.entries()
	if err != nil {
		return report, err
	}
	if err := w.keepHidden(ctx, wanted); err != nil {
		return report, err
	}
	return w.put(ctx, wanted)
}

func (w *writer) writeTemplate(ctx context.Context) (Report, error) {
	name := filepath.Base(w.Into)
	if err := w.trackSources(ctx, name); err != nil {
		return Report{}, err
	}
	data, err := w.render(ctx)
	if err != nil {
		return Report{}, err
	}
	return w.put(ctx, map[string]entry{name: {kindFile, data, w.Modes.Of(name)}})
}

// entries returns the wanted entries for the names that may differ.
func (w *writer) entries() (map[string]entry, error) {
	if w.checkAll {
		w.tree.addNames(".", w.touched)
		for name := range w.dir.journal.Owned {
			for ; name != "."; name = path.Dir(name) {
				w.touched[name] = true
			}
		}
	}
	wanted := map[string]entry{}
	for _, name := range slices.Sorted(maps.Keys(w.touched)) {
		e, err := w.tree.entry(name)
		switch {
		case err != nil:
			if err := w.leaveOut(name, err); err != nil {
				return nil, err
			}
		case e.kind != kindAbsent:
			delete(w.warned, name)
		}
		if name != "." {
			e.mode = w.Modes.Of(name)
			wanted[name] = e
		}
	}
	return wanted, nil
}

// leaveOut refuses a change in which the files would lack a node. With AllowIncomplete, it warns.
func (w *writer) leaveOut(name string, reason error) error {
	if !w.AllowIncomplete {
		return fmt.Errorf("%s: %w, or pass --allow-incomplete to write the rest", path.Join(w.Root, name), reason)
	}
	w.warnOnce(name, "is not written: "+reason.Error())
	return nil
}

func (w *writer) warnOnce(name, message string) {
	if w.warned[name] != message {
		w.warned[name] = message
		w.Warn(path.Join(w.Root, name) + " " + message)
	}
}

// commandDue reports whether the command has to run, and the files are fit for it.
func (w *writer) commandDue() bool {
	return w.Command != nil && w.dir.journal.Due && w.dir.complete && !w.dir.undoDue
}

// runCommand runs the command if it is due.
func (w *writer) runCommand(ctx context.Context) error {
	if !w.commandDue() {
		return nil
	}
	if err := w.run(ctx, w.Command); err != nil {
		return err
	}
	if err := w.dir.journal.add(record{Checked: w.dir.journal.Checked}); err != nil {
		w.dir.journal.Due = false
		w.Warn(fmt.Sprintf("the command may run again after a restart: %v", err))
	}
	return nil
}
