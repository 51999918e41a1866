package http

import (
	"context"

	"github.com/grove-coordination/grove/sdk"
)

// changeSeen is what has happened to one node.
type changeSeen struct {
	Kind    string `json:"kind"`
	Path    string `json:"path"`
	Version int32  `json:"version"`
	shown
}

// seen returns the changes that the caller may learn of, with the data if it wants that.
func (w *watching) seen(t *sdk.Transaction) (list []changeSeen, err error) {
	for i := range t.Changes {
		change := &t.Changes[i]
		unchecked := change.Private && !w.filtered // a program has wrapped the host in a type that is no sdk.IdentityReader
		if unchecked {
			may, err := w.mayLearn(change.Path)
			if err != nil {
				return nil, err
			}
			if !may {
				continue
			}
		}
		seen := changeSeen{Kind: change.Kind.String(), Path: change.Path, Version: change.Version}
		if w.data && !unchecked && (change.Kind == sdk.Created || change.Kind == sdk.Changed) {
			seen.shown = show(change.Data, false)
		}
		list = append(list, seen)
	}
	return list, nil
}

// mayLearn reports whether the caller may know of a private node: it can read the node, or the node is gone and it can list
// the children of its parent.
func (c *call) mayLearn(path string) (may bool, err error) {
	ctx, cancel := context.WithTimeout(c.r.Context(), answerTimeout)
	defer cancel()
	err = c.until(ctx).as(func(s *caller) error {
		m, err := s.do(ctx, &sdk.Op{Kind: sdk.OpGetData, Path: path})
		if parent, _ := sdk.SplitPath(path); err == nil && m.Code == sdk.CodeNoNode && parent != "" {
			m, err = s.do(ctx, &sdk.Op{Kind: sdk.OpGetData, Path: parent})
		}
		may = err == nil && m.Code == sdk.OK
		return err
	})
	return may, err
}
