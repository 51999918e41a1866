package httptasks

import (
	"cmp"
	"fmt"
	"unicode/utf8"

	"github.com/grove-coordination/grove/adapters/http"
)

// maxCompared limits the bytes of old and new data in the answer to a dry run.
const maxCompared = 1 << 20

// compare gives a step the texts that it overwrites and writes if they fit the room, or else their sizes. It returns the
// room that they take.
func compare(step *http.Step, before, after []byte, room int) int {
	if size := len(before) + len(after); size <= room && utf8.Valid(before) && utf8.Valid(after) {
		step.Before, step.After = new(string(before)), new(string(after))
		return size
	}
	step.Note = cmp.Or(step.Note, fmt.Sprintf("%d bytes replace %d bytes", len(after), len(before)))
	return 0
}
