package cluster

import (
	"context"
	"fmt"

	"golang.org/x/sync/errgroup"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
)

// parallelMoves is how many homes move into the NATS cluster at once. Each move mostly waits for elections.
const parallelMoves = 8

// ownHome is a home of the standalone server.
type ownHome struct {
	ownStreams
	id    int64
	moved bool
}

// readHomes lists the streams of the standalone server's homes, and the places of their consumers.
func (o *ownStreams) readHomes(ctx context.Context, storeDir, changes string) error {
	for _, id := range embedded.StoredHomes(storeDir) {
		conn, err := embedded.ConnectToStoredHome(o.conn, id)
		if err != nil {
			return err
		}
		home := &ownHome{id: id, ownStreams: ownStreams{cluster: o.cluster, places: map[string]placeList{}, conn: conn}}
		home.debts = publisher.Debts{Dir: storeDir, Account: embedded.HomeName(id)}
		o.homes = append(o.homes, home)
		if err := home.read(ctx, changes); err != nil {
			return fmt.Errorf("stream %d: %w", id, err)
		}
	}
	return nil
}

// moveHomes moves the streams of the homes. They go before the shared stream, because the members create missing ones
// as soon as that is complete.
func (o *ownStreams) moveHomes(ctx context.Context) error {
	var moving errgroup.Group
	moving.SetLimit(parallelMoves)
	for _, home := range o.homes {
		if !home.moved {
			moving.Go(func() error { return home.moveHome(ctx) })
		}
	}
	return moving.Wait()
}

func (h *ownHome) moveHome(ctx context.Context) error {
	target, err := h.cluster.server.Homes().Open(h.id)
	if err != nil {
		return err
	}
	if err := h.cluster.Introduce(ctx, target); err != nil {
		return err
	}
	if err := h.moveTo(ctx, target.JetStream, nil); err != nil {
		return fmt.Errorf("stream %d: %w", h.id, err)
	}
	h.moved = true
	return nil
}
