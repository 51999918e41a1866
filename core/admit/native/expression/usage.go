package expression

import (
	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/operators"
	"cel.dev/cel-go/common/types"
)

// Usage says what some expressions look at.
type Usage struct {
	NonObjects bool // [Config.Objects] changes their meaning
	Parsed     bool // the data of the operation as a value, which depends on its format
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
			u.Parsed = u.Parsed || name == "new" || name == "old" && !isComparedWithNull(use)
		}
	}
	return u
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
