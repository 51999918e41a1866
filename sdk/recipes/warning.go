package recipes

import (
	"fmt"
	"log/slog"
)

// LayoutError describes a contender whose node has another layout than that of the recipe. The recipe waits for it, but a
// program that uses Curator or kazoo may not wait for the recipe. It is a warning: no call fails with it.
type LayoutError struct {
	Node   string // path of the contender's node
	Layout Layout // of that node
}

// Error implements error.
func (e *LayoutError) Error() string {
	library := "Curator"
	if e.Layout == Kazoo {
		library = "kazoo"
	}
	return fmt.Sprintf("%s has another layout, one of %s: such a program may not wait for this one", e.Node, library)
}

// layoutWarning warns once. One goroutine at a time uses it.
type layoutWarning struct {
	warn   func(*LayoutError) // if nil, the warning goes to slog.Default
	raised bool
}

func (w *layoutWarning) raise(node string, layout Layout) {
	if w.raised {
		return
	}
	w.raised = true
	if err := (&LayoutError{Node: node, Layout: layout}); w.warn != nil {
		w.warn(err)
	} else {
		slog.Warn(err.Error())
	}
}
