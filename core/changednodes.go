package core

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/grove-coordination/grove/core/admin/control"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/wire/watchext"
)

type (
	// ChangedRequest asks which nodes of a subtree have changed after a point. A client sends its Reshape as a reconfig.
	ChangedRequest = control.ChangedRequest
	// ChangedReply answers a ChangedRequest, in JSON.
	ChangedReply = control.ChangedReply
	// ChangedNode is an element of a ChangedReply.
	ChangedNode = control.ChangedNode
	// ChangedTransaction is an element of a ChangedReply.
	ChangedTransaction = control.ChangedTransaction
	// OutsideChanges is a part of a ChangedReply.
	OutsideChanges = control.OutsideChanges
)

// A ChangedReply has at most MaxListed transactions. It names at most maxNamed changes of each, with maxNamedBytes of paths.
const (
	MaxListed     = 100
	maxNamed      = 100
	maxNamedBytes = 8 << 10
)

var (
	errBeforeChangeLog = errors.New("the change log of this member does not reach back that far")
	errNoReader        = errors.New("this login needs the permission to read there")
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
	last    int64 // the zxid at which the search ends
	reached bool  // reply.After is not later than the point
	byPath  map[string]*ChangedNode
	bytes   int // of the keys of byPath

	outsideBytes int // of the paths of the readable changes outside the subtree
}

// listChanged answers a ChangedRequest. A search can read the whole change log, so it waits for its turn.
func (n *Node) listChanged(ctx context.Context, by sdk.Operator, request ChangedRequest) ChangedReply {
	c := changedNodes{node: n, who: by.Identities, request: request, byPath: make(map[string]*ChangedNode)}
	party, err := c.authorize(request.Path)
	if err == nil {
		err = n.feeds.searches.run(ctx, party, c.collect)
	}
	if errors.Is(err, sdk.ErrCompacted) {
		err = errBeforeChangeLog
	}
	if err != nil {
		return ChangedReply{Error: err.Error(), Denied: errors.Is(err, errNoReader) || errors.Is(err, errHiddenNodes)}
	}
	return c.reply
}

// authorize fails unless the client may read the root. It returns the party in whose queue the search waits. All clients
// that may not write there share one queue, so that they cannot hold up a rollback for long.
func (c *changedNodes) authorize(root string) (party string, err error) {
	if sdk.ValidatePath(root) != nil || root == "/" || watchext.IsSystem(root) {
		return "", errors.New("the change log does not cover this path")
	}
	c.node.store.View(func(s *fsm.State) {
		_, acl, _, _ := s.Tree.Get(tree.NearestNode(s.Tree, root))
		switch {
		case !s.Accounts.Permits(acl, c.who, root, sdk.PermRead):
			err = errNoReader
		case len(s.Accounts.Closed(c.who, root, sdk.PermRead)) > 0:
			err = errHiddenNodes
		}
		party = "user " + access.UserOf(c.who)
		if !s.Accounts.Permits(acl, c.who, root, sdk.PermWrite|sdk.PermCreate|sdk.PermDelete) {
			party = "readers"
		} else if space := s.Accounts.SpaceOf(root); space != nil {
			party = "space " + space.Name
		}
	})
	return party, err
}

func (c *changedNodes) collect(ctx context.Context) error {
	c.node.store.View(c.locate)
	if max(c.reply.After, c.request.Until) > c.reply.Until {
		return errors.New("the cluster has not reached this zxid")
	}
	if until := c.request.Until; until > 0 {
		c.reply.Until, c.last = until, min(c.last, until)
	}
	if c.request.Transactions > 0 {
		return c.listTransactions(ctx)
	}
	if err := c.search(ctx, c.add); err != nil {
		return err
	}
	for _, node := range c.byPath {
		c.reply.Nodes = append(c.reply.Nodes, *node)
	}
	slices.SortFunc(c.reply.Nodes, func(a, b ChangedNode) int { return cmp.Compare(a.Path, b.Path) })
	if outside := c.reply.Outside; outside != nil {
		isSingle := c.request.After+1 == c.request.Until
		if _, err := c.authorize(outside.Root); err != nil || outside.Hidden || !isSingle {
			outside.Root = ""
		}
	}
	return nil
}

// locate decides where the search begins and ends. For a time, it begins at most one block of the files before the point.
func (c *changedNodes) locate(s *fsm.State) {
	c.reply.After, c.reply.Until, c.last, c.reached = c.request.After, s.Zxid, s.Feed.Last(), true
	if c.request.Time != 0 {
		files := c.node.feeds.files
		floor, before := files.Floor(s), files.ZxidBefore(s.Feed, c.request.Time)
		c.reply.After, c.reached = max(floor, before), before != 0 && before >= floor
	}
}

