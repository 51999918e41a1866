package mismatch

import (
	"slices"
	"strings"

	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/operators"
	"cel.dev/cel-go/common/types"
)

// mirrored has, for each comparison, the operator that gives the same result with swapped operands.
var mirrored = map[string]string{"==": "==", "!=": "!=", "<": ">", "<=": ">=", ">": "<", ">=": "<="}

// comparison checks the types of the operands of an operator, and reports whether it has found a mismatch.
func (w expressionWalk) comparison(e ast.Expr) bool {
	function, args := e.AsCall().FunctionName(), e.AsCall().Args()
	switch operator := strings.Trim(function, "_"); {
	case function == operators.In:
		return w.membership(e, args[0], args[1])
	case mirrored[operator] != "":
		return w.compare(e, args[0], operator, args[1]) || w.compare(e, args[1], mirrored[operator], args[0])
	case len(args) == 2 && slices.Contains([]string{"+", "-", "*", "/", "%"}, operator):
		for i, arg := range args {
			if v, convert := w.resolve(arg), conversionFor(args[1-i]); v.isProperty() && convert != "" {
				w.report(arg, v, v.describe(), convert+"("+v.expr+")")
				return true
			}
		}
	}
	return false
}

// conversionFor returns the function that converts a string to the type of an expression, or "".
func conversionFor(e ast.Expr) string {
	switch function := e.AsCall().FunctionName(); {
	case celConstant(e).kind == "number":
		return e.AsLiteral().Type().TypeName()
	case function == "size":
		return "int"
	case slices.Contains([]string{"int", "uint", "double", "timestamp", "duration"}, function):
		return function
	}
	return ""
}

// compare checks the left operand of a comparison against the right operand.
func (w expressionWalk) compare(e, left ast.Expr, operator string, right ast.Expr) bool {
	v, other, c, convert := w.resolve(left), w.resolve(right), celConstant(right), conversionFor(right)
	if !w.spend(v.cost()) {
		return false
	}
	if v.expr == "" {
		return w.compareSize(e, left.AsCall(), operator, c)
	}
	orders, isTime := operator != "==" && operator != "!=", convert == "timestamp" || convert == "duration"
	if _, inSchema := w.scope["self"]; inSchema && (isTime || v.encodes != "") {
		return false // the keyword format can convert the string
	}
	meant, fits := v.fit(c)
	cause, form := v.describe(), ""
	switch {
	case c.kind == "number" && (orders && v.kind == "string" || v.isProperty()),
		orders && v.isProperty() && decimal.MatchString(c.text):
		form = v.bounded(operator, c.text, convert == types.DoubleType.TypeName())
	case c.kind == "" && (isTime && v.kind == "" || convert != "" && v.kind == "string" && v.enum == nil):
		form = convert + "(" + v.expr + ") " + operator + " " + w.text(right)
	case orders && v.encodes == "duration" && (c.kind == "string" || other.encodes == "duration"):
		form = "duration(" + v.expr + ") " + operator + " duration(" + w.text(right) + ")"
	case orders && v.isProperty() && other.isProperty():
		form = "double(" + v.expr + ") " + operator + " double(" + other.expr + ")"
		cause += `, so "9" is more than "10" (string() around a side keeps that order)`
	case !fits && meant != "":
		form = v.expr + " " + operator + " " + meant
	case fits && v.cause != "" && c.kind != "":
		form = v.expr + " " + operator + " " + w.text(right)
	case fits:
		return false
	}
	if form == "" {
		v.advice = v.choices()
	}
	w.report(e, v, cause, form)
	return true
}

// compareSize reports a limit on the size of bytes, which would count the characters of their base64.
func (w expressionWalk) compareSize(e ast.Expr, call ast.CallExpr, operator string, limit constant) bool {
	args := call.Args()
	if call.IsMemberFunction() {
		args = []ast.Expr{call.Target()}
	}
	if call.FunctionName() != "size" || len(args) != 1 || limit.kind != "number" || limit.text == "0" || operator+limit.text == ">=1" {
		return false
	}
	v := w.resolve(args[0])
	if _, inSchema := w.scope["self"]; inSchema || v.encodes != "bytes" {
		return false
	}
	w.report(e, v, v.describe(), v.byteCount()+" "+operator+" "+limit.text)
	return true
}

// membership checks a constant in a list of the data, and a value of the data in a list of constants.
func (w expressionWalk) membership(e, member, list ast.Expr) bool {
	if v := w.resolve(list); v.kind == "array" {
		meant, fits := v.item().fit(celConstant(member))
		if meant == "" {
			v.advice = v.item().choices()
		}
		if !fits {
			w.report(e, v, v.item().describe(), meant+" in "+v.expr)
		}
		return !fits
	}
	v, elements := w.resolve(member), list.AsList().Elements()
	texts, wrong := make([]string, len(elements)), v.cause != "" && len(elements) > 0
	for i, element := range elements {
		texts[i] = w.text(element)
	}
	for i, element := range elements {
		if !w.spend(v.cost()) {
			return false
		}
		switch meant, fits := v.fit(celConstant(element)); {
		case fits:
		case meant == "":
			v.advice, wrong = v.choices(), true
		case !slices.Contains(texts, meant):
			texts[i], wrong = meant, true
		}
	}
	if wrong {
		w.report(e, v, v.describe(), v.expr+" in ["+strings.Join(texts, ", ")+"]")
	}
	return wrong
}
