package mismatch

import (
	"cmp"
	"maps"
	"sync"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/operators"
	"cel.dev/cel-go/ext"
	"cel.dev/cel-go/parser"
)

// environment expands no macros, so that each part of an expression can be printed as its author has written it.
var environment = sync.OnceValues(func() (*cel.Env, error) {
	return cel.NewEnv(cel.OptionalTypes(), ext.Strings(), cel.ClearMacros())
})

// scope holds the shapes of the variables.
type scope map[string]shape

// expressionWalk compares the parts of an expression with the data that they read. Methods change their own copy.
type expressionWalk struct {
	*findings
	env     *cel.Env
	place   string
	source  *ast.SourceInfo
	scope   scope
	beside  []operand // the other operands of && and || around the current part
	negated bool      // the current part is the operand of !
}

func (f *findings) expression(place, text string, variables scope) {
	env, err := environment()
	if err != nil || !f.spend(1) {
		return
	}
	parsed, issues := env.Parse(text)
	if issues.Err() != nil {
		return
	}
	tree := parsed.NativeRep()
	expressionWalk{findings: f, env: env, place: place, source: tree.SourceInfo(), scope: variables}.condition(tree.Expr())
}

func (w expressionWalk) text(e ast.Expr) string {
	text, _ := parser.Unparse(e, w.source, parser.WrapOnOperators()) // it prints all that the parser returns
	return text
}

// report says that a part of the expression must become another form. A wrong name in the value is the first cause.
func (w expressionWalk) report(e ast.Expr, v value, cause, form string) {
	if w.negated {
		form = "(" + form + ")"
	}
	w.add(w.place+": `"+w.text(e)+"`", cmp.Or(v.cause, cause), cmp.Or(v.advice, write("%s", v.prefix+form+v.suffix)))
}

// resolve returns the part of the data that an expression selects. For other expressions, expr is "".
func (w expressionWalk) resolve(e ast.Expr) value {
	switch call := e.AsCall(); {
	case !w.spend(1):
	case e.Kind() == ast.IdentKind && w.scope[e.AsIdent()].format != "":
		return value{shape: w.scope[e.AsIdent()], expr: e.AsIdent()}
	case e.Kind() == ast.SelectKind:
		if v := w.resolve(e.AsSelect().Operand()); v.expr != "" {
			return v.field(e.AsSelect().FieldName())
		}
	case call.FunctionName() == operators.Index, call.FunctionName() == operators.OptIndex, call.FunctionName() == operators.OptSelect:
		return w.index(w.resolve(call.Args()[0]), call.Args()[1])
	case call.FunctionName() == "orValue" && call.IsMemberFunction() && len(call.Args()) == 1:
		return w.withDefault(w.resolve(call.Target()), call)
	}
	return value{}
}

func (w expressionWalk) index(v value, index ast.Expr) value {
	switch key := celConstant(index); {
	case v.expr == "":
		return v
	case key.kind == "string":
		return v.field(key.text)
	case key.kind != "" && v.kind == "object":
		v.cause = cmp.Or(v.cause, "the keys of an object or a map are strings")
		return v.field(key.text)
	}
	v.shape, v.expr, v.parent = v.item(), v.expr+"["+w.text(index)+"]", ""
	return v
}

// condition visits an expression that must be true or false.
func (w expressionWalk) condition(e ast.Expr) {
	if v := w.resolve(e); v.isProperty() {
		w.report(e, v, v.describe(), v.expr+` == "true"`)
		return
	}
	w.visit(e)
}

func (w expressionWalk) visit(e ast.Expr) {
	switch v := w.resolve(e); {
	case !w.spend(v.cost()):
	case v.cause != "" && v.prefix != "":
		w.report(e, v, "", "… "+v.expr+" …")
	case v.cause != "":
		w.report(e, v, "", v.expr)
	case e.Kind() == ast.SelectKind:
		w.visit(e.AsSelect().Operand())
	case e.Kind() == ast.ListKind:
		for _, element := range e.AsList().Elements() {
			w.visit(element)
		}
	case e.Kind() == ast.CallKind && !w.presence(e) && !w.comparison(e):
		w.call(e.AsCall())
	}
}

func (w expressionWalk) call(call ast.CallExpr) {
	function, args := call.FunctionName(), call.Args()
	w.negated = function == operators.LogicalNot
	if call.IsMemberFunction() {
		w.visit(call.Target())
		w.scope = w.bind(call)
	}
	for i, arg := range args {
		switch {
		case function == operators.LogicalAnd || function == operators.LogicalOr:
			inner := w
			inner.beside = append(operandsOf(args[1-i], function), w.beside...)
			inner.condition(arg)
		case w.negated || function == operators.Conditional && i == 0:
			w.condition(arg)
		default:
			w.visit(arg)
		}
	}
}

// bind returns the scope for the arguments of a call, with the variables that a macro declares.
func (w expressionWalk) bind(call ast.CallExpr) scope {
	args := call.Args()
	if len(args) < 2 || args[0].Kind() != ast.IdentKind {
		return w.scope
	}
	inner, first, over := maps.Clone(w.scope), args[0].AsIdent(), w.collection(call.Target())
	switch function := call.FunctionName(); function {
	case "bind":
		inner[first] = w.resolve(args[1]).shape
	case "optMap", "optFlatMap":
		inner[first] = over
	case "all", "exists", "exists_one", "existsOne", "filter", "map", "sortBy", "transformList", "transformMap", "transformMapEntry":
		inner[first] = shape{}
		if len(args) > 2 && function != "map" {
			inner[args[1].AsIdent()] = over.item()
		} else if over.kind == "array" {
			inner[first] = over.item()
		} else if over.items != nil {
			inner[first] = shape{format: over.format, kind: "string"}
		}
	}
	return inner
}

// collection returns the shape of the list or the map over which a macro iterates.
func (w expressionWalk) collection(e ast.Expr) shape {
	if call := e.AsCall(); call.FunctionName() == "filter" && call.IsMemberFunction() {
		if list := w.collection(call.Target()); list.kind == "array" {
			return list
		}
	}
	return w.resolve(e).shape
}
