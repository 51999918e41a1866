package filesync

import (
	"maps"
	"slices"
)

// templateTree is a tree as a template gets it.
type templateTree struct{ *tree }

// Root implements render.Tree.
func (t templateTree) Root() string { return t.root }

// Has implements render.Tree.
func (t templateTree) Has(name string) bool { return t.has(name) }

// Data implements render.Tree.
func (t templateTree) Data(name string) []byte { return t.data[name] }

// Children implements render.Tree.
func (t templateTree) Children(name string) []string {
	return slices.Sorted(maps.Keys(t.children[name]))
}
