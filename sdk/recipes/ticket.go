package recipes

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// ticket is one attempt to get a lock. It begins with one node, and gets a twin for each other scheme that it meets.
type ticket struct {
	lock    *Lock
	own     place // as last seen
	owner   *owner
	warning layoutWarning
}

func newTicket(l *Lock, o *owner) *ticket {
	_, name := sdk.SplitPath(o.nodes[0])
	own, _ := placeOf(name)
	return &ticket{lock: l, own: own, owner: o, warning: layoutWarning{warn: l.Warn}}
}

func (t *ticket) path(name string) string { return sdk.JoinPath(t.lock.Path, name) }

// nodes returns the paths of the ticket's nodes, that of the lock's own layout first.
func (t *ticket) nodes() []string {
	nodes := []string{t.path(t.own.name)}
	for _, twin := range t.own.twins {
		nodes = append(nodes, t.path(twin))
	}
	return nodes
}

// acquire waits for the lock, or returns ErrTaken if wait is false and the lock is not free.
func (t *ticket) acquire(ctx context.Context, wait bool) (*Hold, error) {
	if err := t.awaitTurn(ctx, wait); err != nil {
		return nil, err
	}
	if t.owner.prefix != "" { // requeue has replaced the nodes
		nodes := t.nodes()
		stat, found, err := t.lock.Client.Exists(ctx, nodes[0])
		if err != nil {
			return nil, err
		}
		if !found {
			return nil, t.deleted()
		}
		t.owner.nodes, t.owner.token, t.owner.prefix = nodes, stat.Czxid, ""
	}
	hold := newHold(ctx, t.owner)
	if t.lock.Warn != nil {
		go t.watchStrangers(hold.Context())
	}
	return hold, nil
}

// awaitTurn waits until no contender is ahead. It looks at the whole line again after each event: the one ahead may have
// left the queue without having had the lock.
func (t *ticket) awaitTurn(ctx context.Context, wait bool) error {
	for {
		places, err := t.look(ctx)
		if err != nil {
			return err
		}
		stranger, mixed := t.findStranger(places)
		switch next, _ := ahead(places, t.own.name); {
		case next != "" && !wait:
			return ErrTaken
		case mixed:
			err = t.requeue(ctx, stranger.schemes[0])
		case next != "":
			err = t.awaitLeave(ctx, places, next)
		case time.Now().Before(t.lock.Client.AliveUntil()): // otherwise the process stood still, and the reply may be outdated
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// readerPatience is how long a writer's twin stays behind a reader of kazoo.
const readerPatience = 2 * time.Second

// awaitLeave waits until the contender next has left. kazoo 2.8's ReadLock also waits for the writers behind it, which
// deadlocks. So a twin that it may wait for is deleted after a while, and the ticket keeps its place with its other nodes.
func (t *ticket) awaitLeave(ctx context.Context, places []place, next string) error {
	twin := slices.IndexFunc(t.own.twins, func(name string) bool { return strings.Contains(name, kazooLock) })
	if twin >= 0 && slices.ContainsFunc(places, func(p place) bool { return p.number < t.own.number && p.isKazooReader() }) {
		patient, cancel := context.WithTimeout(ctx, readerPatience)
		defer cancel()
		if err := gone(patient, t.lock.Client, t.path(next)); patient.Err() == nil {
			return err
		}
		if err := deleteUnique(ctx, t.lock.Client, t.path(t.own.twins[twin])); err != nil {
			return err
		}
		t.own.twins, t.own.schemes = slices.Delete(t.own.twins, twin, twin+1), slices.Delete(t.own.schemes, twin+1, twin+2)
	}
	return gone(ctx, t.lock.Client, t.path(next))
}

// look returns the queue of the lock, and finds the ticket's nodes in it.
func (t *ticket) look(ctx context.Context) ([]place, error) {
	children, _, err := t.lock.Client.Children(ctx, t.lock.Path)
	if err != nil && !errors.Is(err, sdk.CodeNoNode) {
		return nil, err
	}
	places := line(children)
	i := slices.IndexFunc(places, func(p place) bool { return p.id == t.own.id })
	if i < 0 {
		return nil, t.deleted()
	}
	before := t.own
	if t.own = places[i]; len(t.own.schemes) < len(before.schemes) {
		return nil, t.deleted()
	}
	return places, nil
}

func (t *ticket) deleted() error {
	return deletedError(t.path(t.own.name))
}

// findStranger returns a contender that may ignore the ticket. It warns of any whose own layout is not that of the lock,
// unless it has nodes of all layouts, as a caller of the HTTP API has.
func (t *ticket) findStranger(places []place) (place, bool) {
	differs := func(p place) bool { return p.schemes[0] != t.own.schemes[0] && len(p.schemes) < len(schemes) }
	if i := slices.IndexFunc(places, differs); i >= 0 {
		t.warning.raise(t.path(places[i].name), places[i].schemes[0].layout)
	}
	return t.own.stranger(places)
}

// requeue moves the ticket to the end of the queue, and adds a node of one more scheme. A stranger behind the ticket may
// hold the lock, or may wait for the ticket: to wait for it in the old place could deadlock. One transaction makes the
// nodes, so that nobody gets between them. The caller looks at the queue again to learn the outcome.
func (t *ticket) requeue(ctx context.Context, added scheme) error {
	var ops []sdk.Op
	for _, node := range t.nodes() {
		ops = append(ops, sdk.Op{Kind: sdk.OpDelete, Path: node, Version: sdk.AnyVersion})
	}
	acl, err := contenderACL(ctx, t.lock.Client, t.path(t.own.id), t.lock.Data, t.lock.ACL)
	if err != nil {
		return err
	}
	for _, s := range append(slices.Clone(t.own.schemes), added) {
		name := t.own.id + s.marker(t.own.shared)
		ops = append(ops, sdk.Op{Kind: sdk.OpCreate, Path: t.path(name), Data: t.lock.Data, Mode: sdk.ModeEphemeralSequential, ACL: acl})
	}
	t.owner.prefix = t.path(t.own.id)
	_, err = t.lock.Client.Multi(ctx, ops...)
	if unanswered(err) || errors.Is(err, sdk.CodeNoNode) {
		return t.lock.Client.Sync(ctx, t.lock.Path)
	}
	return err
}

// watchStrangers warns of the first contender of another layout that arrives. It ends with ctx, or with the session.
func (t *ticket) watchStrangers(ctx context.Context) {
	for !t.warning.raised {
		children, _, w, err := t.lock.Client.ChildrenW(ctx, t.lock.Path)
		if err != nil {
			return
		}
		t.findStranger(line(children))
		if fired(ctx, t.lock.Client, w) != nil {
			return
		}
	}
}
