package expression

import (
	"slices"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/operators"
	"cel.dev/cel-go/common/types"
)

// Usage says what some expressions look at.
type Usage struct {
	NonObjects bool // [Config.Objects] changes their meaning
	Parsed     bool // the data of the operation as a value that may be an object, which depends on its format
}

// UsageOf compiles some expressions, and returns what they look at. It skips an expression with a mistake.
func UsageOf(texts []string) (u Usage) {
	for _, text := range texts {
		s, err := level4.check(text, cel.BoolType)
		if err != nil {
			s, err = level3.check(text, cel.BoolType)
		}
		if err != nil {
			continue
		}
		u.NonObjects = u.NonObjects || len(findObjects(s.checked.NativeRep())) > 0
		for name, use := range freeVariables(s.checked.NativeRep()) {
			isData := name == "new" || name == "old"
			u.Parsed = u.Parsed || isData && !isComparedWithNull(use) && !isUsedAsNumber(use) || name == "path" && isPassedToData(use)
		}
	}
	return u
}

// isUsedAsNumber reports whether an expression is an operand of an operator that fails for an object.
func isUsedAsNumber(e ast.NavigableExpr) bool {
	outer, ok := e.Parent()
	return ok && slices.Contains([]string{
		operators.Less, operators.LessEquals, operators.Greater, operators.GreaterEquals,
		operators.Add, operators.Subtract, operators.Multiply, operators.Divide, operators.Modulo,
	}, outer.AsCall().FunctionName())
}

// isPassedToData reports whether an expression is the path in a call such as after.data(path).
func isPassedToData(e ast.NavigableExpr) bool {
	outer, ok := e.Parent()
	return ok && outer.AsCall().FunctionName() == "data"
}

// isComparedWithNull reports whether an expression only asks if some data is absent.
func isComparedWithNull(e ast.NavigableExpr) bool {
	outer, ok := e.Parent()
	if !ok {
		return false
	}
	name, args := outer.AsCall().FunctionName(), outer.AsCall().Args()
	return (name == operators.Equals || name == operators.NotEquals) &&
		(args[0].AsLiteral() == types.NullValue || args[1].AsLiteral() == types.NullValue)
}
