package filesync

import (
	"bytes"
	"errors"
	"fmt"
	"path"
	"path/filepath"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// The longest file name and the longest path below the directory, in bytes.
const maxName, maxPath = 255, 1024

// tree is a subtree in memory. Its keys are slash-separated names relative to the root, which is ".". A node that the login
// cannot read exists, without data, as long as it has readable descendants.
type tree struct {
	root     string
	data     map[string][]byte
	children map[string]map[string]bool // has no empty sets
}

func newTree(root string) *tree {
	return &tree{root: root, data: map[string][]byte{}, children: map[string]map[string]bool{}}
}

// apply applies a change, and adds the node and its ancestors to touched.
func (t *tree) apply(c sdk.Change, touched map[string]bool) {
	name := path.Join(".", strings.TrimPrefix(c.Path, t.root))
	if c.Kind == sdk.Deleted {
		delete(t.data, name)
	} else {
		t.data[name] = c.Data
	}
	for touched["."] = true; name != "."; name = path.Dir(name) {
		touched[name] = true
		parent := path.Dir(name)
		switch {
		case !t.has(name):
			delete(t.children[parent], name)
			if len(t.children[parent]) == 0 {
				delete(t.children, parent)
			}
		case t.children[parent] == nil:
			t.children[parent] = map[string]bool{name: true}
		default:
			t.children[parent][name] = true
		}
	}
}

func (t *tree) has(name string) bool {
	_, ok := t.data[name]
	return ok || t.children[name] != nil
}

// addNames adds a node and its descendants to names.
func (t *tree) addNames(name string, names map[string]bool) {
	names[name] = true
	for child := range t.children[name] {
		t.addNames(child, names)
	}
}

// entry returns what a node is on disk. The error says why the node, or its data, cannot be on disk.
func (t *tree) entry(name string) (entry, error) {
	if !t.has(name) {
		return entry{}, nil
	}
	if err := checkName(name); err != nil {
		return entry{}, fmt.Errorf("%w; rename the node", err)
	}
	data := t.data[name]
	if name == "." || data == nil || t.children[name] != nil {
		switch text := string(bytes.TrimSpace(data)); {
		case text == "" || text == "{}": // a parent gets {} if a rule demands data
			return entry{kind: kindDirectory}, nil
		case t.children[name] == nil:
			return entry{}, errors.New("only the nodes below it become files; watch its parent, or use --template")
		}
		return entry{kind: kindDirectory}, errors.New("it has children, so no file can hold its data; move the data to a child")
	}
	return entry{kind: kindFile, data: data}, nil
}

// checkName returns why no file can have a name, or nil.
func checkName(name string) error {
	if len(name) > maxPath {
		return fmt.Errorf("the path of a file can have at most %d bytes", maxPath)
	}
	if _, err := filepath.Localize(name); err != nil {
		return errors.New("the operating system does not allow this file name")
	}
	for part := range strings.SplitSeq(name, "/") {
		if len(part) > maxName {
			return fmt.Errorf("a file name can have at most %d bytes", maxName)
		}
		if IsReserved(part) {
			return fmt.Errorf("names that start with %s are reserved", statePrefix)
		}
	}
	return nil
}

// IsReserved reports whether a file name is reserved for state directories.
func IsReserved(name string) bool { return strings.HasPrefix(strings.ToLower(name), statePrefix) }
