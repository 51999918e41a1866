package expression

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/ext"
)

const (
	maxText      = 16 << 10 // characters of an expression
	maxRegex     = 1000     // instructions of a regular expression
	maxPrecision = 100      // digits that format may print behind the point
)

// dialect declares what an expression can use. The versions of the libraries are fixed, so that all members agree.
type dialect struct {
	env       func() (*cel.Env, error)
	variables string // their names, for an error
}

var (
	// level3 is the dialect of feature level 3. An expression that it compiles keeps its meaning and its cost.
	level3 = &dialect{variables: variableNames, env: sync.OnceValues(func() (*cel.Env, error) {
		return newEnv(ext.Strings(ext.StringsVersion(2)), declarations(), absenceFunctions())
	})}
	level4 = &dialect{variables: variableNames, env: sync.OnceValues(func() (*cel.Env, error) {
		return newEnv(boundedStrings(), declarations(), absenceFunctions(), treeDeclarations(), library())
	})}
	// kubernetes is the dialect of x-kubernetes-validations.
	kubernetes = &dialect{variables: "self, oldSelf", env: sync.OnceValues(func() (*cel.Env, error) {
		return newEnv(boundedStrings(), []cel.EnvOption{cel.Variable("self", cel.DynType), cel.Variable("oldSelf", cel.DynType)}, library())
	})}
)

func boundedStrings() cel.EnvOption {
	return ext.Strings(ext.StringsVersion(2), ext.StringsMaxPrecision(maxPrecision))
}

func newEnv(texts cel.EnvOption, own ...[]cel.EnvOption) (*cel.Env, error) {
	return cel.NewEnv(slices.Concat(meterFunctions(), []cel.EnvOption{
		cel.CrossTypeNumericComparisons(true), cel.DefaultUTCTimeZone(true), cel.OptionalTypes(cel.OptionalTypesVersion(1)),
		cel.ParserExpressionSizeLimit(maxText), cel.RegexProgramSizeLimit(maxRegex), texts,
		cel.ASTValidators(cel.ValidateDurationLiterals(), cel.ValidateTimestampLiterals()),
	}, slices.Concat(own...))...)
}

// source is an expression whose syntax, types and calls are right.
type source struct {
	dialect *dialect
	env     *cel.Env
	text    string
	checked *cel.Ast
	uses    map[string]bool // the variables that it names
	objects objectPlaces    // that its program checks
}

// check compiles an expression. Its type must be result or unknown; nil allows any type. The error is one line that names
// the place of the mistake.
func (d *dialect) check(text string, result *cel.Type) (*source, error) {
	env, err := d.env()
	if err == nil && d != level3 { // a rule of that level stays in force, whatever the limits are now
		err = checkTypes(env, text)
	}
	if err != nil {
		return nil, err
	}
	checked, issues := env.Compile(text)
	if issues.Err() != nil {
		return nil, d.firstIssue(issues)
	}
	if has := checked.OutputType(); result != nil && !has.IsExactType(result) && !has.IsExactType(cel.DynType) {
		wanted := "true or false"
		if result == cel.StringType {
			wanted = "a text"
		}
		return nil, fmt.Errorf("the expression must be %s, and has the type %s", wanted, has)
	}
	s := &source{dialect: d, env: env, text: text, checked: checked, uses: make(map[string]bool)}
	for name := range freeVariables(checked.NativeRep()) {
		s.uses[name] = true
	}
	return s, checkCalls(checked.NativeRep(), d == level3)
}

// usesAny reports whether the expression names one of some variables.
func (s *source) usesAny(names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return s.uses[name] })
}

// plan returns the program of the expression, after a change to its syntax tree unless that is nil.
func (s *source) plan(fuel uint64, change func(*ast.AST)) (cel.Program, error) {
	parsed, _ := s.env.Parse(s.text)
	s.objects.insert(parsed.NativeRep())
	if change != nil {
		change(parsed.NativeRep())
	}
	var mayBeAbsent []string
	for _, name := range []string{"new", "old", "params"} {
		if s.uses[name] || s.dialect == level3 && name != "params" {
			mayBeAbsent = append(mayBeAbsent, name)
		}
	}
	instrument(parsed.NativeRep(), mayBeAbsent)
	checked, issues := s.env.Check(parsed)
	if issues.Err() != nil {
		return nil, s.dialect.firstIssue(issues)
	}
	return s.env.Program(checked, cel.EvalOptions(cel.OptOptimize), cel.CostTracking(meter{fuel}), cel.CostLimit(fuel),
		cel.CustomDecoratorV2(withExactOperators), compilePatterns())
}

func (d *dialect) firstIssue(issues *cel.Issues) error {
	issue := issues.Errors()[0]
	text := strings.TrimSuffix(oneLine(issue.Message), " (in container '')")
	if strings.HasPrefix(text, "undeclared reference") {
		text += "; the variables are " + d.variables
	}
	if issue.Location.Line() < 1 {
		return errors.New(text)
	}
	return fmt.Errorf("line %d, column %d: %s", issue.Location.Line(), issue.Location.Column()+1, text)
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }
