package expression

import (
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// JudgeWith returns Judge with another parser, and without the checks that only warn.
func (e *Expression) JudgeWith(parse func([]byte) (any, error)) func(*sdk.Write) (uint64, error) {
	other := *e
	other.parse, other.checks = parse, slices.DeleteFunc(slices.Clone(e.checks), func(c *check) bool { return c.warn })
	return other.Judge
}

// JudgeWith returns Judge with another parser.
func (v *Validations) JudgeWith(parse func([]byte) (any, error)) func(*sdk.Write) (uint64, error) {
	other := *v
	other.parse = parse
	return other.Judge
}
