package validators

import (
	"errors"
	"fmt"
	"strings"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/guest"
)

// References returns a validator under which the nodes of one folder name only existing nodes of another. The settings are
// the two folders, by default /routes and /services.
func References(settings []byte) (Validator, error) {
	folders := []string{"/routes", "/services"}
	if settings != nil {
		folders = nil
	}
	for key, value := range guest.Lines(settings) {
		folders = append(append(folders, key), strings.Fields(value)...)
	}
	if len(folders) != 2 || !strings.HasPrefix(folders[0], "/") || !strings.HasPrefix(folders[1], "/") || folders[0] == folders[1] {
		return Validator{}, errors.New("two folders are needed: the one whose nodes name, and the one whose nodes are named")
	}
	return Validator{Reads: "tree", Judge: func(write *sdk.Write) error {
		if write.Tree == nil {
			return guest.Reject("this module needs a rule with reads tree")
		}
		r := references{from: folders[0], to: folders[1], tree: write.Tree, last: make(map[string]*sdk.WriteOp)}
		for i := range write.Ops {
			if op := &write.Ops[i]; op.Kind != sdk.OpSetACL && !op.Mode.Sequential() {
				r.last[op.Path] = op
			}
		}
		return Each(r.check)(write)
	}}, nil
}

// references checks one write. In a multi, only the state after the whole write counts.
type references struct {
	from, to string // the nodes below from hold names of nodes below to
	tree     sdk.Tree
	last     map[string]*sdk.WriteOp // the last operation that creates, sets or deletes a node
	users    map[string]string       // for each name, a node that holds it and that the write does not change; nil until needed
}

func (r *references) check(op *sdk.WriteOp) string {
	parent, name := sdk.SplitPath(op.Path)
	final := op.Mode.Sequential() || r.last[op.Path] == op
	switch {
	case op.Kind == sdk.OpSetACL:
	case parent == r.from && op.Kind != sdk.OpDelete:
		if target := string(op.Data); final && !r.exists(target) {
			return fmt.Sprintf("%s: names %q, which is not below %s", op.Path, target, r.to)
		}
	case parent == r.to && op.Kind == sdk.OpDelete:
		if user := r.user(name); user != "" && final {
			return op.Path + ": is named by " + user
		}
	case parent == r.to && !lasting(op):
		return op.Path + ": may be named, and must not go by itself"
	}
	return ""
}

// lasting reports whether what an operation makes stays until somebody deletes it.
func lasting(op *sdk.WriteOp) bool {
	return op.Kind != sdk.OpCreateContainer && op.Kind != sdk.OpCreateTTL &&
		(op.Mode == sdk.ModePersistent || op.Mode == sdk.ModePersistentSequential)
}

// exists reports whether a node with this name is below to after the write.
func (r *references) exists(name string) bool {
	if name == "" || strings.Contains(name, "/") {
		return false
	}
	path := sdk.JoinPath(r.to, name)
	if op := r.last[path]; op != nil {
		return op.Kind != sdk.OpDelete
	}
	return r.tree.Get(path).Present
}

// user returns the first node that holds a name and that the write does not change, or "".
func (r *references) user(name string) string {
	if r.users == nil {
		r.users = make(map[string]string)
		for _, child := range r.tree.Children(r.from) {
			if path := sdk.JoinPath(r.from, child); r.last[path] == nil {
				if held := strings.TrimSpace(string(r.tree.Get(path).Data)); r.users[held] == "" {
					r.users[held] = path
				}
			}
		}
	}
	return r.users[name]
}
