package expression

import (
	"errors"
	"fmt"
	"strings"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"

	"github.com/grove-coordination/grove/core/admit/native/document"
	"github.com/grove-coordination/grove/sdk"
)

// readFuel is the cost of the first read of a node, or of its children. Each byte of the data or of their paths costs one
// more.
const readFuel = 100

var treeType = types.NewOpaqueType("Tree")

var parseAny = document.Parser("")

// parserOf returns the parser for another node.
func (v *variables) parserOf(path string) func([]byte) (any, error) {
	rule, ok := v.write.Listener.(interface{ ReadsAsLevel7() bool })
	if v.parses != nil && v.parses(path, ok && rule.ReadsAsLevel7()) {
		return v.parse
	}
	return parseAny
}

func treeDeclarations() []cel.EnvOption {
	method := func(name string, result *cel.Type, call func(t *tree, path string) ref.Val) cel.EnvOption {
		return cel.Function(name, cel.MemberOverload("tree_"+name, []*cel.Type{treeType, cel.StringType}, result,
			cel.BinaryBinding(func(t, path ref.Val) ref.Val { return call(t.Value().(*tree), string(path.(types.String))) })))
	}
	return []cel.EnvOption{
		cel.Variable("parent", cel.StringType), cel.Variable("name", cel.StringType),
		cel.Variable("params", cel.DynType), cel.Variable(nullable+"params", cel.DynType),
		cel.Variable("before", treeType), cel.Variable("after", treeType),
		method("has", cel.BoolType, (*tree).has), method("children", cel.ListType(cel.StringType), (*tree).children),
		method("data", cel.DynType, (*tree).data), method("text", cel.StringType, (*tree).text),
	}
}

// others holds what the expressions have read of other nodes for one write, and what only such expressions and messages
// need.
type others struct {
	tank          *tank // of the checks
	messages      tank
	quoting       bool // a message is being rendered, which must not read anything new
	before, after tree
	params        map[*sdk.Node]*node
	judged        map[family]bool
	unknownOld    string // the path of a node whose data before the write is unknown, or ""
	parserOf      func(path string) func([]byte) (any, error)
}

// others returns the other nodes of the write.
func (v *variables) others() *others {
	if v.read == nil {
		v.read = &others{tank: &v.tank, messages: tank{limit: messageFuel}, params: map[*sdk.Node]*node{}, judged: map[family]bool{}}
		v.read.parserOf = v.parserOf
		v.read.before = tree{v.read, v.write.Tree, map[string]*node{}, map[string]ref.Val{}}
		v.read.after = tree{v.read, v.write.After, map[string]*node{}, map[string]ref.Val{}}
		if v.unknown.Old {
			v.read.unknownOld = v.op.Path
		}
	}
	return v.read
}

// node is a node that an expression has read.
type node struct {
	sdk.Node
	forms
	paid bool // a check has paid for its data
}

// form returns the data of a node as [forms.get] does, and charges for it once.
func (o *others) form(n *node, form, path string) ref.Val {
	payer := o.tank
	if o.quoting {
		payer = &o.messages
	}
	if !n.paid {
		payer.payRead(uint64(len(n.Data)))
		n.paid = !o.quoting
		if payer.empty() {
			return types.WrapErr(errNoFuel)
		}
	}
	value := n.get(form, n.Data, func(data []byte) (any, error) { return o.parserOf(path)(data) })
	if err, bad := value.(error); bad {
		return types.NewErr("%s: %v", path, err)
	}
	return types.DefaultTypeAdapter.NativeToValue(value)
}

var errNoFuel = errors.New("the fuel is used up")

// paramsOf returns the parameters of an operation. Missing ones are an error, or null where the expression asks for that.
func (o *others) paramsOf(op *sdk.WriteOp, orNull bool) ref.Val {
	if op.Params == nil || len(op.Params.Data) == 0 {
		if orNull {
			return types.NullValue
		}
		return types.NewErr("%s has no parameters for the rule", op.ParamsPath)
	}
	if o.params[op.Params] == nil {
		o.params[op.Params] = &node{Node: *op.Params}
	}
	return o.form(o.params[op.Params], "", op.ParamsPath)
}

// tree is the value of the variables before and after. It reads each node once.
type tree struct {
	others *others
	source sdk.Tree
	nodes  map[string]*node
	lists  map[string]ref.Val // of children
}

// begin charges for the first read of a path, or says why there can be none.
func (t *tree) begin(path string) error {
	if t.others.quoting {
		return errors.New("no check has read this")
	}
	t.others.tank.payRead(readFuel)
	if t.others.tank.empty() {
		return errNoFuel
	}
	return sdk.ValidatePath(strings.ReplaceAll(path, sdk.UnknownNumber, "0"))
}

// with calls use with a node.
func (t *tree) with(path string, use func(*node) ref.Val) ref.Val {
	if t.nodes[path] == nil {
		if err := t.begin(path); err != nil {
			return types.WrapErr(err)
		}
		t.nodes[path] = &node{Node: t.source.Get(path)}
	}
	return use(t.nodes[path])
}

func (t *tree) has(path string) ref.Val {
	return t.with(path, func(n *node) ref.Val { return types.Bool(n.Present) })
}

// data returns the parsed data of a node, or null if it is empty.
func (t *tree) data(path string) ref.Val { return t.content(path, "", types.NullValue) }

func (t *tree) text(path string) ref.Val { return t.content(path, "Text", types.String("")) }

func (t *tree) content(path, form string, empty ref.Val) ref.Val {
	return t.with(path, func(n *node) ref.Val {
		switch {
		case t == &t.others.before && path == t.others.unknownOld:
			return types.WrapErr(errUnknown)
		case !n.Present:
			return types.WrapErr(fmt.Errorf("%s does not exist", path))
		case len(n.Data) == 0:
			return empty
		}
		return t.others.form(n, form, path)
	})
}

// children returns the paths of the children of a node, in ascending order.
func (t *tree) children(path string) ref.Val {
	if t.lists[path] == nil {
		if err := t.begin(path); err != nil {
			return types.WrapErr(err)
		}
		var paths []string
		for _, name := range t.source.Children(path) {
			t.others.tank.payRead(uint64(len(path) + len(name)))
			if t.others.tank.empty() {
				return types.WrapErr(errNoFuel)
			}
			paths = append(paths, sdk.JoinPath(path, name))
		}
		t.lists[path] = types.NewStringList(types.DefaultTypeAdapter, paths)
	}
	return t.lists[path]
}
