package httptasks

import (
	"fmt"
	"unicode/utf8"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
)

// maxCompared limits the bytes of old and new data in the answer to a dry run.
const maxCompared = 1 << 20

// stepsOf converts the steps of a plan. For a preview it adds what they overwrite: the texts, or else their sizes.
func stepsOf(plan *subtree.Plan, preview bool) []http.Step {
	steps, room := make([]http.Step, len(plan.Steps)), maxCompared
	for i, step := range plan.Steps {
		steps[i] = http.Step{Do: step.Do, Path: step.Path, Note: step.Explain()}
		before, after, overwrites := step.Overwrites()
		switch size := len(before) + len(after); {
		case !overwrites || !preview:
		case size <= room && utf8.Valid(before) && utf8.Valid(after):
			steps[i].Before, steps[i].After, room = new(string(before)), new(string(after)), room-size
		case steps[i].Note == "":
			steps[i].Note = fmt.Sprintf("%d bytes replace %d bytes", len(after), len(before))
		}
	}
	return steps
}
