package filesync

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/data/render"
	"github.com/grove-coordination/grove/sdk"
)

// Print writes the rendering of the template to out, and uses no files. With once, it ends after the first update. Otherwise
// it writes each rendering that differs from the last, and warns about those that fail.
func (s *Sync) Print(ctx context.Context, out io.Writer, once bool) (failed error) {
	w := &writer{Sync: s, touched: map[string]bool{}, warned: map[string]string{}}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var last []byte
	ended := false
	err := s.Follow(ctx, func(u Update) error {
		w.apply(u)
		clear(w.touched)
		var data []byte
		if failed = w.checkReadable(ctx); failed == nil {
			data, failed = w.render(ctx)
		}
		if failed != nil && !once {
			s.Warn(failed.Error())
			return nil
		}
		if failed == nil && !bytes.Equal(data, last) {
			_, failed = out.Write(data)
		}
		last, ended = data, once || failed != nil
		if ended {
			stop()
		}
		return ctx.Err()
	})
	if ended {
		return failed
	}
	return err
}

func (w *writer) render(ctx context.Context) ([]byte, error) {
	data, err := w.Template.Render(ctx, templateTree{w.tree, w.AllowIncomplete}, w.Warn)
	switch {
	case errors.Is(err, render.ErrNoRoot):
		err = fmt.Errorf("%s: %w; create it, or pass --allow-incomplete to render an empty node", w.Root, sdk.CodeNoNode)
	case err == nil && !w.tree.has("."):
		w.warnOnce(".", "does not exist, so the template gets an empty node")
	}
	return data, err
}

// templateTree is a tree as a template gets it.
type templateTree struct {
	*tree
	alwaysRoot bool // a missing root counts as an empty node
}

// Root implements render.Tree.
func (t templateTree) Root() string { return t.root }

// Has implements render.Tree.
func (t templateTree) Has(name string) bool { return t.has(name) || t.alwaysRoot && name == "." }

// Data implements render.Tree.
func (t templateTree) Data(name string) []byte { return t.data[name] }

// Children implements render.Tree.
func (t templateTree) Children(name string) []string {
	return slices.Sorted(maps.Keys(t.children[name]))
}
