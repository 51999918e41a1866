package expression

import (
	"errors"
	"slices"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/operators"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
	"cel.dev/cel-go/common/types/traits"
)

// CEL finds an optional field missing in a value that cannot have fields, such as a text. These hidden names evaluate to an
// error then, and otherwise to the value. The variables spare the usual expression the cost of a call.
const (
	newObject      = "@new_object"    // new
	newOrAbsent    = "@new_or_absent" // new where it is compared with null, which must mean absent data and not the value null
	objectFunction = "@object"        // for any other value; it accepts null, which YAML has for an empty section
	indexFunction  = "@indexable"     // the same for an index that may be a number
)

func objectDeclarations() []cel.EnvOption {
	list := []cel.EnvOption{cel.Variable(newObject, cel.DynType), cel.Variable(newOrAbsent, cel.DynType)}
	same := cel.TypeParamType("T")
	for _, name := range []string{objectFunction, indexFunction} {
		binding := cel.UnaryBinding(func(value ref.Val) ref.Val { return withFields(value, name == indexFunction) })
		list = append(list, cel.Function(name, cel.Overload(name[1:], []*cel.Type{same}, same, binding)))
	}
	return list
}

// withFields returns a value that has fields, is null or is missing. For any other value it returns an error.
func withFields(value ref.Val, orList bool) ref.Val {
	inner := value
	if optional, ok := value.(*types.Optional); ok {
		if !optional.HasValue() {
			return value
		}
		inner = optional.GetValue()
	}
	switch inner.(type) {
	case traits.Mapper, types.Null:
		return value
	case traits.Lister:
		if orList {
			return value
		}
	}
	return noObject("a value whose fields the rule reads must be", inner)
}

// noObject returns the error for a value that is no object.
func noObject(demand string, value any) ref.Val {
	kind := "a number"
	switch types.DefaultTypeAdapter.NativeToValue(value).(type) {
	case types.String:
		kind = "a text"
	case types.Bool:
		kind = "true or false"
	case types.Null:
		kind = "null"
	case traits.Lister:
		kind = "a list"
	}
	return types.NewErr("%s an object, and is %s", demand, kind)
}

// resolveObject returns the value of newObject or newOrAbsent.
func (v *variables) resolveObject(name string) any {
	value, _ := v.ResolveName("new")
	switch typed := value.(type) {
	case map[string]any:
	case error:
		if name == newOrAbsent && errors.Is(typed, errAbsent) && !v.unknown.New {
			return types.NullValue
		}
	default:
		if name == newObject || value == types.NullValue {
			return noObject("must be", value)
		}
	}
	return value
}

// objectPlaces holds the hidden name for each part of an expression that must be an object, by the ID of the part.
type objectPlaces map[int64]string

// findObjects returns the places where an expression would accept a value without fields. It leaves out old data, which
// must not keep a client from repairing it.
func findObjects(tree *ast.AST) objectPlaces {
	places, fieldsOfNew := objectPlaces{}, false
	for _, e := range ast.MatchDescendants(ast.NavigateAST(tree), ast.AllMatcher()) {
		operand, named := selection(e)
		if operand == nil {
			continue
		}
		isNew := operand.AsIdent() == "new" && !ofLoop(operand)
		fieldsOfNew = fieldsOfNew || isNew && named
		switch {
		case !isOptional(e) || !slices.Contains([]string{"new", "params", "after"}, origin(operand)):
		case !named:
			places[operand.ID()] = indexFunction
		case isNew:
			places[operand.ID()] = newObject
		default:
			places[operand.ID()] = objectFunction
		}
	}
	for name, e := range freeVariables(tree) {
		if fieldsOfNew && name == "new" && comparedWithNull(e) {
			places[e.ID()] = newOrAbsent
		}
	}
	return places
}

// selection returns the value from which an expression selects, or nil. It reports whether the key is surely a name.
func selection(e ast.NavigableExpr) (operand ast.NavigableExpr, named bool) {
	switch name := e.AsCall().FunctionName(); {
	case e.Kind() == ast.SelectKind, name == operators.OptSelect:
		return e.Children()[0], true
	case name == operators.Index, name == operators.OptIndex:
		args := e.Children()
		return args[0], args[1].Type().Kind() == types.StringKind
	}
	return nil, false
}

// isOptional reports whether a selection has a result if its field is missing.
func isOptional(e ast.NavigableExpr) bool {
	for ; e != nil; e, _ = selection(e) { // the type of an optional index is not known if that of its operand is not
		if e.AsSelect().IsTestOnly() || e.AsCall().FunctionName() == operators.OptIndex || e.Type().TypeName() == types.OptionalType.TypeName() {
			return true
		}
	}
	return false
}

// origin returns the variable from which a value is derived, or "".
func origin(e ast.NavigableExpr) string {
	for {
		switch children := e.Children(); {
		case e.Kind() == ast.IdentKind && !ofLoop(e):
			return e.AsIdent()
		case e.Kind() == ast.IdentKind:
			e = loopSource(e)
		case len(children) == 0:
			return ""
		case e.AsCall().FunctionName() == operators.Conditional:
			e = children[1]
		default:
			e = children[0]
		}
	}
}

// loopSource returns what gives a variable of a loop its values: the range, or the start of the accumulator.
func loopSource(e ast.NavigableExpr) ast.NavigableExpr {
	loop := loopOf(e)
	if e.AsIdent() == loop.AsComprehension().AccuVar() {
		return loop.Children()[1]
	}
	return loop.Children()[0]
}

// insert puts the hidden names into a parsed expression.
func (places objectPlaces) insert(tree *ast.AST) {
	w := newWrapper(tree)
	ast.PostOrderVisit(tree.Expr(), ast.NewExprVisitor(func(e ast.Expr) {
		switch name := places[e.ID()]; name {
		case newObject, newOrAbsent:
			e.SetKindCase(w.factory.NewIdent(e.ID(), name))
		case objectFunction, indexFunction:
			w.wrap(name, e)
		}
	}))
}
