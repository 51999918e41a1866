package history

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// maxImports limits the records of imports that an owner has.
const maxImports = 2000

// importIndex has the paths whose node below EntriesRoot has data, by their owners. That data is the record of an import.
type importIndex map[string]map[string]bool

func (k *Keeper) importOwner(path string) string {
	if k.Owners == nil {
		return ""
	}
	return k.Owners.OwnerOf(path)
}

func (k *Keeper) hasImport(path string) bool {
	return len(k.imports) > 0 && k.imports[k.importOwner(path)][path]
}

// indexImport makes the index agree with the child of EntriesRoot that has a name.
func (k *Keeper) indexImport(t Tree, name string) {
	if !k.KeepsImports {
		return
	}
	stat, _ := t.Stat(EntriesRoot + "/" + name)
	if stat.DataLength == 0 && len(k.imports) == 0 {
		return
	}
	path, err := Path(name)
	if err != nil {
		return
	}
	owner := k.importOwner(path)
	if stat.DataLength == 0 {
		delete(k.imports[owner], path)
		if len(k.imports[owner]) == 0 {
			delete(k.imports, owner)
		}
		return
	}
	if k.imports == nil {
		k.imports = importIndex{}
	}
	if k.imports[owner] == nil {
		k.imports[owner] = map[string]bool{}
	}
	k.imports[owner][path] = true
}

// keepsBelow reports whether a policy keeps the changes of a node, or of a node below it.
func (k *Keeper) keepsBelow(path string) bool {
	if k.ledger(path) != &k.orphans {
		return true
	}
	for subject, l := range k.policies {
		if l.Keep > 0 && sdk.Below(subject, path) {
			return true
		}
	}
	return false
}

// RecordImport stores the record of an import to an existing node in a separate transaction, and returns the effects. It
// stores nothing where no policy keeps changes.
func RecordImport(k *Keeper, t Tree, at tree.Stamp, path string, record []byte) []tree.Effect {
	_, acl, _, exists := t.Get(path)
	if !k.KeepsImports || !exists || !k.keepsBelow(path) {
		return nil
	}
	r := recording{Keeper: k, tree: t, at: at}
	if owned := k.imports[k.importOwner(path)]; len(owned) >= maxImports && !owned[path] {
		r.dropImport(oldestImport(t, owned))
	}
	r.prepare(k.ledger(path), EntriesPath(path), readers(acl))
	r.write(sdk.Op{Kind: sdk.OpSetData, Path: EntriesPath(path), Data: record, Version: sdk.AnyVersion})
	k.indexImport(t, Name(path))
	k.accounts.settle()
	return r.effects
}

func oldestImport(t Tree, paths map[string]bool) (oldest string) {
	var oldestZxid int64
	for path := range paths {
		stat, _ := t.Stat(EntriesPath(path))
		if oldest == "" || cmp.Or(cmp.Compare(stat.Mzxid, oldestZxid), cmp.Compare(path, oldest)) < 0 {
			oldest, oldestZxid = path, stat.Mzxid
		}
	}
	return oldest
}

// dropImport deletes the record of a path, with its node unless that has entries.
func (r *recording) dropImport(path string) {
	op := sdk.Op{Kind: sdk.OpDelete, Path: EntriesPath(path), Version: sdk.AnyVersion}
	if hasEntries(r.tree, op.Path) {
		op.Kind = sdk.OpSetData
	}
	r.write(op)
	r.indexImport(r.tree, Name(path))
}

// dropUnusedImport deletes the record of a path that has neither a node nor entries.
func (r *recording) dropUnusedImport(path string) {
	if !r.hasImport(path) || hasEntries(r.tree, EntriesPath(path)) {
		return
	}
	if _, exists := r.tree.Stat(path); !exists {
		r.dropImport(path)
	}
}

// heedImports takes over what super has done to the records, and deletes the records that have lost their policies.
// Imports without a history leave no record, so an old record would make their changes look like changes by hand.
func (r *recording) heedImports(effects []tree.Effect) {
	policiesChanged := false
	for e := range tree.All(effects) {
		if name, ok := strings.CutPrefix(e.Path, EntriesRoot+"/"); ok && !strings.Contains(name, "/") {
			r.indexImport(r.tree, name)
		}
		policiesChanged = policiesChanged || sdk.Below(e.Path, PoliciesRoot)
	}
	if !policiesChanged {
		return
	}
	var lost []string
	for _, owned := range r.imports {
		lost = append(lost, slices.DeleteFunc(slices.Collect(maps.Keys(owned)), r.keepsBelow)...)
	}
	slices.Sort(lost)
	for _, path := range lost {
		r.dropImport(path)
	}
}

// hasEntries reports whether a child of EntriesRoot exists and has entries.
func hasEntries(t Tree, above string) bool {
	stat, _ := t.Stat(above)
	return stat.NumChildren > 0
}
