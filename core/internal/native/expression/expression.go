// Package expression checks writes with an expression in the Common Expression Language.
//
// An expression is evaluated for each operation. Data that an operation does not have, such as the old data of a create, is
// absent. Absent data spreads through the expression as an error does, so `false && old.x` is still false. If the result
// is absent, the expression does not apply, and the operation is accepted. Any other error refuses it.
package expression

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
	"cel.dev/cel-go/ext"
	"cel.dev/cel-go/interpreter"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/validators"
)

const (
	defaultFuel = 10_000_000 // of one write, in CEL's units of cost
	maxText     = 16 << 10   // characters of an expression
	maxRegex    = 1000       // instructions of a regular expression
)

// Config describes a rule with an expression.
type Config struct {
	Text    string
	Message string                         // the reason when the expression is false; "": the expression itself
	Parse   func(data []byte) (any, error) // returns a value as schema.ParseJSON does
	Fuel    uint64                         // 0: the default
}

// Expression is a compiled expression. Many goroutines may use it at once.
type Expression struct {
	Config
	program cel.Program
	lenient cel.Program // in which an absent operand of && or || hides no error of the other one
	usesOld bool
}

// environment declares what an expression can use. The versions of the libraries are fixed, so that all members agree.
var environment = sync.OnceValues(func() (*cel.Env, error) {
	return cel.NewEnv(append(slices.Concat(declarations(), meterFunctions(), absenceFunctions()),
		cel.CrossTypeNumericComparisons(true), cel.DefaultUTCTimeZone(true), cel.OptionalTypes(cel.OptionalTypesVersion(1)),
		cel.ParserExpressionSizeLimit(maxText), cel.RegexProgramSizeLimit(maxRegex), ext.Strings(ext.StringsVersion(2)),
		cel.ASTValidators(cel.ValidateRegexLiterals(), cel.ValidateDurationLiterals(), cel.ValidateTimestampLiterals()),
	)...)
})

// Compile compiles an expression and checks its cost. The error is one line that names the place of the mistake.
func Compile(c Config) (*Expression, error) {
	env, err := environment()
	if err != nil {
		return nil, err
	}
	c.Fuel, c.Message = cmp.Or(c.Fuel, defaultFuel), cmp.Or(c.Message, "must satisfy "+strings.Join(strings.Fields(c.Text), " "))
	checked, issues := env.Compile(c.Text)
	if issues.Err() != nil {
		return nil, firstIssue(issues)
	}
	if result := checked.OutputType(); !result.IsExactType(cel.BoolType) && !result.IsExactType(cel.DynType) {
		return nil, fmt.Errorf("the expression must be true or false, and has the type %s", result)
	}
	if err := cmp.Or(checkCalls(checked.NativeRep()), checkCost(env, checked, c.Fuel)); err != nil {
		return nil, err
	}
	e := &Expression{Config: c, usesOld: usesOld(checked.NativeRep())}
	if e.program, err = plan(env, c, instrument); err != nil {
		return nil, err
	}
	e.lenient, err = plan(env, c, skipAbsent, instrument)
	return e, err
}

// plan returns the program of a valid expression after some changes to its syntax tree.
func plan(env *cel.Env, c Config, changes ...func(*ast.AST)) (cel.Program, error) {
	parsed, _ := env.Parse(c.Text)
	for _, change := range changes {
		change(parsed.NativeRep())
	}
	checked, issues := env.Check(parsed)
	if issues.Err() != nil {
		return nil, firstIssue(issues)
	}
	return env.Program(checked, cel.EvalOptions(cel.OptOptimize), cel.CostTracking(meter{c.Fuel}), cel.CostLimit(c.Fuel))
}

func firstIssue(issues *cel.Issues) error {
	issue := issues.Errors()[0]
	text := strings.TrimSuffix(strings.Join(strings.Fields(issue.Message), " "), " (in container '')")
	if strings.HasPrefix(text, "undeclared reference") {
		text += "; the variables are " + variableNames
	}
	if issue.Location.Line() < 1 {
		return errors.New(text)
	}
	return fmt.Errorf("line %d, column %d: %s", issue.Location.Line(), issue.Location.Column()+1, text)
}

// Reads returns what the expression must see besides the write: none or old.
func (e *Expression) Reads() string {
	if e.usesOld {
		return "old"
	}
	return "none"
}

// Judge returns the cost of a write, and a *sdk.Rejection if the expression refuses one of its operations.
func (e *Expression) Judge(write *sdk.Write) (cost uint64, err error) {
	err = validators.Each(func(op *sdk.WriteOp) string {
		values := &variables{write: write, op: op, parse: e.Parse}
		result, err := evaluate(e.program, values, &cost)
		if errors.Is(err, errAbsent) { // CEL reports only the first error
			if _, hidden := evaluate(e.lenient, values, &cost); hidden != nil {
				err = hidden
			}
		}
		_, cancelled := errors.AsType[interpreter.EvalCancelledError](err)
		switch {
		case cancelled || cost > e.Fuel:
			return fmt.Sprintf("%s: checking the write takes more than %d fuel: write less at once, or raise the rule's fuel", op.Path, e.Fuel)
		case result == types.True || errors.Is(err, errAbsent):
			return ""
		case result == types.False:
			return op.Path + ": " + e.Message
		case err != nil:
			return fmt.Sprintf("%s: %v: %s", op.Path, err, e.Message)
		}
		return fmt.Sprintf("%s: the result is a %s, and not true or false: %s", op.Path, result.Type().TypeName(), e.Message)
	})(write)
	return cost, err
}

// evaluate runs a program, and adds its cost.
func evaluate(program cel.Program, values *variables, cost *uint64) (ref.Val, error) {
	result, details, err := program.Eval(values)
	if used := details.ActualCost(); used != nil {
		*cost += *used
	}
	return result, err
}
