// Package textdiff compares texts line by line.
package textdiff

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/aymanbagabas/go-udiff/lcs"
	"github.com/rogpeppe/go-internal/diff"
)

const (
	context     = 3       // unchanged lines around a change
	maxAnchored = 200_000 // lines of both texts, above which the search for unique lines would take too much memory
)

// Cost estimates the bytes that [Unified] holds at one time, with its result.
func Cost(old, next []byte) int {
	lines, perLine := countLines(old)+countLines(next), 24
	if lines <= maxAnchored {
		perLine = 128
	}
	return 6*(len(old)+len(next)) + perLine*lines
}

func countLines(text []byte) int { return bytes.Count(text, []byte("\n")) + 1 }

func splitLines(text []byte) []string {
	return slices.AppendSeq(make([]string, 0, countLines(text)), strings.Lines(string(text)))
}

// Unified returns the differences in the unified format, or "" for equal texts.
//
// It takes the shorter result of two searches, neither of which has quadratic cost. The first aligns only unique lines.
// Myers' search also aligns repeated lines, but gives up after about 100 added and deleted lines. Very long texts get
// only Myers' search.
func Unified(oldName string, old []byte, newName string, next []byte) string {
	if bytes.Equal(old, next) {
		return ""
	}
	shortest := myers(oldName, old, newName, next)
	if countLines(old)+countLines(next) <= maxAnchored {
		if anchored := diff.Diff(oldName, old, newName, next); len(anchored) <= len(shortest) {
			shortest = string(anchored)
		}
	}
	return explainLineEnds(shortest)
}

func myers(oldName string, old []byte, newName string, next []byte) string {
	a, b := splitLines(old), splitLines(next)
	var out strings.Builder
	fmt.Fprintf(&out, "diff %s %s\n--- %[1]s\n+++ %[2]s\n", oldName, newName)
	for edits := lcs.DiffLines(a, b); len(edits) > 0; {
		n := 1
		for n < len(edits) && edits[n].Start-edits[n-1].End < 2*context {
			n++
		}
		writeHunk(&out, a, b, edits[:n])
		edits = edits[n:]
	}
	return out.String()
}

// writeHunk writes edits that lie close together. The library's own format miscounts the lines of the next hunk.
func writeHunk(out *strings.Builder, a, b []string, edits []lcs.Diff) {
	write := func(mark string, lines []string) {
		for _, line := range lines {
			out.Grow(len(mark) + len(line)) // doubles the buffer, which copies less than a write does
			out.WriteString(mark)
			out.WriteString(line)
			if !strings.HasSuffix(line, "\n") {
				out.WriteString("\n\\ No newline at end of file\n")
			}
		}
	}
	first, last := edits[0], edits[len(edits)-1]
	before, after := min(context, first.Start), min(context, len(a)-last.End)
	span := func(start, end int) string { return fmt.Sprintf("%d,%d", min(start+1, end), end-start) }
	fmt.Fprintf(out, "@@ -%s +%s @@\n", span(first.Start-before, last.End+after), span(first.ReplStart-before, last.ReplEnd+after))
	at := first.Start - before
	for _, edit := range edits {
		write(" ", a[at:edit.Start])
		write("-", a[edit.Start:edit.End])
		write("+", b[edit.ReplStart:edit.ReplEnd])
		at = edit.End
	}
	write(" ", a[at:at+after])
}
