package expression

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/operators"
	"cel.dev/cel-go/common/types"
)

// The fuel is checked after each call. So no single call may take more than linear time or memory.
var (
	unbounded    = []string{"replace", "join", "format"}                 // as CEL's library has them
	needsLiteral = []string{"matches", "find", "indexOf", "lastIndexOf"} // as the text to look for
)

// maxLiteral limits the bytes of the text that indexOf and lastIndexOf look for, and of a regular expression.
const maxLiteral = 1000

// checkCalls refuses the calls whose cost the data could make quadratic.
func checkCalls(tree *ast.AST, plainLibrary bool) (err error) {
	ast.PostOrderVisit(tree.Expr(), ast.NewExprVisitor(func(e ast.Expr) {
		if e.Kind() != ast.CallKind || err != nil {
			return
		}
		call, problem := e.AsCall(), ""
		switch name := call.FunctionName(); {
		case plainLibrary && slices.Contains(unbounded, name):
			problem = "is not available, because its cost has no bound"
		case slices.Contains(needsLiteral, name):
			sought := call.Args()[0]
			if !call.IsMemberFunction() {
				sought = call.Args()[1]
			}
			if text, ok := sought.AsLiteral().(types.String); !ok || len(text) > maxLiteral {
				problem = fmt.Sprintf("needs a text in quotes of at most %d bytes, so that its cost has a bound", maxLiteral)
			} else if name == "find" || name == "matches" {
				problem = checkPattern(string(text))
			}
		}
		if place := tree.SourceInfo().GetStartLocation(e.ID()); problem != "" {
			err = fmt.Errorf("line %d, column %d: %s %s", place.Line(), place.Column()+1, call.FunctionName(), problem)
		}
	}))
	return err
}

// freeVariables yields each use of a variable that does not belong to a loop.
func freeVariables(tree *ast.AST) iter.Seq2[string, ast.NavigableExpr] {
	return func(yield func(string, ast.NavigableExpr) bool) {
		for _, e := range ast.MatchDescendants(ast.NavigateAST(tree), ast.KindMatcher(ast.IdentKind)) {
			if !ofLoop(e) && !yield(strings.TrimPrefix(e.AsIdent(), "."), e) {
				return
			}
		}
	}
}

// ofLoop reports whether a name is that of a variable of a loop around it.
func ofLoop(e ast.NavigableExpr) bool { return loopOf(e) != nil }

// loopOf returns the loop that declares a name, or nil.
func loopOf(e ast.NavigableExpr) ast.NavigableExpr {
	name := e.AsIdent()
	for outer, ok := e.Parent(); ok; outer, ok = e.Parent() {
		if loop := outer.AsComprehension(); outer.Kind() == ast.ComprehensionKind && e.ID() != loop.IterRange().ID() &&
			e.ID() != loop.AccuInit().ID() && (name == loop.IterVar() || name == loop.IterVar2() || name == loop.AccuVar()) {
			return outer
		}
		e = outer
	}
	return nil
}

// wrapper puts calls of hidden functions into a syntax tree.
type wrapper struct {
	factory ast.ExprFactory
	lastID  int64
}

func newWrapper(tree *ast.AST) *wrapper { return &wrapper{ast.NewExprFactory(), ast.MaxID(tree)} }

// wrap replaces an expression by a call of a function with it, after the leading arguments.
func (w *wrapper) wrap(function string, e ast.Expr, leading ...ast.Expr) {
	w.lastID++
	inner := w.factory.NewUnspecifiedExpr(w.lastID)
	inner.SetKindCase(e)
	e.SetKindCase(w.factory.NewCall(e.ID(), function, append(leading, inner)...))
}

// instrument changes a parsed expression in three ways. Loops go through maps in the order of their keys. Lists and maps
// that the expression builds cost their size. Where one of some variables is compared with null, absent data is null.
func instrument(tree *ast.AST, mayBeAbsent []string) {
	w := newWrapper(tree)
	weigh := func(e ast.Expr) {
		if e.Kind() != ast.LiteralKind {
			w.wrap(weighFunction, e)
		}
	}
	ast.PostOrderVisit(tree.Expr(), ast.NewExprVisitor(func(e ast.Expr) {
		switch e.Kind() {
		case ast.ComprehensionKind:
			w.wrap(orderFunction, e.AsComprehension().IterRange())
		case ast.MapKind:
			for _, entry := range e.AsMap().Entries() {
				weigh(entry.AsMapEntry().Key())
				weigh(entry.AsMapEntry().Value())
			}
		case ast.ListKind: // the list itself must stay: the library appends in place only to a loop of the usual form
			for _, item := range e.AsList().Elements() {
				weigh(item)
			}
		case ast.CallKind:
			if name, args := e.AsCall().FunctionName(), e.AsCall().Args(); name == operators.Equals || name == operators.NotEquals {
				for i, arg := range args {
					if data := arg.AsIdent(); slices.Contains(mayBeAbsent, data) && args[1-i].AsLiteral() == types.NullValue {
						arg.SetKindCase(w.factory.NewIdent(arg.ID(), nullable+data))
					}
				}
			}
		}
	}))
}
