package http

import (
	"bytes"
	"context"
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// changeSeen is what has happened to one node.
type changeSeen struct {
	Kind    string `json:"kind"`
	Path    string `json:"path"`
	Version int32  `json:"version"`
	shown
	Withheld bool `json:"data_withheld,omitempty"`
}

// seen returns the changes that the caller may learn of, with the data that it wants and may read.
func (w *watching) seen(t *sdk.Transaction) (list []changeSeen, err error) {
	for i := range t.Changes {
		change, learns, reads := &t.Changes[i], true, true
		if change.Private {
			var node *sdk.Result
			if learns, node, err = w.mayLearn(change.Path); err != nil {
				return nil, err
			}
			reads = w.data && node != nil && mayRead(node, t, change)
		}
		if !learns {
			continue
		}
		seen := changeSeen{Kind: change.Kind.String(), Path: change.Path, Version: change.Version}
		if w.data && (change.Kind == sdk.Created || change.Kind == sdk.Changed) {
			if seen.Withheld = !reads; reads {
				seen.shown = show(change.Data, false)
			}
		}
		list = append(list, seen)
	}
	return list, nil
}

// mayLearn reports whether the caller may know of a node that is private: it can read the node, or the node is
// gone and it can list the children of its parent. If it can read the node, mayLearn also returns the node.
func (c *call) mayLearn(path string) (may bool, node *sdk.Result, err error) {
	ctx, cancel := context.WithTimeout(c.r.Context(), answerTimeout)
	defer cancel()
	err = c.until(ctx).as(func(s *caller) error {
		m, err := s.do(ctx, &sdk.Op{Kind: sdk.OpGetData, Path: path})
		if err == nil && m.Code == sdk.OK {
			node = &m.Result
		}
		if parent, _ := sdk.SplitPath(path); err == nil && m.Code == sdk.CodeNoNode && parent != "" {
			m, err = s.do(ctx, &sdk.Op{Kind: sdk.OpGetData, Path: parent})
		}
		may = err == nil && m.Code == sdk.OK
		return err
	})
	return may, node, err
}

// mayRead reports whether a caller that can read a node now may read the data of an earlier change: the node still has that
// data, or it is the same node with its first ACL.
func mayRead(now *sdk.Result, t *sdk.Transaction, change *sdk.Change) bool {
	switch {
	case bytes.Equal(now.Data, change.Data):
		return true
	case now.Stat.Aversion != 0 || now.Stat.Czxid > t.Zxid:
		return false
	}
	return now.Stat.Czxid < t.Zxid ||
		!slices.ContainsFunc(t.Changes, func(c sdk.Change) bool { return c.Kind == sdk.Deleted && c.Path == change.Path })
}
