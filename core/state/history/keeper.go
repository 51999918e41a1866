package history

import (
	"cmp"

	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// Tree is what a keeper needs of the tree; core/state/tree's Tree has it.
type Tree interface {
	Write(at tree.Stamp, who tree.Actor, op *sdk.Op, dst []tree.Effect) (sdk.Result, sdk.Code, []tree.Effect)
	Get(path string) (data []byte, acl []sdk.ACL, stat sdk.Stat, ok bool)
	Stat(path string) (sdk.Stat, bool)
	Children(path string) []string
}

var _ Tree = (*tree.Tree)(nil)

// Keeper keeps the history of one tree. The zero value is that of a tree without policies. It needs the same lock as
// writing to the tree.
type Keeper struct {
	Calendar *tree.Calendar // for the ages of entries; nil: their times are steady

	// CountsNames lets a long path or ACL of an entry count in the bytes of its policy. Call Load after changing it.
	CountsNames bool

	// Spaces has the quotas of the spaces. A policy in a space keeps no more bytes than the space may have. It may be nil.
	Spaces interface {
		Quota(path string) (root string, nodes, bytes int64)
	}

	// Owners divides the history among owners, from feature level 6 on. It may be nil. Call Load after they have changed.
	Owners Owners

	// Discreet leaves out of an entry a name of the scheme digest that is a secret, from feature level 5 on.
	Discreet bool

	// KeepsACLs adds the ACL of a node to the entry of its delete, from feature level 6 on.
	KeepsACLs bool

	// KeepsKinds adds the attributes of a node to the entry of its delete, from feature level 8 on.
	KeepsKinds bool

	// KeepsImports lets a path have the record of an import, from feature level 9 on. Call Load after changing it.
	KeepsImports bool

	// TrimsAged lets Trim delete the entries that are too old, from feature level 6 on.
	TrimsAged bool

	// Frugal limits what deletes add to the history, from feature level 5 on; see the package comment.
	Frugal bool
	// Ceiling is the tree.Size that the entries of deletes must not make the tree pass; 0: none.
	Ceiling int64

	// Overflow takes the effects on the history whenever a transaction has many. The keeper does not return these, and reuses
	// the list. It may be nil.
	Overflow func([]tree.Effect)

	policies map[string]*ledger // by the path they are for
	orphans  ledger             // entries that no policy is for any more; it keeps nothing
	accounts accountTable       // empty without Owners
	imports  importIndex        // empty without KeepsImports
	text     []byte             // of the entry written last, to be written over
}

// maxKeptText is the size up to which a keeper keeps its buffer for entries.
const maxKeptText = 4 << 20

// Load makes the keeper that of this tree, whose history it may not have written. It takes as long as there are entries.
func (k *Keeper) Load(t Tree) {
	k.policies, k.orphans, k.text = nil, ledger{}, nil
	k.imports = nil
	k.accounts = accountTable{byOwner: map[string]*account{}, weights: map[string]int64{}}
	for _, name := range t.Children(PoliciesRoot) {
		if path, policy, ok := parsePolicyNode(t, name); ok {
			k.set(path, policy)
		}
	}
	for _, name := range t.Children(EntriesRoot) {
		k.loadEntries(t, name)
		k.loadWeight(t, EntriesRoot+"/"+name)
		k.indexImport(t, name)
	}
	k.orphans.sort(t, 0)
	for _, l := range k.policies { // each for itself: their order does not matter
		l.sort(t, 0)
	}
	k.accounts.sort(t)
	k.accounts.settle()
}

func (k *Keeper) loadEntries(t Tree, name string) {
	l := k.ledgerNamed(name)
	for _, number := range t.Children(EntriesRoot + "/" + name) {
		path := EntriesRoot + "/" + name + "/" + number
		stat, _ := t.Stat(path)
		k.add(l, lineOf(path, stat), k.sizeAt(t, path))
	}
}

// ledger is that of the nearest policy for path, or that of the orphans.
func (k *Keeper) ledger(path string) *ledger {
	for above := path; above != "" && !sdk.Below(path, Root); above, _ = sdk.SplitPath(above) {
		if l := k.policies[above]; l != nil {
			if l.Keep == 0 {
				break
			}
			return l
		}
		if above == sdk.GroveRoot {
			break // what is Grove's own needs a policy there
		}
	}
	return &k.orphans
}

// idle reports whether there is nothing to keep and nothing to remove.
func (k *Keeper) idle() bool { return len(k.policies) == 0 && k.orphans.count == 0 }

// Record writes into the tree what the effects of a transaction leave in history, as a part of the same transaction, and
// removes what is beyond the policies. It appends the effects of that to those it is given and returns all. It must be
// called once for every transaction that had an effect, after it, with the stamp of the transaction and whoever wrote
// it: nobody, or a session without identities, for what the server does.
func (k *Keeper) Record(t Tree, at tree.Stamp, by tree.Actor, effects []tree.Effect) []tree.Effect {
	own := concernsHistory(effects)
	if !own && k.idle() {
		return effects
	}
	r := recording{Keeper: k, tree: t, at: at, by: by, effects: effects, given: len(effects)}
	if own {
		r.heed(effects)
	}
	r.enter(effects)
	r.trim()
	if cap(k.text) > maxKeptText {
		k.text = nil
	}
	return r.effects
}

// concernsHistory reports whether a client has changed something below Root.
func concernsHistory(effects []tree.Effect) bool {
	for i := range effects {
		if sdk.Below(effects[i].Path, Root) {
			return true
		}
	}
	return false
}

// Seal leaves the entries of the paths that match to the superusers, and returns the effects. It takes as long as there are
// paths with a history, and entries of those that match.
func (k *Keeper) Seal(t Tree, at tree.Stamp, matches func(path string) bool) []tree.Effect {
	r := recording{Keeper: k, tree: t, at: at}
	for _, name := range t.Children(EntriesRoot) {
		if path, err := Path(name); err == nil && matches(path) {
			r.prepare(k.ledger(path), EntriesPath(path), nobody)
		}
	}
	k.accounts.settle()
	return r.effects
}

// bound returns the bytes that a ledger may have, and whether its policy is in a space.
func (k *Keeper) bound(l *ledger) (bytes int64, inSpace bool) {
	if k.Spaces == nil {
		return l.Bytes, false
	}
	root, _, quota := k.Spaces.Quota(l.path)
	return min(l.Bytes, cmp.Or(quota, l.Bytes)), root != ""
}
