package expression

import (
	"bytes"
	"reflect"
	"slices"

	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/operators"
	"cel.dev/cel-go/common/types"
)

// fields lists the parts of the new data that a check reads, each as the keys that lead to it. If a write leaves them all
// unchanged, the check had the same result on the old data.
type fields []field

type field struct {
	keys []string
	raw  bool // the check reads the bytes of the data
}

// fieldsOf returns the fields of an expression. It returns nil if the expression judges the change or the writer, and not
// just the data.
func fieldsOf(s *source) (list fields) {
	if s.usesAny("op", "caller") || s.usesAny(oldVariables...) || s.usesAny(treeVariables...) {
		return nil
	}
	for name, e := range freeVariables(s.checked.NativeRep()) {
		switch {
		case name == "newText" || name == "newBytes":
			list = append(list, field{raw: true})
		case name == "new" && !comparedWithNull(e):
			list = append(list, field{keys: selectedKeys(e)})
		}
	}
	return list
}

func comparedWithNull(e ast.NavigableExpr) bool {
	outer, ok := e.Parent()
	if !ok {
		return false
	}
	name := outer.AsCall().FunctionName()
	return (name == operators.Equals || name == operators.NotEquals) &&
		slices.ContainsFunc(outer.AsCall().Args(), func(arg ast.Expr) bool { return arg.AsLiteral() == types.NullValue })
}

// selectedKeys returns the constant keys that the expressions around a value select from it, one from the other.
func selectedKeys(e ast.NavigableExpr) (keys []string) {
	for outer, ok := e.Parent(); ok; outer, ok = e.Parent() {
		switch call := outer.AsCall(); {
		case outer.Kind() == ast.SelectKind:
			keys = append(keys, outer.AsSelect().FieldName())
		case slices.Contains([]string{operators.Index, operators.OptIndex, operators.OptSelect}, call.FunctionName()):
			key, constant := call.Args()[1].AsLiteral().(types.String)
			if !constant {
				return keys
			}
			keys = append(keys, string(key))
		default:
			return keys
		}
		e = outer
	}
	return keys
}

// unchanged reports whether the current operation replaces data by data with the same fields.
func (list fields) unchanged(v *variables) bool {
	if v.op.Old == nil || len(v.op.Old.Data) == 0 || len(v.op.Data) == 0 {
		return false
	}
	if bytes.Equal(v.op.Old.Data, v.op.Data) {
		return true
	}
	was, is := v.old.get("", v.op.Old.Data, v.parse), v.new.get("", v.op.Data, v.parse)
	if _, bad := is.(error); bad {
		return false
	}
	return !slices.ContainsFunc(list, func(f field) bool {
		v.tank.used += uint64(len(v.op.Data) / bytesPerUnit)
		return f.raw || v.tank.empty() || !sameAt(was, is, f.keys)
	})
}

// sameAt reports whether two values are equal where the keys lead, or both lack the same key.
func sameAt(a, b any, keys []string) bool {
	first, isMap := a.(map[string]any)
	second, alsoMap := b.(map[string]any)
	if len(keys) == 0 || !isMap || !alsoMap {
		return reflect.DeepEqual(a, b)
	}
	a, inFirst := first[keys[0]]
	b, inSecond := second[keys[0]]
	return inFirst == inSecond && sameAt(a, b, keys[1:])
}
