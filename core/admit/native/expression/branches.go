package expression

import (
	"errors"
	"slices"
	"sync"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/debug"
	"cel.dev/cel-go/common/operators"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
	"cel.dev/cel-go/interpreter"
)

const (
	maxBranches    = 256       // that a scan tries for one node; it leaves a node with more undecided
	branchVariable = "@branch" // the current branch
	assumeFunction = "@assume" // takes the branch, the key of a condition, whether it negates that key, and its value
)

var branchType = types.NewOpaqueType("Branch")

// branch is one combination of results for the conditions that depend on unknown facts.
type branch struct {
	interpreter.Activation
	choices []bool          // in the order in which the evaluation meets the conditions
	used    int             // of choices
	byKey   map[string]bool // so that a repeated condition has the same result
}

// ResolveName implements interpreter.Activation.
func (b *branch) ResolveName(name string) (any, bool) {
	if name == branchVariable {
		return opaque{branchType, b}, true
	}
	return b.Activation.ResolveName(name)
}

// choose returns the result of a condition. A condition with the key "" is independent of all others.
func (b *branch) choose(key string) bool {
	if choice, known := b.byKey[key]; known && key != "" {
		return choice
	}
	if b.used == len(b.choices) {
		b.choices = append(b.choices, true)
	}
	b.byKey[key] = b.choices[b.used]
	b.used++
	return b.byKey[key]
}

// next moves to the next branch, depth first. It reports false after the last branch.
func (b *branch) next() bool {
	for i, choice := range slices.Backward(b.choices) {
		if choice {
			b.choices, b.used = append(b.choices[:i], false), 0
			clear(b.byKey)
			return true
		}
	}
	return false
}

// branchProgram returns the program that evaluates an expression in a branch.
type branchProgram func() (cel.Program, error)

// failsInEveryBranch returns the index of a failing program and its problem, if some program fails in every branch.
// Otherwise the index is -1, as it is when the fuel ends. The tank is left as it was.
func failsInEveryBranch(programs []branchProgram, values interpreter.Activation, fuel *tank) (index int, problem string) {
	before := *fuel
	defer func() { *fuel = before }()
	b := &branch{Activation: values, byKey: map[string]bool{}}
	for range maxBranches {
		index = slices.IndexFunc(programs, func(plan branchProgram) bool {
			program, err := plan()
			if err != nil || fuel.empty() {
				return false
			}
			result, err := fuel.evaluate(program, b)
			if result == types.True || errors.Is(err, errAbsent) || fuel.empty() {
				return false
			}
			problem = problemOf(result, err)
			return true
		})
		if index < 0 || !b.next() {
			return index, problem
		}
	}
	return -1, ""
}

// planBranches is [source.plan] for branches. It compiles at the first use, because only a scan needs the program.
func (s *source) planBranches(fuel uint64, change func(*ast.AST)) branchProgram {
	extended := *s
	extended.checked = nil // a rule in force need not keep the syntax tree
	return sync.OnceValues(func() (_ cel.Program, err error) {
		extended.env, err = extended.env.Extend(cel.Variable(branchVariable, branchType), cel.Function(assumeFunction,
			cel.Overload("assume", []*cel.Type{branchType, cel.StringType, cel.BoolType, cel.DynType}, cel.DynType,
				cel.OverloadIsNonStrict(), cel.FunctionBinding(assume))))
		if err != nil {
			return nil, err
		}
		return extended.plan(fuel, func(tree *ast.AST) {
			if change != nil {
				change(tree)
			}
			wrapConditions(tree)
		})
	})
}

// assume implements assumeFunction.
func assume(args ...ref.Val) ref.Val {
	if err, ok := args[3].(error); !ok || !errors.Is(err, errUnknown) {
		return args[3]
	}
	choice := args[0].Value().(*branch).choose(string(args[1].(types.String)))
	return types.Bool(choice != (args[2] == types.True))
}

// wrapConditions puts a call of assumeFunction around each condition.
func wrapConditions(tree *ast.AST) {
	keys := map[int64]string{}
	for _, e := range ast.MatchDescendants(ast.NavigateAST(tree), isCondition) {
		keys[e.ID()] = conditionKey(e)
	}
	w := newWrapper(tree)
	ast.PostOrderVisit(tree.Expr(), ast.NewExprVisitor(func(e ast.Expr) {
		key, found := keys[e.ID()]
		if !found {
			return
		}
		negates := types.Bool(e.AsCall().FunctionName() == operators.NotEquals)
		w.lastID += 3
		w.wrap(assumeFunction, e, w.factory.NewIdent(w.lastID-2, branchVariable),
			w.factory.NewLiteral(w.lastID-1, types.String(key)), w.factory.NewLiteral(w.lastID, negates))
	}))
}

// isCondition reports whether an expression is an operand of a logical operator, and not the result of another one.
func isCondition(e ast.NavigableExpr) bool {
	logical := []string{operators.LogicalAnd, operators.LogicalOr, operators.LogicalNot}
	outer, ok := e.Parent()
	if !ok || slices.Contains(logical, e.AsCall().FunctionName()) {
		return false
	}
	call := outer.AsCall()
	return slices.Contains(logical, call.FunctionName()) || call.FunctionName() == operators.Conditional && call.Args()[0].ID() == e.ID()
}

// conditionKey returns a text that is the same for equal conditions, and for a == b and a != b. It returns "" for a
// condition that depends on a loop around it.
func conditionKey(e ast.NavigableExpr) string {
	for _, name := range ast.MatchDescendants(e, ast.KindMatcher(ast.IdentKind)) {
		if loop := loopOf(name); loop != nil && loop.Depth() < e.Depth() {
			return ""
		}
	}
	if call := e.AsCall(); call.FunctionName() == operators.Equals || call.FunctionName() == operators.NotEquals {
		return debug.ToDebugString(call.Args()[0]) + " == " + debug.ToDebugString(call.Args()[1])
	}
	return debug.ToDebugString(e)
}
