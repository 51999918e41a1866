package feed

import "github.com/grove-coordination/grove/sdk"

// Omitted is the kind of the only change of a transaction whose changes were too many to list; see [Room]. Its path is the
// root of a subtree that has all of them. A reader gets a gap in place of that transaction. No such transaction changes an
// ACL, so it hides no earlier change.
const Omitted sdk.ChangeKind = 5

// IsOmitted reports whether a transaction lacks its list of changes.
func IsOmitted(t sdk.Transaction) bool { return len(t.Changes) > 0 && t.Changes[0].Kind == Omitted }

// LastOmitted returns the zxid of the newest transaction that the window has got without its list of changes, or 0.
func (w *Window) LastOmitted() int64 { return w.omitted }

// BeforeOmitted returns the transactions before the first that lacks its list of changes. If that is the first transaction,
// it returns a *sdk.CompactedError.
func BeforeOmitted(transactions []sdk.Transaction) ([]sdk.Transaction, error) {
	for i, t := range transactions {
		switch {
		case !IsOmitted(t):
		case i == 0:
			return nil, &sdk.CompactedError{Floor: t.Zxid}
		default:
			return transactions[:i], nil
		}
	}
	return transactions, nil
}
