package core

import (
	"context"
	"math"
	"slices"

	"github.com/grove-coordination/grove/core/internal/accounts"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/internal/store"
	"github.com/grove-coordination/grove/core/tree"
	"github.com/grove-coordination/grove/sdk"
)

var _ sdk.KeyChecker = (*Node)(nil)

// CheckKeys implements sdk.KeyChecker.
func (n *Node) CheckKeys(ctx context.Context, root sdk.KeyRoot, who []sdk.Identity, reads []sdk.KeyRead) error {
	if err := n.mayAnswer(ctx, needData); err != nil {
		return err
	}
	check := keyCheck{store: n.store, root: root, who: n.logins.complete(who)}
	if len(check.who) == 0 && len(who) > 0 {
		return sdk.ErrRevoked
	}
	return check.run(reads)
}

// keyCheck is one call of CheckKeys. It holds the state for smallRead keys at a time.
type keyCheck struct {
	store *store.Store
	root  sdk.KeyRoot
	who   []sdk.Identity
}

func (c keyCheck) run(reads []sdk.KeyRead) error {
	if sdk.IsSuper(c.who) {
		return nil
	}
	if err := c.checkRevisions(reads); err != nil {
		return err
	}
	if err := c.checkRoles(reads); err != nil || !accounts.HasOwnAccount(c.who) {
		return err
	}
	for part := range slices.Chunk(reads, smallRead) {
		if !store.Get(c.store, func(s *fsm.State) bool { return c.showsNodes(s, part) }) {
			return sdk.CodeNoAuth
		}
	}
	for _, read := range reads {
		if !read.CountOnly && !read.Span.Single() && !c.showsKeys(read.Span) {
			return sdk.CodeNoAuth
		}
	}
	return nil
}

// checkRevisions refuses the revisions of removed spaces.
func (c keyCheck) checkRevisions(reads []sdk.KeyRead) error {
	oldest := int64(math.MaxInt64)
	for _, read := range reads {
		if read.Revision > 0 {
			oldest = min(oldest, read.Revision)
		}
	}
	if oldest == math.MaxInt64 {
		return nil
	}
	hidden := store.Get(c.store, func(s *fsm.State) accounts.HiddenKeys {
		return accounts.KeysHiddenAt(s.Accounts, s.Tree, c.root, oldest)
	})
	floor := int64(0)
	for _, read := range reads {
		if first := hidden.Floor(read.Span); read.Revision > 0 && read.Revision < first {
			floor = max(floor, first)
		}
	}
	if floor > 0 {
		return &sdk.KeysCompactedError{Floor: floor}
	}
	return nil
}

// checkRoles refuses unless the client's roles let it read every key that the spans can have. The etcd frontend checks the
// roles of its clients itself, and chooses the errors after which they log in again.
func (c keyCheck) checkRoles(reads []sdk.KeyRead) (err error) {
	if slices.Contains(c.who, tree.KeyClients) {
		return nil
	}
	for i := 0; i < len(reads) && err == nil; i++ {
		c.store.View(func(s *fsm.State) {
			if !s.Accounts.Valid(c.who) {
				err = sdk.ErrRevoked
			} else if _, all := accounts.AllowedKeys(s.Accounts, c.who, c.root, reads[i].Span, sdk.PermRead); !all {
				err = sdk.CodeNoAuth
			}
		})
	}
	return err
}

// showsNodes reports whether the client may read the node of each single key, and the node above each other span.
func (c keyCheck) showsNodes(s *fsm.State, reads []sdk.KeyRead) bool {
	for _, read := range reads {
		path, isKey := "", read.Span.Single() && read.Span.Start != ""
		if isKey {
			path = c.root.Path(read.Span.Start)
		} else {
			path = c.root.Parent(read.Span.Prefix())
		}
		if !s.ACLsShow(c.who, path, isKey && read.Revision > 0) {
			return false
		}
	}
	return true
}

// showsKeys reports whether the client may read all keys that a span has now.
func (c keyCheck) showsKeys(span sdk.KeySpan) bool {
	for readable := true; !span.Empty(); {
		next := ""
		c.store.View(func(s *fsm.State) {
			if view := tree.Keys(s.Tree, c.root); view != nil {
				readable, next = view.Readable(c.who, span, smallRead)
			}
		})
		if next == "" {
			return readable
		}
		span.Start = next
	}
	return true
}
