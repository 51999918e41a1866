package expression

import (
	"strings"

	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/overloads"
	"cel.dev/cel-go/common/types"

	"github.com/grove-coordination/grove/sdk/shared/pattern"
)

// The bytes that a compiled program keeps for itself, and for each node of its syntax tree.
const programBytes, nodeBytes = 4 << 10, 250

// Memory estimates the bytes that the programs of a check keep. It only parses, and counts nothing for a syntax error.
func (c Check) Memory() int {
	memory := 2 * ProgramMemory(c.CEL) // check.program and check.lenient
	for _, rest := range strings.Split(c.Message[:min(len(c.Message), maxMessage)], "{{")[1:] {
		quoted, _, _ := strings.Cut(rest, "}}")
		memory += ProgramMemory(quoted)
	}
	return memory
}

// ProgramMemory is [Check.Memory] for one program, such as an entry of x-kubernetes-validations.
func ProgramMemory(text string) int {
	env, err := level4.env()
	if err != nil || text == "" {
		return 0
	}
	parsed, issues := env.Parse(text)
	if issues.Err() != nil {
		return 0
	}
	memory := programBytes + 8*len(text)
	ast.PostOrderVisit(parsed.NativeRep().Expr(), ast.NewExprVisitor(func(e ast.Expr) {
		memory += nodeBytes
		if args := e.AsCall().Args(); e.AsCall().FunctionName() == overloads.Matches && len(args) > 0 {
			source, _ := args[len(args)-1].AsLiteral().(types.String)
			memory += pattern.Memory(string(source))
		}
	}))
	return memory
}
