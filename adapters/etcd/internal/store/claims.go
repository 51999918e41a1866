package store

import (
	"context"
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

const (
	maxClaims  = 32 // that the root lists one by one
	claimTries = 3  // after so many conflicts at the root, a request claims all keys
)

// ClaimedKeys names the keys that Claims.Delete leaves, each by the revision of its last write. It never forgets one.
type ClaimedKeys struct {
	UpTo  int64   `json:"up_to,omitempty"` // all revisions up to this one
	Later []int64 `json:"later,omitempty"` // in rising order
}

func (c *ClaimedKeys) has(revision int64) bool {
	return revision <= c.UpTo || slices.Contains(c.Later, revision)
}

// add adds a revision that c lacks. If the list is full, UpTo rises to cover its lowest entry.
func (c *ClaimedKeys) add(revision int64) {
	c.Later = append(c.Later, revision)
	slices.Sort(c.Later)
	if len(c.Later) > maxClaims {
		c.UpTo, c.Later = c.Later[0], c.Later[1:]
	}
}

// Claims lets the requests for a lock protect their key from each other. It writes as the frontend, so a client needs no
// rights for that.
type Claims struct{ store *Store }

// Claims returns the claims on the keys of the store.
func (s *Store) Claims() Claims { return Claims{s} }

// Add protects a key from Delete, without changing the key or the revision. Among many claims it can protect other keys
// too. The caller must check afterwards that the key still exists.
func (c Claims) Add(key *sdk.Key) error {
	ctx, cancel := context.WithTimeout(context.Background(), Timeout) // without a client, Update writes as the frontend
	defer cancel()
	tries := 0
	return c.store.Update(ctx, func(root *Root) error {
		switch {
		case root.Claims.has(key.Modified):
			return ErrUnchanged
		case tries >= claimTries: // one write serves the whole crowd
			root.Claims = ClaimedKeys{UpTo: root.Revision}
		default:
			root.Claims.add(key.Modified)
		}
		tries++
		return nil
	})
}

// Delete deletes a key unless it has changed or is claimed. The caller checks that its client may delete the key.
func (c Claims) Delete(ctx context.Context, key *sdk.Key) error {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	path := c.store.Root.Path(key.Key)
	for {
		root, err := c.store.Sync(ctx)
		if err != nil || root.Claims.has(key.Modified) {
			return err
		}
		reply, err := c.write(ctx, key, sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{
			{Kind: sdk.OpCheckRevision, Path: path, Revisions: sdk.Revisions{Modified: key.Modified}},
			{Kind: sdk.OpCheck, Path: string(c.store.Root), Version: root.version},
			{Kind: sdk.OpDelete, Path: path, Version: sdk.AnyVersion},
		}})
		if err != nil {
			return err
		}
		switch code, index := Outcome(reply); {
		case code != sdk.CodeBadVersion:
			return Refusal(reply)
		case index == 0: // the key has changed
			return nil
		}
	}
}

// Rewrite raises the version of a key if it is unchanged and some conditions hold. It returns the revision of the write, or
// 0. The caller checks that its client may create the key.
func (c Claims) Rewrite(ctx context.Context, key *sdk.Key, conditions ...sdk.KeyComparison) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	span := sdk.KeySpan{Start: key.Key}
	reply, err := c.write(ctx, key, sdk.Op{Kind: sdk.OpKeys, Path: string(c.store.Root), Keys: &sdk.KeyTxn{
		If:   slices.Concat(conditions, []sdk.KeyComparison{{Span: span, Field: sdk.KeyModified, Number: key.Modified}}),
		Then: []sdk.KeyStep{{Kind: sdk.KeyPut, Span: span, Data: key.Data, KeepLease: true}},
	}})
	if err == nil {
		err = Refusal(reply)
	}
	if err != nil || !reply.Result.Keys.Held {
		return 0, err
	}
	return reply.Result.Keys.Revision, nil
}

// write sends an operation in the frontend's session for a key.
func (c Claims) write(ctx context.Context, key *sdk.Key, op sdk.Op) (*sdk.Message, error) {
	replies, err := call(ctx, c.store.upkeep.sessionAt(ctx, c.store.Root.Path(key.Key)), []sdk.Op{op}, false)
	if err != nil {
		return nil, err
	}
	return &replies[0], nil
}
