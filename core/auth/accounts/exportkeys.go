package accounts

import (
	"maps"
	"slices"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// ExportKeys returns the requests that give another cluster the accounts and roles of a root, with the hashes of their
// passwords, and enable them. Unless they are enabled and the client may manage them, it returns only the space
// that keeps a closed root closed.
func (t *Table) ExportKeys(who []sdk.Identity, root sdk.KeyRoot) (list []access.Request) {
	enable, caller := access.Request{Do: access.EnableKeys, Keys: root}, t.Caller(who)
	switch {
	case t.SpaceOf(string(root)) == nil && t.spaceBelow(string(root)) == nil:
		return nil
	case !t.Keys[root].Enabled, !t.Valid(who), t.authorizeKeys(who, &caller, &enable) != nil:
		return []access.Request{{Do: access.AddSpace, Name: "etcd", Path: string(root)}}
	}
	ofOthers := func(name string) bool {
		other, _, _ := access.SplitKeyName(name)
		return other != root
	}
	for _, name := range slices.DeleteFunc(slices.Sorted(maps.Keys(t.roles)), ofOthers) {
		list = append(list, access.Request{Do: access.AddRole, Keys: root, Name: name})
		for _, granted := range t.roles[name].Ranges {
			list = append(list, access.Request{Do: access.ChangeRole, Keys: root, Name: name, Range: &granted})
		}
	}
	for _, name := range slices.DeleteFunc(slices.Sorted(maps.Keys(t.accounts)), ofOthers) {
		a := t.accounts[name]
		add := access.Request{Do: access.AddAccount, Keys: root, Name: name, Roles: a.Roles}
		if len(a.Passwords) > 0 {
			add.Password = &a.Passwords[0].Password
		}
		list = append(list, add)
	}
	return append(list, enable)
}
