package store

import (
	"context"
	"errors"

	"github.com/grove-coordination/grove/sdk"
)

// feedBatch is the number of transactions that RevisionAfter asks for at once.
const feedBatch = 64

// Keys reads the keys of one root at this member. Failure converts its errors.
type Keys struct {
	host  sdk.Host
	root  sdk.KeyRoot
	czxid int64
}

// Barrier waits until this member has every write and compaction that was acknowledged before the call, at any member.
func (k *Keys) Barrier(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	return Failure(k.host.Sync(ctx))
}

// ReadKeys works like that of sdk.Host.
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

// Events works like KeyEventPage of sdk.Host.
func (k *Keys) Events(ctx context.Context, span sdk.KeySpan, from, offset int64) (sdk.KeyEventPage, error) {
	return k.host.KeyEventPage(ctx, k.root, span, from, offset)
}

// Feed returns a feed of the changes after a zxid. It has the previous values, without which the hub cannot keep an event.
func (k *Keys) Feed(ctx context.Context, zxid int64) (sdk.Feed, error) {
	return k.host.Follow(ctx, sdk.Following{From: zxid, Paths: []string{string(k.root) + "/**"}, Details: true, Patient: true})
}

// Revision returns the newest revision at this member, or 0 if the root is gone.
func (k *Keys) Revision() int64 {
	status, _ := k.Status(context.Background())
	return status.Revision
}

// RevisionAfter returns the revision that the keys had after the write with a zxid, which this member has applied. They had
// the revision since at the earlier zxid from. If the change log no longer has the write, it returns the newest revision.
func (k *Keys) RevisionAfter(ctx context.Context, zxid, since, from int64) (int64, error) {
	now, err := k.Status(ctx)
	if err != nil || now.Revision == since || now.Zxid == zxid {
		return now.Revision, err
	}
	if now.Revision-since > fewRevisions {
		if revision := k.revisionOf(ctx, zxid); revision > 0 {
			return revision, nil
		}
	}
	revision, err := k.searchRevision(ctx, zxid, since, from, now.Revision)
	if errors.Is(err, sdk.ErrCompacted) {
		return now.Revision, nil
	}
	return revision, err
}

// fewRevisions is the number of revisions that RevisionAfter reads without looking at the write itself first.
const fewRevisions = 4

// revisionOf returns the revision of the write with a zxid, or 0 if it has none or the change log cannot tell.
func (k *Keys) revisionOf(ctx context.Context, zxid int64) (revision int64) {
	if status, err := k.host.Status(ctx); err != nil || status.Last < zxid { // the feed would wait
		return 0
	}
	feed, err := k.Feed(ctx, zxid-1)
	if err != nil {
		return 0
	}
	defer feed.Close()
	var next [1]sdk.Transaction
	if _, err := feed.Next(ctx, next[:]); err != nil || next[0].Zxid != zxid {
		return 0
	}
	for _, c := range next[0].Changes {
		if c.Counted != nil {
			revision = max(revision, c.Counted.Revision)
		}
	}
	return revision
}

// searchRevision reads the result of RevisionAfter from the change log.
func (k *Keys) searchRevision(ctx context.Context, zxid, since, from, newest int64) (int64, error) {
	feed, err := k.Feed(ctx, from)
	if err != nil {
		return 0, err
	}
	defer feed.Close()
	for batch := make([]sdk.Transaction, feedBatch); since < newest; {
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
