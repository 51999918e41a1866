package expression

import (
	"errors"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/types"

	"github.com/grove-coordination/grove/sdk"
)

// Usage says what some expressions look at.
type Usage struct {
	NonObjects bool // [Config.Objects] changes their meaning
	New, Old   bool // the data of the operation
	Parsed     bool // that data as a value, which depends on its format
	Tree       bool // other nodes
	Metadata   bool // they may refuse an operation without data, for example for its path or its caller
}

// UsageOf compiles some expressions, and returns what they look at. It skips an expression with a mistake.
func UsageOf(texts []string) (u Usage) {
	for _, text := range texts {
		s, err := level4.check(text, cel.BoolType)
		if err != nil {
			s, err = level3.check(text, cel.BoolType)
		}
		if err != nil {
			continue
		}
		u.NonObjects = u.NonObjects || len(findObjects(s.checked.NativeRep())) > 0
		u.New = u.New || s.usesAny("new", "newText", "newBytes")
		u.Old = u.Old || s.usesAny(oldVariables...)
		u.Parsed = u.Parsed || s.usesAny("new", "old")
		u.Tree = u.Tree || s.usesAny(treeVariables...)
		u.Metadata = u.Metadata || s.mayRefuseWithoutData()
	}
	return u
}

// usageFuel limits the evaluation in mayRefuseWithoutData.
const usageFuel = 10_000

func (s *source) mayRefuseWithoutData() bool {
	if s.usesAny("op", "path", "parent", "name", "caller", "params") || s.usesAny(treeVariables...) {
		return true
	}
	program, err := s.plan(usageFuel, nil)
	if err != nil {
		return true
	}
	result, _, err := program.Eval(&variables{op: &sdk.WriteOp{Kind: sdk.OpCreate}})
	return result != types.True && !errors.Is(err, errAbsent)
}
