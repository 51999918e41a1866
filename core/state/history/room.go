package history

import (
	"maps"
	"math"
	"slices"

	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// headCost is about the size of the line with which an entry begins, without the names of the writer.
const headCost = 128

// room is what the deletes of one transaction may still add to the history.
type room struct {
	known bool
	bytes int64
	head  int64 // of an entry
}

// measureRoom returns half of the room that the tree had below the ceiling, plus half of the data that was deleted.
func (r *recording) measureRoom() room {
	measured := room{known: true, bytes: math.MaxInt64, head: headCost}
	for _, user := range Writer(r.writer()).Users {
		measured.head += int64(len(user))
	}
	measured.head += int64(len(appendNote(nil, r.by.Note)))
	t, ok := r.tree.(*tree.Tree)
	if !ok || r.Ceiling <= 0 {
		return measured
	}
	before, data := tree.Size(t), int64(0)
	for e := range tree.All(r.effects[:r.given]) {
		if isDelete(e) {
			before, data = before+tree.DeletedSize(e), data+int64(len(e.Before.Data))
		}
	}
	measured.bytes = (max(r.Ceiling-before, 0) + data) / 2
	return measured
}

// isDelete reports whether an effect deletes a node, or the value of a key.
func isDelete(e *tree.Effect) bool {
	return e.Kind == sdk.Deleted || e.Kind == sdk.Changed && e.Data == nil && e.Counted != nil
}

// affords reports whether the history has room for the entries of an effect, and takes that room.
func (r *recording) affords(l *grown, e *tree.Effect) bool {
	if !r.Frugal || !isDelete(e) {
		return true
	}
	if added := len(l.lines) - l.before; added >= removals {
		if bytes, _ := r.bound(l.ledger); added >= l.Entries || l.deleted >= bytes {
			return false // more entries would only push out those of the same transaction
		}
	}
	if !r.room.known {
		r.room = r.measureRoom()
	}
	if r.room.bytes < entryCost {
		return false
	}
	above := EntriesPath(e.Path)
	cost := r.room.head + r.size(above, nil, e.ACL)
	if stat, has := r.tree.Stat(above); (!has || r.KeepsImports && stat.NumChildren == 0) && l.Keep > 1 {
		cost = 2*cost + int64(len(e.Before.Data))
	}
	cost += int64(len(r.deletedKeys(e)))
	if cost > r.room.bytes {
		return false
	}
	r.room.bytes, l.deleted = r.room.bytes-cost, l.deleted+cost
	return true
}

// forget deletes the entries of a node. Without one for its delete, they would say that it still exists.
func (r *recording) forget(l *ledger, path string) {
	above := EntriesPath(path)
	for _, number := range r.tree.Children(above) {
		r.remove(l, above+"/"+number)
	}
}

// exceeds reports whether a ledger has more entries or bytes than it may.
func (k *Keeper) exceeds(l *ledger) bool {
	bytes, _ := k.bound(l)
	return len(l.lines) > 0 && (l.count > l.Entries || l.bytes > bytes)
}

// Exceeds reports whether the history has entries without a policy, or more than a policy allows. It only reads.
func Exceeds(k *Keeper) bool {
	for _, l := range k.policies {
		if k.exceeds(l) {
			return true
		}
	}
	return k.exceeds(&k.orphans)
}

// hasAged reports whether Trim would delete an entry of a ledger for its age, at a steady time.
func (k *Keeper) hasAged(t Tree, l *ledger, now int64) bool {
	if !k.TrimsAged || l.Age == 0 {
		return false
	}
	first := slices.IndexFunc(l.lines, func(e line) bool { return e.there(t) })
	return first >= 0 && now-k.Calendar.Steady(l.lines[first].zxid, l.lines[first].time) > l.Age.Milliseconds()
}

// HasAged reports whether Trim would delete entries for their age, at a steady time. It only reads.
func HasAged(k *Keeper, t Tree, now int64) bool {
	for _, l := range k.policies {
		if k.hasAged(t, l, now) {
			return true
		}
	}
	return false
}

// Trim deletes up to 1000 entries of Exceeds and HasAged as a transaction of its own, and returns the effects.
func Trim(k *Keeper, t Tree, at tree.Stamp) []tree.Effect {
	r := recording{Keeper: k, tree: t, at: at}
	for _, path := range slices.Sorted(maps.Keys(k.policies)) {
		if l := k.policies[path]; k.exceeds(l) || k.hasAged(t, l, k.Calendar.Steady(at.Zxid, at.Time)) {
			r.touch(l)
		}
	}
	r.trim()
	return r.effects
}
