package weakness

import (
	"slices"
	"strings"
	"sync"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/operators"
	"cel.dev/cel-go/common/types"

	"github.com/grove-coordination/grove/sdk"
)

var parser = sync.OnceValues(func() (*cel.Env, error) { return cel.NewEnv(cel.OptionalTypes()) })

// expression adds the weaknesses of an expression, and returns the kinds of writes for which it can be false.
func (report *Report) expression(text string, kinds []string) []string {
	env, err := parser()
	if err != nil {
		return allKinds
	}
	parsed, issues := env.Parse(text)
	if issues.Err() != nil {
		return allKinds
	}
	tree, before := parsed.NativeRep(), len(report.Always)
	ast.PreOrderVisit(tree.Expr(), ast.NewExprVisitor(func(e ast.Expr) {
		if why := impossibleText(e); why != "" {
			report.add("cel: %.100q: %s", text, why)
		}
	}))
	if len(kinds) == 0 {
		kinds = allKinds
	}
	parts := conjuncts(tree.Expr())
	for i, part := range parts {
		switch {
		case len(report.Always) > before || len(refusable(part, kinds)) > 0:
		case len(parts) > 1:
			report.add("cel: %.100q: part %d of && is never false for %s%s", text, i+1, strings.Join(kinds, ", "), absence(part))
		default:
			report.add("cel: %.100q is never false for %s%s", text, strings.Join(kinds, ", "), absence(part))
		}
	}
	return refusable(tree.Expr(), allKinds)
}

// absence explains absent data, if an expression names data.
func absence(e ast.Expr) (hint string) {
	ast.PreOrderVisit(e, ast.NewExprVisitor(func(e ast.Expr) {
		if name := e.AsIdent(); strings.HasPrefix(name, "new") || strings.HasPrefix(name, "old") {
			hint = ": a create has no old data, a delete and a change of the ACL have no new data, and what depends on absent data passes"
		}
	}))
	return hint
}

func conjuncts(e ast.Expr) (all []ast.Expr) {
	if e.AsCall().FunctionName() != operators.LogicalAnd {
		return []ast.Expr{e}
	}
	for _, arg := range e.AsCall().Args() {
		all = append(all, conjuncts(arg)...)
	}
	return all
}

// impossibleText returns why a comparison of op, path or caller with a text never holds, or "".
func impossibleText(e ast.Expr) string {
	name, texts := comparison(e)
	call := e.AsCall()
	if call.FunctionName() == "startsWith" && call.IsMemberFunction() && len(call.Args()) == 1 && call.Target().AsIdent() == "path" {
		name, texts = "path", literals(call.Args()[0])
	}
	if call.FunctionName() == operators.In && call.Args()[1].AsIdent() == "caller" {
		name, texts = "caller", literals(call.Args()[0])
	}
	for _, text := range texts {
		switch {
		case name == "op" && !slices.Contains(allKinds, text):
			return "op is never '" + text + "', only " + strings.Join(allKinds, ", ")
		case name == "path" && (!strings.HasPrefix(text, "/") || strings.Contains(text, "*")):
			return "'" + text + "' is no path: a path begins with /, and * is no wildcard here"
		case name == "caller" && text != sdk.SchemeSuper && !strings.Contains(text, ":"):
			return "caller never has '" + text + "': an identity begins with its scheme, such as sasl:"
		}
	}
	return ""
}

// comparison returns the variable and the texts of a call of ==, != or in, if it compares a variable with nothing but texts.
func comparison(e ast.Expr) (name string, texts []string) {
	switch args := e.AsCall().Args(); e.AsCall().FunctionName() {
	case operators.Equals, operators.NotEquals:
		if args[0].Kind() == ast.LiteralKind {
			return args[1].AsIdent(), literals(args[0])
		}
		return args[0].AsIdent(), literals(args[1])
	case operators.In:
		return args[0].AsIdent(), literals(args[1].AsList().Elements()...)
	}
	return "", nil
}

