package history

import (
	"cmp"
	"math"
	"slices"
	"strings"
)

// Owners says whose history an entry is, and how much each owner may have. Its answers must be the same on every server.
type Owners interface {
	// OwnerOf returns the owner of the node at a path.
	OwnerOf(path string) string
	// HistoryQuota returns the bytes beyond which the history of an owner does not grow; 0 is no limit.
	HistoryQuota(owner string) int64
	// Short reports whether memory is so short that HistoryRoom applies.
	Short() bool
	// HistoryRoom returns the weight that the nodes of an owner leave for its history.
	HistoryRoom(owner string) int64
}

// account is the history of one owner, under all policies. Entries without a policy belong to no account.
type account struct {
	owner  string
	shares []*share // their order differs between servers
	bytes  int64

	touched bool  // by the present transaction
	before  int64 // the bytes before that transaction
}

// share has the entries of one owner under one policy. The ledger of that policy has them too.
type share struct {
	ledger
	whole   *ledger
	account *account

	touched  bool // by the present transaction
	unsorted int  // the number of lines that it has added
}

// accountTable has the accounts of a keeper, and what the present transaction has touched.
type accountTable struct {
	byOwner       map[string]*account
	weights       map[string]int64 // by owner; see weight.go
	touched       []*account
	touchedShares []*share
}

// BytesOf returns the size of an owner's history, as policies count it. It only reads.
func BytesOf(k *Keeper, owner string) int64 {
	if a := k.accounts.byOwner[owner]; a != nil {
		return a.bytes
	}
	return 0
}

// touch returns the account of an owner, which the present transaction will trim.
func (t *accountTable) touch(owner string) *account {
	a := t.byOwner[owner]
	if a == nil {
		a = &account{owner: owner}
		t.byOwner[owner] = a
	}
	if !a.touched {
		a.touched, a.before, t.touched = true, a.bytes, append(t.touched, a)
	}
	return a
}

// touchShare returns the share of an owner in a ledger, and touches its account.
func (t *accountTable) touchShare(l *ledger, owner string) *share {
	a, s := t.touch(owner), l.shares[owner]
	if s == nil {
		if l.shares == nil {
			l.shares = map[string]*share{}
		}
		s = &share{whole: l, account: a}
		l.shares[owner], a.shares = s, append(a.shares, s)
	}
	if !s.touched {
		s.touched, t.touchedShares = true, append(t.touchedShares, s)
	}
	return s
}

// sort puts the new lines of all shares in order.
func (t *accountTable) sort(nodes Tree) {
	for _, s := range t.touchedShares {
		s.sort(nodes, len(s.lines)-s.unsorted)
		s.unsorted = 0
	}
}

// settle ends a transaction, and drops the shares that it has emptied.
func (t *accountTable) settle() {
	for _, s := range t.touchedShares {
		s.touched = false
		if s.count == 0 {
			delete(s.whole.shares, s.account.owner)
			s.account.shares = slices.DeleteFunc(s.account.shares, func(other *share) bool { return other == s })
		}
	}
	for _, a := range t.touched {
		a.touched = false
	}
	clear(t.touchedShares)
	t.touched, t.touchedShares = t.touched[:0], t.touchedShares[:0]
}

// charge adds to the entries and the bytes of a ledger, and of the owner of the entry at a path. It returns the owner's
// share, or nil if the entry has none.
func (k *Keeper) charge(l *ledger, entry string, count int, bytes int64) *share {
	l.count, l.bytes = l.count+count, l.bytes+bytes
	if k.Owners == nil || l == &k.orphans {
		return nil
	}
	owner, _ := k.ownerOf(entry)
	s := k.accounts.touchShare(l, owner)
	s.count, s.bytes, s.account.bytes = s.count+count, s.bytes+bytes, s.account.bytes+bytes
	return s
}

// add adds an entry to a ledger and to its owner's share. The caller sorts both afterwards.
func (k *Keeper) add(l *ledger, added line, bytes int64) {
	l.lines = append(l.lines, added)
	s := k.charge(l, added.path, 1, bytes)
	if s != nil {
		s.lines, s.unsorted = append(s.lines, added), s.unsorted+1
	}
}

// largestShare returns the share that has the most of what exceeds the policy: entries, or else bytes.
func (l *ledger) largestShare() (largest *share) {
	size := func(s *share) int64 {
		if l.count > l.Entries {
			return int64(s.count)
		}
		return s.bytes
	}
	for owner, s := range l.shares {
		if largest == nil || cmp.Or(cmp.Compare(size(s), size(largest)), strings.Compare(owner, largest.account.owner)) > 0 {
			largest = s
		}
	}
	return largest
}

// oldestShare returns the share that begins with the oldest entry of the account, or nil if it has none.
func (a *account) oldestShare(t Tree) (oldest *share) {
	for _, s := range a.shares {
		s.skipDeleted(t)
		if len(s.lines) > 0 && (oldest == nil || compareLines(s.lines[0], oldest.lines[0]) < 0) {
			oldest = s
		}
	}
	return oldest
}

// limits returns the bytes and the weight that an account may have after the present transaction. A history that was above
// its quota before, as after an upgrade, may keep its size.
func (k *Keeper) limits(a *account) (bytes, weight int64) {
	bytes = max(cmp.Or(k.Owners.HistoryQuota(a.owner), math.MaxInt64), a.before)
	if a.bytes > 0 && k.Owners.Short() {
		return bytes, k.Owners.HistoryRoom(a.owner)
	}
	return bytes, math.MaxInt64
}

// trimAccounts deletes the oldest entries of each owner that the transaction has taken beyond its limit.
func (r *recording) trimAccounts() {
	for _, a := range r.accounts.touched {
		bytes, weight := r.limits(a)
		for a.bytes > bytes || r.accounts.weights[a.owner] > weight {
			s := a.oldestShare(r.tree)
			if s == nil {
				break
			}
			r.remove(s.whole, s.takeFirst().path)
		}
	}
	r.accounts.settle()
}
