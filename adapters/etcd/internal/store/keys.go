package store

import (
	"context"
	"errors"

	"github.com/grove-coordination/grove/sdk"
)

// feedBatch is the number of transactions that RevisionAfter asks for at once.
const feedBatch = 64

// keyHost is what the store needs of the server.
type keyHost interface {
	sdk.Host
	sdk.KeyReader
	sdk.Syncer
}

// Keys reads the keys of one root at this member. Failure converts its errors.
type Keys struct {
	host  keyHost
	root  sdk.KeyRoot
	czxid int64
}

// Barrier waits until this member has every write and compaction that was acknowledged before the call, at any member.
func (k *Keys) Barrier(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	return Failure(k.host.Sync(ctx))
}

// ReadKeys works like that of sdk.KeyReader.
func (k *Keys) ReadKeys(ctx context.Context, revision int64, txn *sdk.KeyTxn) (*sdk.KeyResult, error) {
	return k.host.ReadKeys(ctx, k.root, revision, txn)
}

// Status returns what this member has of the keys. It fails if the root is not the one with which the store was opened.
func (k *Keys) Status(ctx context.Context) (sdk.KeyStatus, error) {
	status, err := k.host.KeyStatus(ctx, k.root)
	if errors.Is(err, sdk.CodeNoNode) || err == nil && status.Stat.Czxid != k.czxid {
		return sdk.KeyStatus{}, ErrRootDeleted
	}
	return status, err
}

// Events works like KeyEvents of sdk.KeyReader.
func (k *Keys) Events(ctx context.Context, span sdk.KeySpan, from int64) (sdk.KeyEvents, error) {
	return k.host.KeyEvents(ctx, k.root, span, from)
}

// Feed returns a feed of the changes after a zxid.
func (k *Keys) Feed(ctx context.Context, zxid int64) (sdk.Feed, error) {
	return k.host.Follow(ctx, sdk.Following{From: zxid, Paths: []string{string(k.root) + "/**"}, Patient: true})
}

// Revision returns the newest revision at this member, or 0 if the root is gone.
func (k *Keys) Revision() int64 {
	status, _ := k.Status(context.Background())
	return status.Revision
}

// RevisionAfter returns the revision that the keys had after the write with a zxid, which this member has applied. They had
// the revision since at the earlier zxid from.
func (k *Keys) RevisionAfter(ctx context.Context, zxid, since, from int64) (int64, error) {
	now, err := k.Status(ctx)
	if err != nil || now.Revision == since || now.Zxid == zxid {
		return now.Revision, err
	}
	feed, err := k.Feed(ctx, from)
	if err != nil {
		return 0, err
	}
	defer feed.Close()
	for batch := make([]sdk.Transaction, feedBatch); since < now.Revision; {
		n, err := feed.Next(ctx, batch)
		if err != nil {
			return 0, err
		}
		for _, t := range batch[:n] {
			if t.Zxid > zxid {
				return since, nil
			}
			for i := range t.Changes {
				if counted := t.Changes[i].Counted; counted != nil {
					since = max(since, counted.Revision)
				}
			}
		}
	}
	return since, nil
}
