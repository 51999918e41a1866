package mismatch

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/operators"
	"cel.dev/cel-go/common/types"
)

// operand is an operand of && or ||, with the result by which it decides the whole operation.
type operand struct {
	expr     ast.Expr
	decisive types.Bool
}

func operandsOf(e ast.Expr, operator string) []operand {
	if call := e.AsCall(); call.FunctionName() == operator {
		return append(operandsOf(call.Args()[0], operator), operandsOf(call.Args()[1], operator)...)
	}
	return []operand{{e, operator == operators.LogicalOr}}
}

// presence checks a test for a field, and reports whether it has found a mismatch.
func (w expressionWalk) presence(e ast.Expr) bool {
	var v value
	call := e.AsCall()
	switch function, args := call.FunctionName(), call.Args(); {
	case function == "has" && !call.IsMemberFunction() && len(args) == 1,
		function == operators.NotEquals && celConstant(args[1]).kind == "null":
		v = w.resolve(args[0])
	case function == "hasValue" && call.IsMemberFunction():
		v = w.resolve(call.Target())
	case function == operators.In:
		if within := w.resolve(args[1]); within.kind != "array" || within.format == "yaml-documents" {
			v = w.index(within, args[0])
		}
	case function == operators.Equals && celConstant(args[1]).kind == "null":
		return w.equalsNull(e, w.resolve(args[0]))
	}
	if v.parent == "" || v.cause == "" && (v.zero == "" || w.decidedAtZero(v)) {
		return false
	}
	w.report(e, v, v.neverMissing(v.key), v.isSet())
	return true
}

func (w expressionWalk) equalsNull(e ast.Expr, v value) bool {
	if v.parent == "" || v.kind == "" && v.format != "toml" {
		return false
	}
	w.report(e, v, "the format "+v.format+" has no null", "!("+v.isSet()+")")
	return true
}

// evaluationCost limits the evaluation of an operand, and counts as that many steps.
const evaluationCost = 200

// decidedAtZero reports whether another operand decides the result for an unset field, as in has(new.a) && new.a != "".
func (w expressionWalk) decidedAtZero(v value) bool {
	return slices.ContainsFunc(w.beside, func(other operand) bool {
		text := w.text(other.expr)
		if !w.spend(1) || !strings.Contains(text, v.expr) || !w.spend(evaluationCost) {
			return false
		}
		if call := other.expr.AsCall(); call.IsMemberFunction() && w.text(call.Target()) == v.expr {
			if macro := call.FunctionName(); macro == "all" || macro == "exists" {
				return other.decisive == (macro == "all")
			}
		}
		parsed, issues := w.env.Parse(strings.ReplaceAll(text, v.expr, "("+v.zero+")"))
		if issues.Err() != nil {
			return false
		}
		program, err := w.env.Program(parsed, cel.CostLimit(evaluationCost))
		if err != nil {
			return false
		}
		result, _, err := program.Eval(cel.NoVars())
		return err == nil && result == other.decisive
	})
}

// withDefault returns the value of a call of orValue on an optional field.
func (w expressionWalk) withDefault(v value, call ast.CallExpr) value {
	fallback, kind := w.text(call.Args()[0]), celConstant(call.Args()[0]).kind
	if v.parent == "" || v.cause == "" && kind == "null" {
		return value{}
	}
	switch {
	case v.zero != "" && kind == v.kind && v.enum == nil && strings.TrimSuffix(strings.TrimSuffix(fallback, "u"), ".0") != v.zero &&
		!strings.Contains(w.text(call.Target()), "?"+lastName(v.parent)): // the default can be for a missing message
		v.cause = cmp.Or(v.cause, v.neverMissing(v.key))
		v.expr = fmt.Sprintf("(%s ? %s : %s)", v.isSet(), v.expr, fallback)
	case v.cause != "" || v.isProperty():
		if meant, fits := v.fit(celConstant(call.Args()[0])); !fits {
			fallback = cmp.Or(meant, fallback)
		}
		v.expr = fmt.Sprintf("%s[?%q].orValue(%s)", v.parent, v.key, fallback)
	default:
		v.expr = w.text(call.Target()) + ".orValue(" + fallback + ")"
	}
	v.parent, v.zero = "", ""
	return v
}

func lastName(expr string) string { return expr[strings.LastIndexByte(expr, '.')+1:] }
