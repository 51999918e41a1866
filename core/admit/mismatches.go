package admit

import (
	"github.com/grove-coordination/grove/core/internal/native"
	"github.com/grove-coordination/grove/core/internal/native/mismatch"
)

// Mismatches returns one line for each name or type in the rule that data of its format never has. Unlike
// [Rule.Weaknesses], they must make no command fail.
func (r *Rule) Mismatches() []string {
	if native.CheckNew(r.native()) != nil {
		return nil
	}
	return mismatch.Find(r.format(), r.Schema, r.expressions())
}
