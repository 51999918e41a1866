package store

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// claimsMark follows the id of a member in an entry of Shared.Members, which says that the member respects Shared.Claimed.
// The mark is in that map because releases up to 0.5.0 remove unknown entries from it when they start. So no mark outlasts
// a return to such a release.
const claimsMark = "/claims"

// ErrOlderMember says that a member may run 0.5.0 or earlier, and so ignore a claim in the root.
var ErrOlderMember = errors.New("a member ignores the claims in the root")

// SetMembers replaces the URLs of the members, and notes that the member self respects claims. It reports whether that has
// changed the root.
func (r *Root) SetMembers(urls map[string]string, self string) (changed bool) {
	members := maps.Clone(urls)
	for id := range urls {
		if id == self || r.Members[id+claimsMark] != "" {
			members[id+claimsMark] = "yes"
		}
	}
	changed = r.Claimed == 0 || !maps.Equal(members, r.Members)
	r.Members, r.Claimed = members, r.claimed()
	return changed
}

// claimed returns the revision up to which keys count as claimed. If an earlier release has dropped the number, all do.
func (r *Root) claimed() int64 {
	if r.Claimed == 0 {
		return r.Revision
	}
	return r.Claimed
}

func (r *Root) hasOlderMember() bool {
	for id := range r.Members {
		if !strings.HasSuffix(id, claimsMark) && r.Members[id+claimsMark] == "" {
			return true
		}
	}
	return false
}

// Claims lets the requests for a lock protect their key from each other. It writes as the frontend, so a client needs no
// rights for that.
type Claims struct{ store *Store }

// Claims returns the claims on the keys of the store.
func (s *Store) Claims() Claims { return Claims{s} }

// Add protects a key from Delete, without changing the key or the revision. The root has one number for all keys, so Add
// also protects those that were written earlier. The caller must check afterwards that the key still exists.
func (c Claims) Add(key *sdk.Key) error {
	ctx, cancel := context.WithTimeout(context.Background(), Timeout) // without a client, Update writes as the frontend
	defer cancel()
	contended := false
	return c.store.Update(ctx, func(root *Root) error {
		switch {
		case root.hasOlderMember():
			return ErrOlderMember
		case root.claimed() >= key.Modified:
			return ErrUnchanged
		case contended: // one write serves the whole crowd
			root.Claimed = root.Revision
		default:
			root.Claimed, contended = key.Modified, true
		}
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
		if err != nil || root.claimed() >= key.Modified {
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
// 0. The caller checks that its client may create and delete the key.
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
