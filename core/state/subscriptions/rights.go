package subscriptions

import (
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/sdk"
)

// Apply notes when a reader gains nodes. A member that compared the rights at each request would miss a role that was taken
// and given back in between, although it has left out changes meanwhile.

// rightsCache computes the rights of each reader once.
type rightsCache map[string]sdk.Rights

// of returns the rights of a reader, which are empty without an account.
func (c rightsCache) of(reader *accounts.Reader, table *accounts.Table) sdk.Rights {
	if reader.Account == "" {
		return sdk.Rights{}
	}
	key := fmt.Sprintf("%#v", *reader)
	rights, known := c[key]
	if !known {
		rights = reader.Rights(table)
		c[key] = rights
	}
	return rights
}

// Rights holds the rights of some subscriptions before a change of the accounts.
type Rights map[*Subscription]sdk.Rights

// RightsBefore returns the rights that an encoded change of the accounts may alter.
func (t *Table) RightsBefore(table *accounts.Table, change []byte) Rights {
	if len(t.byID) == 0 {
		return nil
	}
	affected := accounts.AffectedReaders(table, change)
	if affected == nil {
		return nil
	}
	before, cache := Rights{}, rightsCache{}
	for s := range t.All() {
		if affected(&s.Selection.Reader) {
			before[s] = cache.of(&s.Selection.Reader, table)
		}
	}
	return before
}

// AccountsChanged removes the subscriptions of removed accounts, and gives a gap to those that may read more than before.
func (t *Table) AccountsChanged(before Rights, outcome *accounts.Outcome, at Place) {
	if len(before) == 0 && len(outcome.Removed) == 0 {
		return
	}
	cache := rightsCache{}
	for _, s := range t.sorted() {
		reader := &s.Selection.Reader
		if reader.Account != "" && !reader.Exists(at.Accounts) {
			t.remove(s)
			continue
		}
		was, affected := before[s]
		if !affected {
			continue
		}
		now := cache.of(reader, at.Accounts)
		// The removal of a space hides its unread changes, and shows its nodes to all.
		removed := outcome.RemovedSpace != nil && overlaps(outcome.RemovedSpace.Path, s.Selection.Paths)
		t.edit(s, at, func() {
			t.setRoots(s, now, at)
			s.Edition++
			if exceeds(now, was, s.Selection.Paths) || removed && !(now.Admin && !reader.Limited) {
				s.Widened = at.Position
			}
		})
	}
}

// exceeds reports whether some rights allow reading a node in some subtrees that earlier rights did not.
func exceeds(now, was sdk.Rights, roots []string) bool {
	if len(now.Subtrees) == 0 {
		return false
	}
	gainedAt := func(path string) bool { return now.At(path)&^was.At(path)&sdk.PermRead != 0 }
	gainedInside := func(s sdk.SubtreePerm) bool { return within(s.Path, roots) && gainedAt(s.Path) }
	gainedKeys := func(k sdk.KeyPerm) bool {
		return k.Perms&sdk.PermRead != 0 && overlaps(string(k.Root), roots) && !slices.Contains(was.Keys, k)
	}
	return now.Admin && !was.Admin || slices.ContainsFunc(roots, gainedAt) || slices.ContainsFunc(now.Keys, gainedKeys) ||
		slices.ContainsFunc(now.Subtrees, gainedInside) || slices.ContainsFunc(was.Subtrees, gainedInside)
}
