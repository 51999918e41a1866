package httptasks

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"strings"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/cmd/internal/data/rollback"
	"github.com/grove-coordination/grove/sdk/shared/textdiff"
)

const (
	maxHistoryRead = 16 << 20 // bytes of the history, after which the further nodes of a transaction get no diff
	maxDiffCost    = 32 << 20 // bytes of memory for one diff
	maxIndented    = 2 << 20  // bytes of a JSON value with its indents
	indent         = "  "

	noRoom = "the diff is too large; 'grove diff --transaction' prints it"
)

// Transaction implements http.Subtrees. It compares one node at a time, and only while the answer has room.
func (Subtrees) Transaction(ctx context.Context, c http.Caller, path string, zxid int64) ([]http.Step, error) {
	s := &session{caller: c}
	edits, err := rollback.Edits(ctx, s, path, zxid)
	if err != nil {
		return nil, explain(err)
	}
	s.read.Store(0)
	steps, room := make([]http.Step, len(edits)), maxCompared
	for i, edit := range edits {
		steps[i] = http.Step{Do: edit.Do, Path: edit.Path, Note: noRoom}
		if room == 0 || s.read.Load() > maxHistoryRead {
			continue
		}
		err := edit.ReadData(ctx, s)
		if err == nil {
			err = addDiff(ctx, c, &steps[i], edit, room)
		}
		if err != nil && !errors.Is(err, errLimit) {
			return nil, explain(err)
		}
		room -= len(steps[i].Diff)
	}
	return steps, nil
}

// addDiff replaces the note of a step with the diff of an edit, if the diff fits the room.
func addDiff(ctx context.Context, c http.Caller, step *http.Step, edit rollback.Edit, room int) error {
	before, after := indentLine(edit.Before), indentLine(edit.After)
	indented := before != nil && after != nil && !bytes.Equal(before, after)
	if indented {
		edit.Before, edit.After = before, after
	}
	growth, cost := len(edit.After)-len(edit.Before), textdiff.Cost(edit.Before, edit.After)
	if max(growth, -growth) > room || cost > maxDiffCost {
		return nil
	}
	if err := c.Reserve(ctx, maxCompared+len(before)+len(after)+cost); err != nil {
		return err
	}
	if diff := edit.Diff(); len(diff) <= room {
		step.Note, step.Diff, step.Indented = "", strings.Clone(diff), indented
	}
	return nil
}

// indentLine returns a JSON object or array of one line with a line for each value. It returns nil for other data, and if
// the result would be too large.
func indentLine(data []byte) []byte {
	line := bytes.TrimSpace(data)
	if len(line) == 0 || line[0] != '{' && line[0] != '[' || bytes.ContainsRune(line, '\n') || indentedSize(line) > maxIndented {
		return nil
	}
	var out bytes.Buffer
	if json.Indent(&out, line, "", indent) != nil {
		return nil
	}
	return append(out.Bytes(), '\n')
}

// indentedSize returns at least the size of JSON with indents, which grows with the square of its depth. It stops counting
// above maxIndented.
func indentedSize(text []byte) int {
	size, depth, inString := len(text), 0, false
	for i := 0; i < len(text) && size <= maxIndented; i++ {
		switch c := text[i]; {
		case c == '\\':
			i++
		case c == '"':
			inString = !inString
		case inString:
		case c == '{', c == '[':
			depth++
			size += 2 * (1 + depth*len(indent)) // also for the line that closes it
		case c == '}', c == ']':
			depth--
		case c == ',':
			size += 1 + depth*len(indent)
		case c == ':':
			size++
		}
	}
	return size
}