// literals returns the texts that some expressions spell out, or nil if one is anything else.
func literals(list ...ast.Expr) (texts []string) {
	for _, e := range list {
		text, ok := e.AsLiteral().(types.String)
		if !ok {
			return nil
		}
		texts = append(texts, string(text))
	}
	return texts
}

// outcomes is the set of results that an expression can have.
type outcomes int

const (
	isTrue outcomes = 1 << iota
	isFalse
	isAbsent
	unknown = isTrue | isFalse // also for a value of another type
)

func known(value bool) outcomes {
	if value {
		return isTrue
	}
	return isFalse
}

func (o outcomes) not() outcomes { return o&isAbsent | o&isTrue<<1 | o&isFalse>>1 }

func (o outcomes) and(p outcomes) outcomes {
	result := (o|p)&isFalse | o&p&isTrue
	if (o|p)&isAbsent != 0 && o != isFalse && p != isFalse {
		result |= isAbsent
	}
	return result
}

// refusable returns those kinds of writes for which an expression can be false.
func refusable(e ast.Expr, kinds []string) []string {
	return slices.DeleteFunc(slices.Clone(kinds), func(kind string) bool { return evaluate(e, kind)&isFalse == 0 })
}

// evaluate returns the results that an expression can have when only the kind of the write is known.
func evaluate(e ast.Expr, kind string) outcomes {
	switch e.Kind() {
	case ast.LiteralKind:
		if value, ok := e.AsLiteral().(types.Bool); ok {
			return known(bool(value))
		}
	case ast.IdentKind:
		switch data := strings.TrimSuffix(strings.TrimSuffix(e.AsIdent(), "Text"), "Bytes"); {
		case data == "old" && kind == "create", data == "new" && (kind == "delete" || kind == "acl"):
			return isAbsent
		}
	case ast.SelectKind:
		return strictly(kind, e.AsSelect().Operand())
	case ast.ListKind:
		return strictly(kind, e.AsList().Elements()...)
	case ast.ComprehensionKind:
		return strictly(kind, e.AsComprehension().IterRange())
	case ast.CallKind:
		return evaluateCall(e, kind)
	}
	return unknown
}

// strictly returns the results of an operation that is absent if one of its operands is.
func strictly(kind string, operands ...ast.Expr) outcomes {
	if slices.ContainsFunc(operands, func(e ast.Expr) bool { return evaluate(e, kind) == isAbsent }) {
		return isAbsent
	}
	return unknown
}

func evaluateCall(e ast.Expr, kind string) outcomes {
	call := e.AsCall()
	function, args := call.FunctionName(), call.Args()
	if name, texts := comparison(e); name == "op" && texts != nil {
		return known(slices.Contains(texts, kind) == (function != operators.NotEquals))
	}
	switch function {
	case operators.LogicalNot:
		return evaluate(args[0], kind).not()
	case operators.LogicalAnd:
		return evaluate(args[0], kind).and(evaluate(args[1], kind))
	case operators.LogicalOr:
		return evaluate(args[0], kind).not().and(evaluate(args[1], kind).not()).not()
	case operators.Conditional:
		condition := evaluate(args[0], kind)
		result := condition & isAbsent
		for i, branch := range []outcomes{isTrue, isFalse} {
			if condition&branch != 0 {
				result |= evaluate(args[1+i], kind)
			}
		}
		return result
	case operators.Equals, operators.NotEquals:
		for i, arg := range args {
			if data := arg.AsIdent(); (data == "new" || data == "old") && args[1-i].AsLiteral() == types.NullValue && evaluate(arg, kind) == isAbsent {
				return known(function == operators.Equals)
			}
		}
	case "orValue", "or", "bind", "all", "exists", "existsOne", "transformList", "transformMap": // these may leave their arguments alone
		args = nil
	}
	if call.IsMemberFunction() {
		args = append([]ast.Expr{call.Target()}, args...)
	}
	return strictly(kind, args...)
}
