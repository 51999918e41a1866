package expression

import (
	"regexp/syntax"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/overloads"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
	"cel.dev/cel-go/interpreter"

	"github.com/grove-coordination/grove/sdk/shared/pattern"
)

// checkPattern returns what is wrong with the regular expression of matches or find, or "".
func checkPattern(source string) string {
	parsed, err := syntax.Parse(source, syntax.Perl)
	if err != nil {
		return "has a wrong regular expression: " + err.Error()
	}
	if program, err := syntax.Compile(parsed.Simplify()); err != nil || len(program.Inst) > maxRegex {
		return "has too large a regular expression"
	}
	return ""
}

// compilePatterns makes a program compile the regular expressions of matches with package pattern. Only an entry for an
// overload takes precedence over the library's own entry.
func compilePatterns() cel.ProgramOption {
	return cel.OptimizeRegex(
		&interpreter.RegexOptimization{Function: overloads.Matches, OverloadID: overloads.Matches, RegexIndex: 1, Factory: planMatches},
		&interpreter.RegexOptimization{Function: overloads.Matches, OverloadID: overloads.MatchesString, RegexIndex: 1, Factory: planMatches},
	)
}

func planMatches(call interpreter.InterpretableCall, source string) (interpreter.InterpretableCall, error) {
	compiled, err := pattern.Compile(source)
	if err != nil {
		return nil, err
	}
	return interpreter.NewCall(call.ID(), call.Function(), call.OverloadID(), call.Args(), func(args ...ref.Val) ref.Val {
		subject, ok := args[0].Value().(string)
		if !ok {
			return types.NoSuchOverloadErr()
		}
		return types.Bool(compiled.MatchString(subject))
	}), nil
}
