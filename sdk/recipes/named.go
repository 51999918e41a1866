package recipes

import (
	"context"
	"sync"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// reservation identifies the name of an ephemeral node in one session.
type reservation struct {
	client *client.Client
	node   string
}

// reservations maps each reservation to its *owner. An entry ends with its node or its session.
var reservations sync.Map

// createNamed calls create, which creates the ephemeral node, until the outcome is known. The error wraps
// sdk.CodeNodeExists if another hold has the name. No node stays after an error.
func createNamed(ctx context.Context, c *client.Client, node string, create func() (sdk.Stat, error)) (*owner, error) {
	o := newOwner(c, node)
	o.named = true
	err := o.exclusively(ctx, func() error {
		if err := o.reserve(ctx); err != nil {
			return err
		}
		err := o.create(ctx, create)
		if err != nil && o.unsure {
			o.abandon()
		} else if err != nil {
			o.free()
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return o, nil
}

// reserve makes o the only owner of its name in the session.
func (o *owner) reserve(ctx context.Context) error {
	for {
		other, taken := reservations.LoadOrStore(reservation{o.client, o.nodes[0]}, o)
		if !taken {
			break
		}
		if err := other.(*owner).vacate(ctx); err != nil {
			return err
		}
	}
	go func() { // ends with the node or the session
		select {
		case <-o.freed:
		case <-o.client.Done():
			o.unreserve()
		}
	}()
	return nil
}

func (o *owner) unreserve() { reservations.CompareAndDelete(reservation{o.client, o.nodes[0]}, o) }

// vacate frees the name if the node is gone or the program has given it up. Otherwise it returns sdk.CodeNodeExists.
func (o *owner) vacate(ctx context.Context) error {
	return o.exclusively(ctx, func() error {
		token, err := o.find(ctx)
		if token != 0 && !o.releasing.Load() {
			return sdk.CodeNodeExists
		}
		if token != 0 {
			err = o.deleteNamed(ctx)
		}
		if err == nil {
			o.free()
		}
		return err
	})
}

// create creates the node and sets the token. The caller holds busy.
func (o *owner) create(ctx context.Context, create func() (sdk.Stat, error)) error {
	o.since = o.client.LastZxid()
	for {
		stat, err := create()
		o.token, o.unsure = stat.Czxid, unanswered(err)
		if !o.unsure {
			return err
		}
		token, findErr := o.find(ctx)
		if findErr != nil {
			return unresolved(err, findErr)
		}
		if token != 0 {
			o.token = token
			return nil
		}
	}
}

// find returns the zxid that created the named node, or 0 if the node is gone or is another's. The caller holds busy.
func (o *owner) find(ctx context.Context) (int64, error) {
	if o.isFreed() {
		return 0, nil
	}
	if o.unsure {
		if err := o.client.Sync(ctx, o.nodes[0]); err != nil {
			return 0, err
		}
	}
	stat, there, err := o.client.Exists(ctx, o.nodes[0])
	if err != nil {
		return 0, err
	}
	o.unsure = false
	if there && stat.EphemeralOwner == o.client.SessionID() && (stat.Czxid == o.token || o.token == 0 && stat.Czxid > o.since) {
		return stat.Czxid, nil
	}
	return 0, nil
}

// deleteNamed deletes the named node, and never a later one of that name that it finds. The caller holds busy.
func (o *owner) deleteNamed(ctx context.Context) error {
	return repeat(ctx, func() error {
		token, err := o.find(ctx)
		if token == 0 {
			return err
		}
		err = o.client.Delete(ctx, o.nodes[0], sdk.AnyVersion)
		o.unsure = unanswered(err)
		return except(err, sdk.CodeNoNode)
	})
}
