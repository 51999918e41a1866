package filesync

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// errUnreadable is the reason to leave out a node that the login may not read.
var errUnreadable = fmt.Errorf("%w; grant the permission to read it", sdk.CodeNoAuth)

// checkReadable returns an error if the files must stay because a node is unreadable, or because the root is missing, as
// with a wrong path or an empty cluster. For a template, render decides about a missing root.
func (w *writer) checkReadable(ctx context.Context) error {
	if !w.tree.has(".") {
		switch hidden, err := w.hidden(ctx, w.Root); {
		case err != nil:
			return err
		case hidden:
			return fmt.Errorf("%s: %w", w.Root, sdk.CodeNoAuth)
		case w.Template == nil:
			return fmt.Errorf("%s: %w", w.Root, sdk.CodeNoNode)
		}
	}
	for i := 0; i < len(w.unreadable) && !w.AllowIncomplete; i++ {
		if hidden, err := w.hidden(ctx, w.unreadable[i]); err != nil { // the deletion of that node causes no update
			return err
		} else if hidden {
			return w.leaveOut(strings.TrimPrefix(w.unreadable[i], w.Root), errUnreadable)
		}
	}
	return nil
}

// keepHidden changes wanted so that the files stay whose nodes the login may no longer read.
func (w *writer) keepHidden(ctx context.Context, wanted map[string]entry) error {
	for _, name := range slices.Backward(slices.Sorted(maps.Keys(wanted))) {
		if wanted[name].kind != kindAbsent || w.tree.has(name) {
			continue
		}
		hidden := false
		if w.dir.journal.Owned[name] != kindAbsent && w.onDisk(name) {
			var err error
			if hidden, err = w.hidden(ctx, path.Join(w.Root, name)); err != nil {
				return err
			}
		}
		if !hidden {
			delete(w.warned, name)
			continue
		}
		if !w.AllowIncomplete {
			return w.leaveOut(name, errUnreadable)
		}
		w.warnOnce(name, "is no longer readable with this login, so its last copy stays")
		delete(wanted, name)
		for parent := path.Dir(name); parent != "."; parent = path.Dir(parent) {
			wanted[parent] = entry{kind: kindDirectory}
		}
	}
	return nil
}

// trackSources records the nodes that a template gets. It fails if the file exists and an earlier node is now hidden.
func (w *writer) trackSources(ctx context.Context, file string) error {
	j, present, changes := w.dir.journal, map[string]bool{}, map[string]bool{}
	for name := range w.tree.data {
		source := path.Join(w.Root, name)
		present[source] = true
		if !j.Sources[source] {
			changes[source] = true
		}
	}
	for _, source := range slices.Sorted(maps.Keys(j.Sources)) {
		if present[source] {
			continue
		}
		changes[source] = false
		if !strings.HasPrefix(source+"/", strings.TrimSuffix(w.Root, "/")+"/") || !w.onDisk(file) {
			continue
		}
		if hidden, err := w.hidden(ctx, source); err != nil {
			return err
		} else if hidden {
			return fmt.Errorf("%s is no longer readable with this login (delete the file to render it without that node)", source)
		}
	}
	return j.add(record{Sources: changes, Due: j.Due, Checked: j.Checked})
}

func (w *writer) onDisk(name string) bool {
	_, err := w.dir.root.Lstat(name)
	return !errors.Is(err, fs.ErrNotExist)
}
