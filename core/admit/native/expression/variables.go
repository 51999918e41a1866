package expression

import (
	"errors"
	"unicode/utf8"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/interpreter"

	"github.com/grove-coordination/grove/core/admit/native/document"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/validators"
)

const variableNames = "op, path, parent, name, caller, new, newText, newBytes, old, oldText, oldBytes, params, before, after"

// nullable is the prefix of the hidden variables that are null where new and old are absent. No user can type it.
const nullable = "@nullable_"

func declarations() []cel.EnvOption {
	list := []cel.EnvOption{
		cel.Variable("op", cel.StringType), cel.Variable("path", cel.StringType), cel.Variable("caller", cel.ListType(cel.StringType)),
	}
	for _, data := range []string{"new", "old"} {
		list = append(list, cel.Variable(data, cel.DynType), cel.Variable(nullable+data, cel.DynType),
			cel.Variable(data+"Text", cel.StringType), cel.Variable(data+"Bytes", cel.BytesType))
	}
	return append(list, objectDeclarations()...)
}

// variables gives an expression the values for the current operation of a write. It makes each of them once, when it is
// first used.
type variables struct {
	write  *sdk.Write
	op     *sdk.WriteOp
	parse  func([]byte) (any, error)
	parses func(path string, level7 bool) bool // see Config.Parses

	tank     tank
	read     *others // nil until it is needed
	caller   []string
	new, old forms
	unknown  Unknown
}

// forms holds the data of a node in the forms that the expression has asked for.
type forms struct {
	parsed, text any
}

// Parent implements interpreter.Activation.
func (*variables) Parent() interpreter.Activation { return nil }

// ResolveName implements interpreter.Activation.
func (v *variables) ResolveName(name string) (any, bool) {
	if v.unknown.hides(name) {
		return types.WrapErr(errUnknown), true
	}
	switch name {
	case "op":
		return types.String(opName(v.op.Kind)), true
	case "path":
		return types.String(v.op.Path), true
	case "parent", "name":
		parent, last := sdk.SplitPath(v.op.Path)
		if name == "name" {
			return types.String(last), true
		}
		return types.String(parent), true
	case "params", nullable + "params":
		return v.others().paramsOf(v.op, name != "params"), true
	case "before":
		return opaque{treeType, &v.others().before}, true
	case "after":
		return opaque{treeType, &v.others().after}, true
	case newObject, newOrAbsent:
		return v.resolveObject(name), true
	case "caller":
		return v.identities(), true
	case nullable + "new", nullable + "old":
		value, _ := v.ResolveName(name[len(nullable):])
		if err, ok := value.(error); ok && errors.Is(err, errAbsent) {
			return types.NullValue, true
		}
		return value, true
	case "new", "newText", "newBytes":
		if !validators.HasData(v.op) {
			return types.WrapErr(errAbsent), true
		}
		return v.new.get(name[len("new"):], v.op.Data, v.parse), true
	case "old", "oldText", "oldBytes":
		if v.op.Old == nil || len(v.op.Old.Data) == 0 && (!v.op.Key || !v.op.Old.Present) {
			return types.WrapErr(errAbsent), true
		}
		value := v.old.get(name[len("old"):], v.op.Old.Data, v.parse)
		if _, bad := value.(error); bad { // data from before the rule must not keep a client from repairing it
			return types.WrapErr(errAbsent), true
		}
		if list, isList := value.([]any); (value == types.NullValue || isList && len(list) == 0) && document.HasOnlyComments(v.op.Old.Data, isList) {
			return types.WrapErr(errAbsent), true // or no write could give the node its first value
		}
		return value, true
	}
	return nil, false
}

// get returns data as "Bytes", as "Text" or, for "", parsed. The value is an error if the data has no such form.
func (f *forms) get(form string, data []byte, parse func([]byte) (any, error)) any {
	switch {
	case form == "Bytes":
		return types.Bytes(data)
	case form == "Text" && f.text == nil:
		if f.text = types.String(data); !utf8.Valid(data) {
			f.text = types.NewErr("the data is not UTF-8")
		}
	case form == "" && f.parsed == nil:
		switch value, err := parse(data); {
		case err != nil:
			f.parsed = types.WrapErr(err)
		case value == nil:
			f.parsed = types.NullValue
		default:
			f.parsed = withNumbers(value)
		}
	}
	if form == "Text" {
		return f.text
	}
	return f.parsed
}

func (v *variables) identities() []string {
	if v.caller == nil {
		v.caller = make([]string, len(v.write.Identities))
		for i, id := range v.write.Identities {
			if v.caller[i] = id.Scheme + ":" + id.ID; id.Scheme == sdk.SchemeSuper {
				v.caller[i] = sdk.SchemeSuper
			}
		}
	}
	return v.caller
}

func opName(kind sdk.OpKind) string {
	switch kind {
	case sdk.OpSetData:
		return "set"
	case sdk.OpDelete:
		return "delete"
	case sdk.OpSetACL:
		return "acl"
	}
	return "create"
}
