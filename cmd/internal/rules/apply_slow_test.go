//go:build slow

package rules

import (
	"strings"
	"testing"
)

// TestLargeChangeNeedsSplit adds fifty rules, which the server refuses, and changes them, which it does not even read.
func TestLargeChangeNeedsSplit(t *testing.T) {
	withDeployer(t, func(d deployer) {
		for _, letter := range []string{"a", "b"} {
			text := `"schema": {"type": "object", "description": "` + strings.Repeat(letter, 30<<10) + `"}`
			c := d.prepare(text, numbered(50)...)
			if err := c.Apply(d.Context(), d.c, false); err == nil || !strings.Contains(err.Error(), "add --split") {
				d.Fatal(err)
			}
			d.must(c.Apply(d.Context(), d.c, true))
			d.has(text, numbered(50)...)
		}
		d.must(Edit(d.Context(), d.c, "r49", Rollback))
	})
}
