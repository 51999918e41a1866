package validators

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/guest"
)

// none stands for a limit that is not one.
const none = -1

// limit is what the nodes that a pattern matches may have.
type limit struct {
	glob     sdk.Glob
	bytes    int // of data
	children int
}

// limits are tried in order; the first whose pattern matches the path counts.
type limits []limit

// Size returns a validator that limits the data and the children of nodes. Each line of the settings has a pattern, a number
// of bytes and, optionally, a number of children.
func Size(settings []byte) (Validator, error) {
	if settings == nil {
		return Validator{}, errors.New("this module needs settings: lines of a pattern, a number of bytes and, if need be, of children")
	}
	list, err := parseLimits(string(settings))
	if slices.ContainsFunc(list, func(l limit) bool { return l.children != none }) {
		return Validator{Reads: "tree", Parents: true, Judge: list.judge}, err
	}
	return Validator{Reads: "none", Judge: Each(list.data)}, err
}

func parseLimits(settings string) (list limits, err error) {
	at := 0
	for line := range strings.Lines(settings) {
		at++
		fields := strings.Fields(line)
		if len(fields) == 0 || strings.HasPrefix(fields[0], "#") {
			continue
		}
		limit, err := parseLimit(fields)
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", at, err)
		}
		list = append(list, limit)
	}
	if len(list) == 0 {
		return nil, errors.New("no limits")
	}
	return list, nil
}

func parseLimit(fields []string) (limit, error) {
	if len(fields) < 2 || len(fields) > 3 {
		return limit{}, fmt.Errorf("%d words where a pattern and one or two numbers belong", len(fields))
	}
	glob, err := sdk.ParseGlob(fields[0])
	if err != nil {
		return limit{}, err
	}
	l := limit{glob: glob, children: none}
	if l.bytes, err = number(fields[1], "bytes"); err == nil && len(fields) == 3 {
		l.children, err = number(fields[2], "children")
	}
	return l, err
}

func number(text, what string) (int, error) {
	if text == "-" {
		return none, nil
	}
	n, err := strconv.ParseUint(text, 10, 31)
	if err != nil {
		return 0, fmt.Errorf("%q is no number of %s", text, what)
	}
	return int(n), nil
}

func (list limits) judge(write *sdk.Write) error {
	growth := make(map[string]int) // of the folders that are not checked yet
	for i := range write.Ops {
		if by := change(&write.Ops[i]); by != 0 {
			growth[parent(write.Ops[i].Path)] += by
		}
	}
	after := guest.After(write)
	keys, _ := after.(keyTree)
	counted := make(map[string]bool)
	return Each(func(op *sdk.WriteOp) string {
		if keys != nil && keys.HoldsKeys(parent(op.Path)) {
			return cmp.Or(list.data(op), list.branches(write.Tree, keys, op, counted))
		}
		if keys == nil && after != nil && op.Key {
			return cmp.Or(list.data(op), list.branches(write.Tree, moduleTree{after}, op, counted))
		}
		return cmp.Or(list.data(op), list.children(write.Tree, op, growth))
	})(write)
}

// keyTree is a tree that lists a parent among etcd's keys only while it has a key below it.
type keyTree interface {
	sdk.Tree
	HoldsKeys(folder string) bool
}

// moduleTree is the keyTree of a module, which does not know the root of the keys. Only folders that gain a child count, so
// it does no harm to look above the root.
type moduleTree struct{ sdk.Tree }

// HoldsKeys implements keyTree.
func (moduleTree) HoldsKeys(folder string) bool { return folder != "/" }

// branches works like children among etcd's keys. A new key can add a child to each folder above it.
func (list limits) branches(before sdk.Tree, after keyTree, op *sdk.WriteOp, counted map[string]bool) string {
	if change(op) <= 0 {
		return ""
	}
	for folder := parent(op.Path); !counted[folder] && after.HoldsKeys(folder); folder = parent(folder) {
		counted[folder] = true
		l, ok := list.limitOf(folder, sdk.Glob.Match)
		if !ok || l.children == none {
			continue
		}
		names := after.Children(folder)
		count := len(names)
		if above, name := sdk.SplitPath(op.Path); !op.Key && above == folder && !slices.Contains(names, name) {
			count++ // a parent that gets its keys later
		}
		if count > l.children && count > len(before.Children(folder)) {
			return tooMany(folder, count, l)
		}
	}
	return ""
}

func tooMany(folder string, count int, l limit) string {
	return fmt.Sprintf("%s: %d children, at most %d are allowed", folder, count, l.children)
}

// limitOf is the first limit whose pattern matches.
func (list limits) limitOf(path string, match func(sdk.Glob, string) bool) (limit, bool) {
	for _, l := range list {
		if match(l.glob, path) {
			return l, true
		}
	}
	return limit{}, false
}

// data says what is wrong with the size of the data. It needs not look at the kind: only what is made or set has some.
func (list limits) data(op *sdk.WriteOp) string {
	match := sdk.Glob.Match
	if op.Mode.Sequential() {
		match = sdk.Glob.MatchNumbered
	}
	if l, ok := list.limitOf(op.Path, match); ok && l.bytes != none && len(op.Data) > l.bytes {
		return fmt.Sprintf("%s: %d bytes, at most %d are allowed", op.Path, len(op.Data), l.bytes)
	}
	return ""
}

// children says what is wrong with how many children the parent of a new node has after the whole write.
func (list limits) children(tree sdk.Tree, op *sdk.WriteOp, growth map[string]int) string {
	if change(op) <= 0 {
		return ""
	}
	folder := parent(op.Path)
	l, ok := list.limitOf(folder, sdk.Glob.Match)
	switch {
	case !ok || l.children == none:
		return ""
	case tree == nil:
		return "this module needs a rule with reads tree, to count children"
	}
	grown := growth[folder]
	if delete(growth, folder); grown <= 0 {
		return ""
	}
	if count := len(tree.Children(folder)) + grown; count > l.children {
		return tooMany(folder, count, l)
	}
	return ""
}

// change is by how many nodes an operation makes its parent's children more.
func change(op *sdk.WriteOp) int {
	switch op.Kind.Info().Change {
	case sdk.Created:
		return 1
	case sdk.Deleted:
		return -1
	}
	return 0
}

// parent is the path before the last slash; the name of a sequential node may be nothing but its number.
func parent(path string) string {
	at := strings.LastIndexByte(path, '/')
	if at <= 0 {
		return "/"
	}
	return path[:at]
}
