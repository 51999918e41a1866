package core

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/core/internal/control"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/internal/resume"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/wire/watchext"
)

type (
	// ChangedRequest asks which nodes of a subtree have changed after a point. A client sends its Reshape as a reconfig.
	ChangedRequest = control.ChangedRequest
	// ChangedReply answers a ChangedRequest, in JSON.
	ChangedReply = control.ChangedReply
	// ChangedNode is an element of a ChangedReply.
	ChangedNode = control.ChangedNode
)

var (
	errBeforeChangeLog = errors.New("the change log of this member does not reach back that far")
	errHiddenNodes     = errors.New("this login may not read all nodes of the subtree")
	errTooManyChanged  = fmt.Errorf("more than %d nodes have changed, or their paths exceed %d MiB; choose a smaller subtree",
		sdk.MaxTransactionNodes, sdk.MaxTransactionPaths>>20)
)

// changedNodes collects the answer to one ChangedRequest from the change log.
type changedNodes struct {
	node    *Node
	who     []sdk.Identity
	request ChangedRequest

	reply   ChangedReply
	reached bool // reply.After is not later than the point
	byPath  map[string]*ChangedNode
	bytes   int // of the keys of byPath
}

func (n *Node) listChanged(ctx context.Context, by sdk.Operator, request ChangedRequest) ChangedReply {
	c := changedNodes{node: n, who: by.Identities, request: request, byPath: make(map[string]*ChangedNode)}
	err := c.collect(ctx)
	if errors.Is(err, sdk.ErrCompacted) {
		err = errBeforeChangeLog
	}
	if err != nil {
		return ChangedReply{Error: err.Error()}
	}
	return c.reply
}

func (c *changedNodes) collect(ctx context.Context) (err error) {
	root := c.request.Path
	if sdk.ValidatePath(root) != nil || root == "/" || watchext.IsSystem(root) {
		return errors.New("the change log does not cover this path")
	}
	var last int64 // of the change log
	c.reply.After, c.reached = c.request.After, c.request.Time == 0
	c.node.store.View(func(s *fsm.State) {
		c.reply.Until, last = s.Zxid, s.Feed.Last()
		if !c.reached {
			c.reply.After = c.node.feeds.files.Floor(s)
		}
		if !resume.MayName(s, c.who, root, s.Zxid) || len(s.Accounts.Closed(c.who, root, sdk.PermRead)) > 0 {
			err = errHiddenNodes
		}
	})
	if err != nil {
		return err
	}
	if c.reply.After > c.reply.Until {
		return errors.New("the cluster has not reached this zxid")
	}
	if err := c.search(ctx, last); err != nil {
		return err
	}
	for _, node := range c.byPath {
		c.reply.Nodes = append(c.reply.Nodes, *node)
	}
	slices.SortFunc(c.reply.Nodes, func(a, b ChangedNode) int { return cmp.Compare(a.Path, b.Path) })
	for batch := range slices.Chunk(c.reply.Nodes, 256) { // so that writes need not wait long for the state
		c.node.store.View(func(s *fsm.State) {
			if slices.ContainsFunc(batch, func(n ChangedNode) bool { return !resume.MayName(s, c.who, n.Path, n.First) }) {
				err = errHiddenNodes
			}
		})
	}
	return err
}

// search reads the change log up to a zxid.
func (c *changedNodes) search(ctx context.Context, last int64) error {
	reader, err := c.node.follow(nil, sdk.Following{From: c.reply.After})
	if err != nil {
		return err
	}
	defer reader.Close()
	batch := make([]sdk.Transaction, 256)
	for at := c.reply.After; at < last; {
		count, err := reader.Next(ctx, batch)
		for i := 0; i < count && err == nil && at < last; i++ {
			at, err = batch[i].Zxid, c.add(&batch[i])
		}
		if err != nil {
			return err
		}
	}
	if !c.reached {
		return errBeforeChangeLog
	}
	return nil
}

func (c *changedNodes) add(t *sdk.Transaction) error {
	if c.request.Time != 0 && t.Time <= c.request.Time {
		c.reply.After, c.reached = t.Zxid, true
		return nil
	}
	if !c.reached {
		return errBeforeChangeLog
	}
	c.request.Time = 0 // the point stays, even if the leader's clock went back later
	for i := range t.Changes {
		switch change := &t.Changes[i]; {
		case !sdk.Below(change.Path, c.request.Path):
		case change.Owner != 0:
			c.reply.Ephemeral = true
		case change.Kind == sdk.ACLChanged:
			c.reply.ACLs++
		default:
			c.note(t, change)
		}
		if len(c.byPath) > sdk.MaxTransactionNodes || c.bytes > sdk.MaxTransactionPaths {
			return errTooManyChanged
		}
	}
	return nil
}

func (c *changedNodes) note(t *sdk.Transaction, change *sdk.Change) {
	node := c.byPath[change.Path]
	if node == nil {
		node = &ChangedNode{Path: change.Path, First: t.Zxid, Added: change.Kind == sdk.Created, Version: change.Version}
		if change.Kind == sdk.Changed {
			node.Version--
		}
		c.byPath[node.Path], c.bytes = node, c.bytes+len(node.Path)
	}
	node.Expired = change.Kind == sdk.Deleted && t.Session == 0
	if node.Added && change.Kind == sdk.Deleted {
		delete(c.byPath, node.Path)
		c.bytes -= len(node.Path)
	}
}