// listTransactions searches backwards in growing steps, so that recent transactions cost little however long the change log
// is.
func (c *changedNodes) listTransactions(ctx context.Context) error {
	limit := min(c.request.Transactions, MaxListed)
	var floor int64
	c.node.store.View(func(s *fsm.State) { floor = c.node.feeds.files.Floor(s) })
	var found []ChangedTransaction
	for step := int64(1024); c.last > floor && len(found) <= limit; step = 8 * min(step, 1<<59) {
		c.node.store.View(func(s *fsm.State) { c.reply.After = max(floor, s.Feed.Preceding(c.last-step)) })
		c.reply.Transactions = nil
		err := c.search(ctx, c.addTransaction)
		if compacted, ok := errors.AsType[*sdk.CompactedError](err); ok && compacted.Floor > floor {
			floor = compacted.Floor
			continue
		} else if err != nil {
			return err
		}
		found, c.last = append(c.reply.Transactions, found...), c.reply.After
	}
	c.reply.Transactions, c.reply.More = found[max(len(found)-limit, 0):], len(found) > limit
	c.reply.After = floor
	return nil
}

// addTransaction lists the changes of a transaction that the feed would show to the client. The caller holds the state.
func (c *changedNodes) addTransaction(s *fsm.State, t sdk.Transaction, aclOf aclFinder) error {
	all, toUndo := c.count(t.Changes)
	if all == 0 || t.Zxid > c.last {
		return nil
	}
	if !s.KeepReadable(&t, c.who, "", aclOf) {
		t.Changes = nil
	}
	if _, readable := c.count(t.Changes); readable < toUndo {
		c.reply.Hidden = true
	}
	listed, bytes := ChangedTransaction{Zxid: t.Zxid, Time: t.Time, Changes: []control.NodeChange{}}, 0
	if t.Note != nil {
		listed.Note = *t.Note.Clone() // a note from the files would keep its whole block in memory
	}
	for i := range t.Changes {
		change := &t.Changes[i]
		if change.Owner != 0 || !sdk.Below(change.Path, c.request.Path) {
			continue
		}
		bytes += len(change.Path)
		if bytes > maxNamedBytes || len(listed.Changes) == maxNamed {
			listed.Omitted++
		} else {
			listed.Changes = append(listed.Changes, control.NodeChange{Kind: change.Kind.String(), Path: strings.Clone(change.Path)})
		}
	}
	if list := c.reply.Transactions; bytes > 0 {
		c.reply.Transactions = append(list[max(len(list)-MaxListed, 0):], listed)
	}
	return nil
}

// search reads the change log, and passes at least the transactions of the subtree to add.
func (c *changedNodes) search(ctx context.Context, add func(*fsm.State, sdk.Transaction, aclFinder) error) error {
	follower, err := c.node.follow(nil, sdk.Following{From: c.reply.After, Details: true}) // the details include the ACLs
	if err != nil {
		return err
	}
	defer follower.Close()
	reader := follower.(*feedReader)
	reader.inspect = add
	if c.request.Time == 0 { // the zxid of a time can be that of any subtree's transaction
		reader.roots = []string{c.request.Path}
	}
	for batch := make([]sdk.Transaction, 256); reader.last < c.last; {
		if _, err := reader.Next(ctx, batch); err != nil {
			return err
		}
		if err := ctx.Err(); err != nil {
			return err
		}
	}
	if !c.reached {
		return errBeforeChangeLog
	}
	return nil
}

// add notes the changes of a transaction that the feed would show to the client. It fails if the feed would hide a change
// that a rollback has to undo. Any reader of the root learns as much from sdk.OpCheckBelow. The caller holds the state.
func (c *changedNodes) add(s *fsm.State, t sdk.Transaction, aclOf aclFinder) error {
	switch {
	case t.Zxid > c.last:
		return nil
	case c.request.Time != 0 && t.Time <= c.request.Time:
		c.reply.After, c.reached = t.Zxid, true
		return nil
	case !c.reached:
		return errBeforeChangeLog
	}
	c.request.Time = 0 // the point stays, even if the leader's clock went back later
	all, toUndo := c.count(t.Changes)
	if all == 0 {
		return nil
	}
	unfiltered := t.Changes
	if !s.KeepReadable(&t, c.who, "", aclOf) {
		return errBeforeChangeLog
	}
	if _, readable := c.count(t.Changes); readable < toUndo {
		return errHiddenNodes
	}
	if toUndo > 0 {
		c.noteOutside(unfiltered, t.Changes)
	}
	for i := range t.Changes {
		switch change := &t.Changes[i]; {
		case !sdk.Below(change.Path, c.request.Path):
		case change.Owner != 0:
			c.reply.Ephemeral = true
		case change.Kind == sdk.ACLChanged:
			c.reply.ACLs++
		default:
			c.note(&t, change)
		}
		if len(c.byPath) > sdk.MaxTransactionNodes || c.bytes > sdk.MaxTransactionPaths {
			return errTooManyChanged
		}
	}
	return nil
}

