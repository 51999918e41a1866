package main

import (
	"strings"
	"testing"
)

// maxWords keeps the manual short enough to be read. Rare cases and reasons belong in comments and in the DESIGN.md files.
const maxWords = 36_000

// TestManualIsShort counts words as 'wc -w' does.
func TestManualIsShort(t *testing.T) {
	words := 0
	for _, p := range listed() {
		words += len(strings.Fields(p.Text))
	}
	if words > maxWords {
		t.Errorf("the manual has %d words, and may have %d: shorten a page", words, maxWords)
	}
}
