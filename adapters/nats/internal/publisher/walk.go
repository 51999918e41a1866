package publisher

import (
	"context"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/treeclient"
	"github.com/grove-coordination/grove/sdk"
)

// openReader opens a session to read the tree for a snapshot. It returns nil if snapshots are off or the publisher may not
// read the tree.
func (f *follower) openReader(ctx context.Context) (*treeclient.Session, error) {
	if !f.Snapshots {
		return nil, nil
	}
	session, err := treeclient.Open(ctx, f.Host)
	if err != nil {
		return nil, err
	}
	reply, err := session.Call(ctx, sdk.Op{Kind: sdk.OpExists, Path: "/"})
	if err == nil && reply.Code == sdk.OK {
		return session, nil
	}
	session.Close(ctx)
	if err == nil && reply.Code != sdk.CodeNoAuth {
		err = reply.Code
	}
	return nil, err
}

// publishWalk publishes a snapshot that it reads node by node. All reads are later than the end of the gap, so a subscriber
// that applies the snapshot and then the changes after the gap arrives at the state of the tree.
func (f *follower) publishWalk(ctx context.Context, session *treeclient.Session) error {
	if err := f.completeAudience(ctx); err != nil {
		return err
	}
	w := &walk{session: session, todo: []string{f.Filter.Root()}, visit: func(path string, node *sdk.Result) error {
		return f.publishNode(ctx, path, func(format message.Format) *message.Message { return format.ReadNode(f.position.Zxid, path, node) })
	}}
	w.unreadable = map[string]bool{}
	for len(w.todo) > 0 {
		if err := w.step(ctx); err != nil {
			return fmt.Errorf("snapshot: %w", err)
		}
	}
	f.audience.forgetBelow(w.unreadable)
	return f.endSnapshot(ctx, len(w.unreadable))
}

// walk reads a subtree through a session, parents before their children.
type walk struct {
	session    *treeclient.Session
	visit      func(path string, node *sdk.Result) error
	todo       []string        // a stack of the paths that are not read yet
	unreadable map[string]bool // the nodes whose ACL forbids the read
}

// step reads and visits the next batch of nodes.
func (w *walk) step(ctx context.Context) error {
	from := max(len(w.todo)-nodeBatch, 0)
	paths := slices.Clone(w.todo[from:])
	w.todo = w.todo[:from]
	nodes, err := w.read(ctx, sdk.OpGetData, paths)
	if err != nil {
		return err
	}
	var parents []string
	for i, m := range nodes {
		switch {
		case m.Code == sdk.CodeNoAuth:
			w.unreadable[paths[i]] = true
			parents = append(parents, paths[i]) // its children may be readable
			continue
		case m.Code == sdk.CodeNoNode:
			continue // deleted in the meantime
		case m.Code != sdk.OK:
			return fmt.Errorf("%s: %w", paths[i], m.Code)
		}
		if err := w.visit(paths[i], &m.Result); err != nil {
			return err
		}
		if m.Result.Stat.NumChildren > 0 {
			parents = append(parents, paths[i])
		}
	}
	return w.descend(ctx, parents)
}

// descend adds the children of the nodes to the stack.
func (w *walk) descend(ctx context.Context, parents []string) error {
	lists, err := w.read(ctx, sdk.OpGetChildren, parents)
	if err != nil {
		return err
	}
	for i, m := range lists {
		switch m.Code {
		case sdk.OK:
		case sdk.CodeNoNode, sdk.CodeNoAuth:
			continue
		default:
			return fmt.Errorf("%s: %w", parents[i], m.Code)
		}
		for _, name := range m.Result.Children {
			if path := sdk.JoinPath(parents[i], name); path != sdk.GroveRoot {
				w.todo = append(w.todo, path)
			}
		}
	}
	return nil
}

func (w *walk) read(ctx context.Context, kind sdk.OpKind, paths []string) ([]sdk.Message, error) {
	ops := make([]sdk.Op, len(paths))
	for i, path := range paths {
		ops[i] = sdk.Op{Kind: kind, Path: path}
	}
	return w.session.CallAll(ctx, ops...)
}
