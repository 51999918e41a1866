package accounts

import (
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// This file tells package storage where the spaces keep their nodes.

// HasTeams reports whether the cluster has a space other than those of etcd's auth enable.
func (t *Table) HasTeams() bool {
	for _, s := range t.spaces.byName {
		if !s.ForKeys {
			return true
		}
	}
	return false
}

// PathsOfSpacesIn returns, in any order, the paths of the spaces that lie directly in a space, or for nil in none.
func (t *Table) PathsOfSpacesIn(outer *access.Space) (paths []string) {
	if outer != nil && !outer.ForKeys {
		return nil
	}
	for path := range t.spaces.byPath {
		if parent, _ := sdk.SplitPath(path); t.SpaceOf(parent) == outer {
			paths = append(paths, path)
		}
	}
	return paths
}

// SettingsOfSpaces returns the paths of the rules and modules of all spaces.
func (t *Table) SettingsOfSpaces(nodes *tree.Tree) (paths []string) {
	for _, root := range [...]string{rulesRoot, modulesRoot} {
		for _, path := range childrenWith(nodes, root, "") {
			if t.SpaceOfSetting(path) != nil {
				paths = append(paths, path)
			}
		}
	}
	return paths
}
