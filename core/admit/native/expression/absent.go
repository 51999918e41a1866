package expression

import (
	"errors"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/operators"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
)

// errAbsent is the value of data that an operation does not have.
var errAbsent = errors.New("the operation has no such data")

// neutralFunctions names, for && and ||, the hidden function that replaces an absent operand by one that changes nothing.
var neutralFunctions = map[string]string{operators.LogicalAnd: "@true_if_absent", operators.LogicalOr: "@false_if_absent"}

func absenceFunctions() (list []cel.EnvOption) {
	for operator, name := range neutralFunctions {
		neutral := func(value ref.Val) ref.Val {
			if err, ok := value.(error); ok && errors.Is(err, errAbsent) {
				return types.Bool(operator == operators.LogicalAnd)
			}
			return value
		}
		list = append(list, cel.Function(name,
			cel.Overload(name[1:], []*cel.Type{cel.DynType}, cel.DynType, cel.OverloadIsNonStrict(), cel.UnaryBinding(neutral))))
	}
	return list
}

// skipAbsent makes && and || ignore absent operands. It leaves conditions alone, so that no other branch is evaluated.
func skipAbsent(tree *ast.AST) {
	w := newWrapper(tree)
	var visit func(e ast.Expr)
	visit = func(e ast.Expr) {
		if e.Kind() == ast.ComprehensionKind {
			visit(e.AsComprehension().LoopStep())
			return
		}
		switch name, args := e.AsCall().FunctionName(), e.AsCall().Args(); name {
		case operators.LogicalAnd, operators.LogicalOr:
			for _, arg := range args {
				visit(arg)
				w.wrap(neutralFunctions[name], arg)
			}
		case operators.LogicalNot:
			visit(args[0])
		case operators.Conditional:
			visit(args[1])
			visit(args[2])
		}
	}
	visit(tree.Expr())
}
