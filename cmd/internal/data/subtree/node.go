package subtree

import (
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// SequenceUnknown is the Sequence of a node whose copy does not say it. The names of its children decide then.
const SequenceUnknown = -1

// Node is one node of a copy.
type Node struct {
	Path string
	Data []byte
	ACL  []sdk.ACL // nil: a new node gets the ACL of its parent, and an existing one keeps its ACL
	sdk.Attributes

	Above       bool // the node is only a parent of the subtree: it is created if it is missing, and otherwise stays as it is
	Implied     bool // the original does not list this parent, so its data and ACL are unknown
	Provisional bool // the server has just created the node for a restored space, so its present ACL protects nothing

	Spaces map[string]string // the names of the spaces of the whole copy by their roots, if a file records them in this node
}

// CreateOp returns the operation that creates the node with an ACL.
func (n *Node) CreateOp(acl []sdk.ACL) sdk.Op {
	op := sdk.Op{Kind: sdk.OpCreate, Path: n.Path, Data: n.Data, ACL: acl}
	switch {
	case n.TTL > 0:
		op.Kind, op.Mode, op.TTL = sdk.OpCreateTTL, sdk.ModeTTL, n.TTL
	case n.Container:
		op.Kind, op.Mode = sdk.OpCreateContainer, sdk.ModeContainer
	}
	return op
}

// KindName returns the kind of a node in words.
func KindName(a sdk.Attributes) string {
	switch {
	case a.TTL > 0:
		return "a node with a time to live of " + strconv.FormatInt(a.TTL, 10) + " ms"
	case a.Container:
		return "a container"
	}
	return "an ordinary node"
}

// sequenceDigits is the length of the number in the name of a sequential node.
const sequenceDigits = 10

// SequenceAfter returns the counter that a parent needs because of a child: the number in the child's name plus 1, or 0 if
// the name has none. A large number is more likely a time, an id or a telephone number. So it counts only with a leading
// zero after a prefix such as job-, or with three leading zeros.
func SequenceAfter(path string) int64 {
	digits := path[max(len(path)-sequenceDigits, 0):]
	number, err := strconv.ParseUint(digits, 10, 32)
	if err != nil || len(digits) < sequenceDigits || digits[0] != '0' {
		return 0
	}
	if before := path[len(path)-sequenceDigits-1]; !strings.HasPrefix(digits, "000") && before != '-' && before != '_' {
		return 0
	}
	return int64(number) + 1
}

// ParentOf returns the path of the parent, which is "" for the root.
func ParentOf(path string) string {
	if path == "/" {
		return ""
	}
	if parent, _ := sdk.SplitPath(path); parent != "" {
		return parent
	}
	return "/"
}

// MaxParentBytes limits the paths of the missing parents that a command creates. Their length grows with the square of the
// depth.
const MaxParentBytes = 256 << 20

// ErrTooDeep says that the missing parents exceed MaxParentBytes.
var ErrTooDeep = errors.New("the path is too deep: the paths of the missing parents have more than 256 MiB together")

// WithParents adds the parents that a copy lacks, and sorts the nodes so that parents come first. Such a parent gets the ACL
// of the first node below it that is not open, so that strangers cannot delete that node. A limit above 0 bounds the bytes
// of the added paths.
func WithParents(nodes []Node, limit int) ([]Node, error) {
	index, size := make(map[string]int, len(nodes)), 0
	for i := range nodes {
		index[nodes[i].Path] = i
	}
	for _, node := range nodes { // only those of the copy
		private := node.ACL != nil && !IsOpen(node.ACL)
		for path := ParentOf(node.Path); path != ""; path = ParentOf(path) {
			i, known := index[path]
			if known && (!nodes[i].Above || nodes[i].ACL != nil || !private) {
				break
			}
			if !known {
				if size += len(path); limit > 0 && size > limit {
					return nil, ErrTooLarge
				} else if size > MaxParentBytes {
					return nil, ErrTooDeep
				}
				i, index[path] = len(nodes), len(nodes)
				nodes = append(nodes, Node{Path: path, Above: true, Implied: true, Attributes: sdk.Attributes{Sequence: SequenceUnknown}})
			}
			if private {
				nodes[i].ACL = node.ACL
			}
		}
	}
	slices.SortFunc(nodes, func(a, b Node) int { return ComparePaths(a.Path, b.Path) })
	return nodes, nil
}

// Copy holds the nodes of a subtree from a file or a backup.
type Copy struct {
	Nodes      []Node   // with all parents up to /, each after its parent
	Ephemerals []string // that the original has, and Nodes has not

	Exact bool     // the copy has the kind of every node
	Root  string   // if set, the copy has all nodes that the original had below this path
	Skip  []string // subtrees of which the copy says nothing
}

// ExistsError is the path of a node that exists, although the caller allows only new nodes.
type ExistsError string

// Error names the node.
func (e ExistsError) Error() string { return string(e) + " exists" }
