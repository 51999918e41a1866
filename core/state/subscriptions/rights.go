package subscriptions

import (
	"github.com/grove-coordination/grove/core/auth/accounts"
)

// Apply notes when a reader gains nodes. A member that compared the rights at each request would miss a role that was taken
// and given back in between, although it has left out changes meanwhile.

// Rights holds the rights of some subscriptions before a change of the accounts.
type Rights map[*Subscription]*readable

// RightsBefore returns the rights that an encoded change of the accounts may alter.
func (t *Table) RightsBefore(table *accounts.Table, change []byte) Rights {
	if len(t.byID) == 0 {
		return nil
	}
	affected := accounts.AffectedReaders(table, change)
	if affected == nil {
		return nil
	}
	before, cache := Rights{}, newRightsCache(table)
	for s := range t.All() {
		if affected(&s.Selection.Reader) {
			before[s] = cache.of(&s.Selection.Reader)
		}
	}
	return before
}

// AccountsChanged removes the subscriptions of removed accounts, and gives a gap to those that may read more than before.
func (t *Table) AccountsChanged(before Rights, outcome *accounts.Outcome, at Place) {
	if len(before) == 0 && len(outcome.Removed) == 0 {
		return
	}
	cache := newRightsCache(at.Accounts)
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
		now := cache.of(reader)
		// The removal of a space hides its unread changes, and shows its nodes to all.
		removed := outcome.RemovedSpace != nil && overlaps(outcome.RemovedSpace.Path, s.Selection.Paths)
		t.edit(s, at, func() {
			t.setRoots(s, now, at)
			s.Edition++
			if now.exceeds(was, s.Selection.Paths) || removed && !(now.Admin && !reader.Limited) {
				s.Widened = at.Position
			}
		})
	}
}
