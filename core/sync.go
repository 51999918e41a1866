package core

import (
	"context"
	"fmt"
	"math/rand/v2"

	"github.com/grove-coordination/grove/core/txn"
	"github.com/grove-coordination/grove/sdk"
)

var _ sdk.Syncer = (*Node)(nil)

// Sync implements sdk.Syncer with raft's read index. Without a leader it waits until ctx ends or an outage begins.
func (n *Node) Sync(ctx context.Context) error {
	err := n.log.Sync(ctx)
	if err != nil && err != ctx.Err() {
		return fmt.Errorf("%w: %w", sdk.ErrNotServing, err)
	}
	return err
}

// newMark returns a record that differs from all others, and that every release ignores: the sync of no session.
func newMark() []byte {
	op := sdk.Op{Kind: sdk.OpSync, Path: fmt.Sprintf("/%x", rand.Uint64())}
	return txn.Append(nil, &txn.Txn{Kind: txn.Write, Op: op})
}
