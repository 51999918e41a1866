package cluster

import (
	"context"
	"fmt"

	"golang.org/x/sync/errgroup"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
)

// parallelMoves is how many stream accounts move into the NATS cluster at once. Each move mostly waits for elections.
const parallelMoves = 8

// ownAccount is a stream account of the standalone server.
type ownAccount struct {
	ownStreams
	id    int64
	moved bool
}

// readAccounts lists the accounts' streams at the standalone server, and the places of their consumers.
func (o *ownStreams) readAccounts(ctx context.Context, storeDir, changes string) error {
	for _, id := range embedded.StoredStreamAccounts(storeDir) {
		conn, err := embedded.ConnectToStoredAccount(o.conn, id)
		if err != nil {
			return err
		}
		account := &ownAccount{id: id, ownStreams: ownStreams{cluster: o.cluster, places: map[string]placeList{}, conn: conn}}
		account.debts = publisher.Debts{Dir: storeDir, Account: embedded.StreamAccountName(id)}
		o.streamAccounts = append(o.streamAccounts, account)
		if err := account.read(ctx, changes); err != nil {
			return fmt.Errorf("stream %d: %w", id, err)
		}
	}
	return nil
}

// moveAccounts moves the streams of the accounts. They go before the shared stream, because the members create missing ones
// as soon as that is complete.
func (o *ownStreams) moveAccounts(ctx context.Context) error {
	var moving errgroup.Group
	moving.SetLimit(parallelMoves)
	for _, account := range o.streamAccounts {
		if !account.moved {
			moving.Go(func() error { return account.moveAccount(ctx) })
		}
	}
	return moving.Wait()
}

func (h *ownAccount) moveAccount(ctx context.Context) error {
	target, err := h.cluster.server.StreamAccounts().Open(h.id)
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
