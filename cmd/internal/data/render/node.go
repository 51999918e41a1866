package render

import (
	"fmt"
	"path"
)

// Tree is the subtree that a template gets. Names are relative to the root, which has the name ".".
type Tree interface {
	// Root returns the absolute path of the root.
	Root() string
	// Has reports whether a node exists.
	Has(name string) bool
	// Data returns the value of a node, or nil.
	Data(name string) []byte
	// Children returns the names of a node's children, sorted.
	Children(name string) []string
}

// node is a node as a template sees it.
type node struct {
	of   *rendering
	name string
}

func (n *node) at(name string) *node { return &node{n.of, name} }

// Path returns the absolute path.
func (n *node) Path() string { return path.Join(n.of.tree.Root(), n.name) }

// Name returns the last component of the path.
func (n *node) Name() string { return path.Base(n.Path()) }

// Data returns the value.
func (n *node) Data() string { return string(n.of.tree.Data(n.name)) }

// String makes a template print a node as its value.
func (n *node) String() string { return n.Data() }

// Children returns the children, sorted by name.
func (n *node) Children() (children []*node) {
	for _, name := range n.of.tree.Children(n.name) {
		children = append(children, n.at(name))
	}
	return children
}

// Has reports whether a node exists at a relative path.
func (n *node) Has(name string) bool { return n.of.tree.Has(path.Join(n.name, name)) }

// Child returns the node at a relative path.
func (n *node) Child(name string) (*node, error) {
	child := n.at(path.Join(n.name, name))
	if !n.Has(name) {
		return nil, fmt.Errorf("%s does not exist", child.Path())
	}
	return child, nil
}

// Get returns the value of the node at a relative path, or an empty string if the node does not exist.
func (n *node) Get(name string) (string, error) {
	if path.IsAbs(name) {
		return "", fmt.Errorf("%s must be relative to %s", name, n.Path())
	}
	return n.at(path.Join(n.name, name)).Data(), nil
}
