package expression

import (
	"errors"
	"maps"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/ast"
)

// maxTypeSize limits the parts of the type of one value. Each map({x: x}) doubles them, and with them the time of the
// library's type check.
const maxTypeSize = 24

// maxExpanded limits the parts of a parsed expression. Each optMap in a chain doubles them.
const maxExpanded = 2 * maxText

// CheckTypes refuses an expression whose types are too large to check. It leaves other mistakes to [Compile].
func CheckTypes(text string) error {
	env, err := level4.env()
	if err != nil {
		return err
	}
	return checkTypes(env, text)
}

func checkTypes(env *cel.Env, text string) error {
	switch parsed, issues := env.Parse(text); {
	case issues.Err() != nil:
	case ast.MaxID(parsed.NativeRep()) > maxExpanded:
		return errors.New("the expression is too large with its macros expanded: chain fewer calls of optMap and optFlatMap")
	case typeSize(parsed.NativeRep().Expr(), map[string]int{}) > maxTypeSize:
		return errors.New("the expression builds maps and lists that are nested too deeply")
	}
	return nil
}

// typeSize estimates the parts of the largest type in an expression, up to just above the limit. Variables has those of the
// variables of the loops around it.
func typeSize(e ast.Expr, variables map[string]int) (size int) {
	largest := func(parts ...ast.Expr) (size int) {
		for _, part := range parts {
			size = max(size, typeSize(part, variables))
		}
		return size
	}
	switch e.Kind() {
	case ast.IdentKind:
		size = variables[e.AsIdent()]
	case ast.SelectKind:
		size = largest(e.AsSelect().Operand())
	case ast.CallKind:
		if size = largest(e.AsCall().Args()...); e.AsCall().IsMemberFunction() {
			size = max(size, largest(e.AsCall().Target()))
		} else if e.AsCall().FunctionName() == insertFunction {
			size = 1 + 2*size
		}
	case ast.ListKind:
		size = 1 + largest(e.AsList().Elements()...)
	case ast.MapKind:
		for _, entry := range e.AsMap().Entries() {
			size = max(size, 1+largest(entry.AsMapEntry().Key())+largest(entry.AsMapEntry().Value()))
		}
	case ast.StructKind:
		for _, field := range e.AsStruct().Fields() {
			size = max(size, largest(field.AsStructField().Value()))
		}
	case ast.ComprehensionKind:
		loop := e.AsComprehension()
		item, start := largest(loop.IterRange()), largest(loop.AccuInit())
		variables = maps.Clone(variables)
		variables[loop.IterVar()], variables[loop.AccuVar()] = max(item-1, 1), start
		variables[loop.IterVar2()] = max(item-1, 1)
		size = max(item, start, largest(loop.LoopStep(), loop.Result()))
	}
	return min(max(size, 1), maxTypeSize+1)
}
