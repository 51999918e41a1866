// Package mismatch finds the names and types in a rule that data of the rule's format never has. Unlike a weakness, a
// mismatch is only a warning, and makes no command fail.
package mismatch

import (
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/admit/native/document"
	"github.com/grove-coordination/grove/sdk/shared/pattern"
	"github.com/grove-coordination/grove/sdk/validators/schema"
)

const (
	maxLines = 20
	maxLine  = 600    // bytes
	maxSteps = 50_000 // subschemas and subexpressions that one search visits
	maxDepth = 100    // of subschemas and references
)

// Find returns one line for each mismatch, with the form that works. It ignores the parts of a rule that do not load.
func Find(format document.Format, schemaText []byte, expressions []string) []string {
	root, found := rootOf(format), new(findings)
	parsed, err := schema.ParseJSON(schemaText)
	if err == nil {
		walk := schemaWalk{findings: found, root: parsed, seen: map[visit]bool{}, patterns: map[string]*pattern.Regexp{}}
		walk.schema(parsed, "#", value{shape: root, expr: "new"})
	}
	for _, text := range expressions {
		found.expression("cel", text, scope{"new": root, "old": root})
	}
	return found.lines
}

// findings collects the lines of one search, and limits its work.
type findings struct {
	lines []string
	steps int
}

// spend reports whether the search can take more steps.
func (f *findings) spend(steps int) bool {
	f.steps += steps
	return f.steps <= maxSteps && len(f.lines) < maxLines
}

func (f *findings) add(place, cause, advice string) {
	line := fmt.Sprintf("%.150s: %s: %s", place, cause, advice)
	line = strings.ToValidUTF8(strings.ReplaceAll(line[:min(len(line), maxLine)], "\n", " "), "")
	if len(f.lines) < maxLines && !slices.Contains(f.lines, line) {
		f.lines = append(f.lines, line)
	}
}

func write(format string, args ...any) string { return "write `" + fmt.Sprintf(format, args...) + "`" }
