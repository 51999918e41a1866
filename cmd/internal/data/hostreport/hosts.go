package hostreport

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// State says where a host stands with a change.
type State string

// These are the states of a host.
const (
	Current State = "current" // it has applied the change, or a later change
	Behind  State = "behind"  // it has not answered yet
	Failing State = "failing" // its attempt at the change, or at a later change, has failed
	Unknown State = "unknown" // the reader may not read the host's subtree
	Gone    State = "gone"    // it has left during a Wait without an answer
)

// Host is one registration.
type Host struct {
	Record
	Node  string `json:"node"` // the name of the member
	State State  `json:"state"`

	created int64 // the zxid of the registration
}

// list reads the hosts of a group, and the names of its other members. It fails if the login may not read a member.
func list(ctx context.Context, c *client.Client, group string) (hosts []Host, others []string, err error) {
	for after := ""; ; {
		page, err := c.Do(ctx, sdk.Op{Kind: sdk.OpListChildren, Path: group, After: after})
		if errors.Is(err, sdk.CodeNoNode) {
			return hosts, others, nil
		}
		if err != nil {
			return nil, nil, err
		}
		for _, child := range page.Multi {
			if child.Code != sdk.OK {
				return nil, nil, fmt.Errorf("%s: %w", child.Path, child.Code)
			}
			_, after = sdk.SplitPath(child.Path)
			if record := Parse(child.Data); record != nil {
				hosts = append(hosts, Host{Record: *record, Node: after, created: child.Stat.Czxid})
			} else {
				others = append(others, after)
			}
		}
		if page.Count == 0 {
			return hosts, others, nil
		}
	}
}

// target is the state of a subtree that a host must reach.
type target struct {
	zxid    int64 // of the last change; math.MaxInt64 if a deletion has left no trace of it
	missing bool  // the subtree does not exist
}

// readTarget finds the last change of a subtree, without reading data. It skips descendants that the login may not read.
func readTarget(ctx context.Context, c *client.Client, root string) (t target, err error) {
	type node struct {
		target
		children []string
	}
	for level := []string{root}; len(level) > 0; {
		nodes, err := subtree.Parallel(ctx, level, func(ctx context.Context, path string) (node, error) {
			children, stat, err := c.Children(ctx, path)
			switch {
			case errors.Is(err, sdk.CodeNoNode):
				return node{target: target{zxid: math.MaxInt64, missing: path == root}}, nil
			case errors.Is(err, sdk.CodeNoAuth) && path != root:
				return node{}, nil
			}
			for i, name := range children {
				children[i] = sdk.JoinPath(path, name)
			}
			return node{target{zxid: max(stat.Mzxid, stat.Pzxid)}, children}, err // Pzxid covers deletions
		})
		if err != nil {
			return t, err
		}
		level = nil
		for _, n := range nodes {
			t = target{max(t.zxid, n.zxid), t.missing || n.missing}
			level = append(level, n.children...)
		}
	}
	return t, nil
}

func (t target) stateOf(r *Record) State {
	zxid := t.zxid
	if t.missing && r.Missing { // the last attempt has seen the subtree as it is
		zxid = max(r.Applied, r.Failed, 1)
	}
	switch {
	case r.Applied >= zxid:
		return Current
	case r.Failed >= zxid:
		return Failing
	}
	return Behind
}

// Judge compares records with their subtrees as they are now. It reads each subtree once, so use it for one listing only.
type Judge struct {
	Client *client.Client

	targets map[string]target
	hidden  []string // the subtrees that the login may not read
}

// State returns the state of a host. A host whose last attempt has failed is failing until another attempt succeeds.
func (j *Judge) State(ctx context.Context, r *Record) (State, error) {
	if r.Failed != 0 {
		return Failing, nil
	}
	if slices.Contains(j.hidden, r.Path) {
		return Unknown, nil
	}
	if t, ok := j.targets[r.Path]; ok {
		return t.stateOf(r), nil
	}
	t, err := readTarget(ctx, j.Client, r.Path)
	if errors.Is(err, sdk.CodeNoAuth) {
		j.hidden = append(j.hidden, r.Path)
		return Unknown, nil
	}
	if err != nil {
		return Unknown, err
	}
	if j.targets == nil {
		j.targets = map[string]target{}
	}
	j.targets[r.Path] = t
	return t.stateOf(r), nil
}