// count returns how many changes are in the subtree, and how many of those a rollback has to undo.
func (c *changedNodes) count(changes []sdk.Change) (all, toUndo int) {
	for i := range changes {
		if sdk.Below(changes[i].Path, c.request.Path) {
			all++
			if changes[i].Owner == 0 && changes[i].Kind != sdk.ACLChanged {
				toUndo++
			}
		}
	}
	return all, toUndo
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
	node.Deleted = change.Kind == sdk.Deleted
	node.Expired = node.Deleted && t.Session == 0
	if node.Added && node.Deleted {
		delete(c.byPath, node.Path)
		c.bytes -= len(node.Path)
	}
}

// noteOutside adds the changes of one transaction to the reply's OutsideChanges. Of the changes that the client may not
// read, the reply says only that there are some.
func (c *changedNodes) noteOutside(all, readable []sdk.Change) {
	createsInside := func(change sdk.Change) bool {
		return change.Kind == sdk.Created && change.Owner == 0 && sdk.Below(change.Path, c.request.Path)
	}
	if c.request.Until == 0 && !slices.ContainsFunc(all, createsInside) {
		return
	}
	unlisted := 0
	for i := range all {
		if c.isOutside(&all[i]) {
			unlisted++
		}
	}
	if unlisted == 0 {
		return
	}
	if c.reply.Outside == nil {
		c.reply.Outside = &OutsideChanges{Changes: []control.NodeChange{}, Root: c.request.Path}
	}
	outside := c.reply.Outside
	for i := range readable {
		change := &readable[i]
		if !c.isOutside(change) {
			continue
		}
		unlisted--
		for outside.Root != "" && !sdk.Below(change.Path, outside.Root) {
			outside.Root, _ = sdk.SplitPath(outside.Root)
		}
		c.outsideBytes += len(change.Path)
		if listed := len(outside.Changes); listed > 0 && c.outsideBytes > maxNamedBytes || listed == maxNamed {
			outside.Omitted++
		} else {
			outside.Changes = append(outside.Changes, control.NodeChange{Kind: change.Kind.String(), Path: strings.Clone(change.Path)})
		}
	}
	outside.Hidden = outside.Hidden || unlisted > 0
}

// isOutside reports whether a change belongs into OutsideChanges. The empty parents that a write has created do not.
func (c *changedNodes) isOutside(change *sdk.Change) bool {
	switch {
	case change.Owner != 0, change.Kind == sdk.ACLChanged, sdk.Below(change.Path, c.request.Path), watchext.IsSystem(change.Path):
		return false
	case c.request.Until == 0:
		return change.Kind == sdk.Deleted
	case change.Kind == sdk.Created && sdk.Below(c.request.Path, change.Path):
		return len(change.Data) > 0 && string(change.Data) != "{}"
	}
	return true
}

// searchTurns lets one search of the change log run at a time. Only the first search of each party waits for the turn, so
// the parties alternate, however many searches one of them has sent.
type searchTurns struct {
	running chan struct{} // holds a value while a search runs

	mu     sync.Mutex // guards queues, and their lengths
	queues map[string]*searchQueue
}

// searchQueue holds the searches of one party.
type searchQueue struct {
	first  chan struct{} // holds a value while a search of the party runs, or waits for the turn
	length int
}

func newSearchTurns() *searchTurns {
	return &searchTurns{running: make(chan struct{}, 1), queues: make(map[string]*searchQueue)}
}

// run calls search when its turn has come, unless ctx ends before.
func (t *searchTurns) run(ctx context.Context, party string, search func(context.Context) error) error {
	queue := t.resize(party, 1)
	defer t.resize(party, -1)
	for _, turn := range []chan struct{}{queue.first, t.running} {
		select {
		case turn <- struct{}{}:
			defer func() { <-turn }()
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return search(ctx)
}

// resize counts searches that join or leave the queue of a party, and returns the queue.
func (t *searchTurns) resize(party string, by int) *searchQueue {
	t.mu.Lock()
	defer t.mu.Unlock()
	queue := t.queues[party]
	if queue == nil {
		queue = &searchQueue{first: make(chan struct{}, 1)}
		t.queues[party] = queue
	}
	queue.length += by
	if queue.length == 0 {
		delete(t.queues, party)
	}
	return queue
}
