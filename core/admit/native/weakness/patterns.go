package weakness

import (
	"regexp"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

var (
	foreignSyntax = regexp.MustCompile(`[?\[\]{}|\\^]|\$$|\(.*\*.*\)|/\.\+|/\.\*$|/[+#>]$`) // of shells, regular expressions and message brokers
	twoPatterns   = regexp.MustCompile(`[,; ]/`)
	invisible     = regexp.MustCompile(`\pZ$|/\pZ|\p{Cf}|['"]$`)
)

// deadPattern returns why a pattern does not match the nodes that it seems to, or "".
func deadPattern(pattern string) string {
	switch {
	case sdk.Below(pattern, sdk.GroveRoot) || sdk.Below(pattern, sdk.ZooKeeperRoot):
		return "matches only nodes that no rule judges"
	case sdk.ValidatePath(pattern) != nil:
		return "matches no valid path"
	case twoPatterns.MatchString(pattern):
		return "is one pattern: give each pattern by itself"
	case invisible.MatchString(pattern):
		return "matches only names with that space, quote or invisible character"
	case foreignSyntax.MatchString(pattern):
		return "matches " + foreignSyntax.FindString(pattern) + " as it is written: only * and ** are wildcards"
	}
	return ""
}

func components(pattern string) []string {
	return strings.FieldsFunc(pattern, func(r rune) bool { return r == '/' })
}

// overlap reports whether some path matches both patterns.
func overlap(a, b string) bool {
	return meet(components(a), components(b), "**", func(a, b string) bool {
		return meet([]byte(a), []byte(b), '*', func(a, b byte) bool { return a == b })
	})
}

// meet reports whether two sequences can stand for the same one, if star stands for any number of elements.
func meet[T comparable](a, b []T, star T, same func(T, T) bool) bool {
	row, below := make([]bool, len(b)+1), make([]bool, len(b)+1) // row[j]: a[i:] meets b[j:]
	for i := len(a); i >= 0; i-- {
		for j := len(b); j >= 0; j-- {
			moreA, moreB := i < len(a), j < len(b)
			switch {
			case moreA && a[i] == star || moreB && b[j] == star:
				row[j] = moreA && below[j] || moreB && row[j+1]
			case moreA && moreB:
				row[j] = below[j+1] && same(a[i], b[j])
			default:
				row[j] = !moreA && !moreB
			}
		}
		row, below = below, row
	}
	return below[0]
}

// covers reports whether wide matches every path that narrow matches. It tries paths in which the wildcards of narrow are a
// character that no pattern has.
func covers(wide, narrow string) bool {
	glob, err := sdk.ParseGlob(wide)
	parts, depth := components(narrow), len(components(wide))+1
	deep := strings.Count(narrow, "/**")
	for choice := range 1 << min(deep, 8) { // each ** stands for no component, or for many
		for _, many := range []int{1, depth} {
			var path []string
			bits := choice
			for _, part := range parts {
				if part != "**" {
					path = append(path, strings.ReplaceAll(part, "*", "\x01"))
					continue
				}
				path, bits = append(path, slices.Repeat([]string{"\x01"}, many*(bits&1))...), bits>>1
			}
			if err != nil || !glob.Match("/"+strings.Join(path, "/")) {
				return false
			}
		}
	}
	return true
}

// childrenOf returns the pattern for the children of the nodes that a pattern matches.
func childrenOf(pattern string) string { return strings.TrimSuffix(pattern, "/") + "/*" }
