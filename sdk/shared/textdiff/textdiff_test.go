package textdiff

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func compare(a, b []string) string {
	return Unified("a", []byte(strings.Join(a, "")), "b", []byte(strings.Join(b, "")))
}

func TestOnlyChangedLinesAreDeleted(t *testing.T) {
	for _, c := range []struct{ values, step, want int }{{2, 2988, 2}, {3000, 10, 300}} {
		var old []string
		for i := range 3000 {
			old = append(old, fmt.Sprintln(i%c.values))
		}
		next := slices.Clone(old)
		for i := 2; i < len(next); i += c.step {
			next[i] = "changed\n"
		}
		if got := strings.Count(compare(old, next), "\n-") - 1; got != c.want {
			t.Errorf("with %d different lines, %d are deleted, want %d", c.values, got, c.want)
		}
	}
}

func TestDiffLeadsToTheNewText(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 500 {
		var old, next, got []string
		rate := 2 + random.IntN(30)
		for range random.IntN(600) {
			line := fmt.Sprintln(random.IntN(3))
			if random.IntN(rate) > 0 {
				old = append(old, line)
			}
			if random.IntN(rate) > 0 {
				next = append(next, line)
			}
		}
		at, text := 0, compare(old, next)
		for i, line := range slices.Collect(strings.Lines(text)) {
			var from, deleted, to, added int
			switch n, _ := fmt.Sscanf(line, "@@ -%d,%d +%d,%d", &from, &deleted, &to, &added); {
			case i < 3:
			case n == 4:
				got, at = append(got, old[at:max(from-1, 0)]...), max(from-1, 0)
				if len(got) != max(to-1, 0) {
					t.Fatalf("%q follows %d lines", line, len(got))
				}
			case line[0] == '+':
				got = append(got, line[1:])
			case line[0] == ' ':
				got, at = append(got, line[1:]), at+1
			default:
				at++
			}
		}
		if !slices.Equal(append(got, old[at:]...), next) {
			t.Fatalf("%q does not become %q by\n%s", old, next, text)
		}
	}
}
