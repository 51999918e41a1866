package history

import (
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/auth/public"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// removals is how many entries one transaction removes at most to keep within the bounds of policies on the whole, and
// nodeRemovals how many one change removes of its own node.
const (
	removals     = 1000
	nodeRemovals = 100
)

// maxEffects is the number of effects on the history at which they go to Keeper.Overflow.
const maxEffects = 4096

// server is who writes history.
var server = tree.Actor{Identities: []sdk.Identity{sdk.Super}}

// recording is the history of one transaction under way.
type recording struct {
	*Keeper
	tree    Tree
	at      tree.Stamp
	by      tree.Actor
	effects []tree.Effect
	given   int // the number of effects that the transaction had without the history
	room    room
	touched []grown // ledgers, each once
}

// grown is a ledger, and how many lines it had before.
type grown struct {
	*ledger
	before  int
	deleted int64 // the bytes of the entries that deletes have added
}

// write does one op as the server, whom no quota stops.
func (r *recording) write(op sdk.Op) (code sdk.Code) {
	if len(r.effects) >= r.given+maxEffects && r.Overflow != nil {
		r.Overflow(r.effects[r.given:])
		clear(r.effects[r.given:])
		r.effects = r.effects[:r.given]
	}
	before := len(r.effects)
	_, code, r.effects = r.tree.Write(r.at, server, &op, r.effects)
	for i := before; i < len(r.effects); i++ {
		r.weigh(&r.effects[i])
	}
	return code
}

// enter writes an entry for every effect below a policy.
func (r *recording) enter(effects []tree.Effect) {
	short := r.Owners != nil && r.Owners.Short()
	for e := range tree.All(effects) {
		if short && !isDelete(e) { // the history gives way to all nodes of its owner
			r.accounts.touch(r.Owners.OwnerOf(e.Path))
		}
		l := r.ledger(e.Path)
		if l == &r.orphans {
			r.dropUnusedImport(e.Path)
			continue
		}
		own := *e // affords reads the effects too, which overwrites a condensed one
		if r.affords(r.touch(l), &own) {
			r.note(l, &own)
		} else {
			r.forget(l, own.Path)
			r.dropUnusedImport(own.Path)
		}
	}
}

// touch returns the entry of a ledger in touched, which it adds if need be.
func (r *recording) touch(l *ledger) *grown {
	i := slices.IndexFunc(r.touched, func(g grown) bool { return g.ledger == l })
	if i < 0 {
		i, r.touched = len(r.touched), append(r.touched, grown{ledger: l, before: len(l.lines)})
	}
	return &r.touched[i]
}

// note writes the entry of one effect, behind that of what the node held before if it had none: that would be lost with
// the first change that history knows of.
func (r *recording) note(l *ledger, e *tree.Effect) {
	above, may := EntriesPath(e.Path), readers(e.ACL)
	if r.prepare(l, above, may) && e.Kind != sdk.Created && l.Keep > 1 {
		r.put(l, above, may, beforeEntry(&e.Before), nil)
	}
	r.put(l, above, may, newEntry(r.at, r.writer(), &e.Change), r.deletedKeys(e))
	r.shorten(l, above)
}

// put writes an entry, with the result of deletedKeys.
func (r *recording) put(l *ledger, above string, may []sdk.ACL, entry Entry, acl []byte) {
	r.text = entry.append(r.text[:0], acl...)
	op := sdk.Op{Kind: sdk.OpCreate, Path: above + "/", Data: r.text, ACL: may, Mode: sdk.ModePersistentSequential}
	if r.create(op) != sdk.OK {
		return
	}
	path := r.effects[len(r.effects)-1].Path
	stat, _ := r.tree.Stat(path)
	r.add(l, lineOf(path, stat), r.sizeAt(r.tree, path))
}

// shorten removes the oldest entries of one node until no more are left than are kept, or enough is done for now. Which
// they are is read from the names: super may have taken out any.
func (r *recording) shorten(l *ledger, above string) {
	stat, _ := r.tree.Stat(above)
	excess := min(int(stat.NumChildren)-l.Keep, nodeRemovals)
	if excess <= 0 {
		return
	}
	for _, number := range r.tree.Children(above)[:excess] {
		r.remove(l, above+"/"+number)
	}
}

// prepare makes the node above the entries, or, when the readers are others than the last time, takes the entries from
// those who are not among them any more. It reports whether the history of the node begins now.
func (r *recording) prepare(l *ledger, above string, may []sdk.ACL) bool {
	_, acl, stat, ok := r.tree.Get(above)
	switch {
	case !ok:
		op := sdk.Op{Kind: sdk.OpCreate, Path: above, ACL: may}
		if r.create(op) == sdk.CodeNoNode {
			r.create(sdk.Op{Kind: sdk.OpCreate, Path: EntriesRoot, ACL: nobody})
			r.create(op)
		}
	case !slices.Equal(acl, may):
		for _, number := range r.tree.Children(above) {
			path := above + "/" + number
			data, acl, _, _ := r.tree.Get(path)
			r.restrict(path, both(acl, may))
			r.charge(l, path, 0, r.sizeAt(r.tree, path)-r.size(path, data, acl))
		}
		r.restrict(above, may)
	}
	return !ok || r.KeepsImports && stat.NumChildren == 0
}

// create makes a node. Lists that a node may not be given, which come from trees of other servers, are replaced by one that
// lets nobody read.
func (r *recording) create(op sdk.Op) sdk.Code {
	code := r.write(op)
	if code == sdk.CodeInvalidACL {
		op.ACL = nobody
		code = r.write(op)
	}
	return code
}

func (r *recording) restrict(path string, acl []sdk.ACL) {
	op := sdk.Op{Kind: sdk.OpSetACL, Path: path, ACL: acl, Version: sdk.AnyVersion}
	if r.write(op) == sdk.CodeInvalidACL {
		op.ACL = nobody
		r.write(op)
	}
}

// trim brings what has grown, and what no policy is for, within its bounds.
func (r *recording) trim() {
	r.accounts.sort(r.tree)
	left := removals
	if r.orphans.count > 0 {
		r.touch(&r.orphans)
	}
	for _, l := range r.touched {
		bytes, inSpace := r.bound(l.ledger)
		if inSpace || r.Frugal { // or a client could add entries faster than they go
			left += max(len(l.lines)-l.before, 0)
		}
		l.sort(r.tree, min(l.before, len(l.lines)))
		for ; left > 0; left-- {
			oldest, ok := l.excess(r.tree, r.at, r.Calendar, bytes)
			if !ok {
				break
			}
			r.remove(l.ledger, oldest.path)
		}
	}
	r.trimAccounts()
}

// remove deletes an entry. The last entry takes the node above it along, unless that has the record of an import.
func (r *recording) remove(l *ledger, path string) {
	r.charge(l, path, -1, -r.sizeAt(r.tree, path))
	r.write(sdk.Op{Kind: sdk.OpDelete, Path: path, Version: sdk.AnyVersion})
	above, _ := sdk.SplitPath(path)
	stat, ok := r.tree.Stat(above)
	if !ok || stat.NumChildren > 0 {
		return
	}
	if subject, _ := Path(strings.TrimPrefix(above, EntriesRoot+"/")); r.hasImport(subject) {
		r.dropUnusedImport(subject)
	} else {
		r.write(sdk.Op{Kind: sdk.OpDelete, Path: above, Version: sdk.AnyVersion})
	}
}

// writer returns the client of the transaction as an entry may name it.
func (r *recording) writer() tree.Actor {
	by := r.by
	if r.Discreet {
		by.Identities = public.Identities(by.Identities)
	}
	return by
}
