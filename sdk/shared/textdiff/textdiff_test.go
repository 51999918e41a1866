package textdiff

import (
	"fmt"
	"math/rand/v2"
	"runtime"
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

func TestCostCoversTheAllocations(t *testing.T) {
	numbered := func(format string, count int) (text []byte) {
		for i := range count {
			text = fmt.Appendf(text, format, i)
		}
		return text
	}
	for name, texts := range map[string][2][]byte{
		"deleted digits": {[]byte(strings.Repeat("0\n1\n", 250_000)), nil},
		"other digits":   {[]byte(strings.Repeat("0\n1\n", 250_000)), []byte(strings.Repeat("2\r\n", 300_000))},
		"short lines":    {numbered("%x\n", maxAnchored/2-1), numbered("-%x\n", maxAnchored/2-1)},
		"long lines":     {numbered("%01000d\n", 1000), numbered("-%01000d\n", 1000)},
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		Unified("a", texts[0], "b", texts[1])
		runtime.ReadMemStats(&after)
		const withGarbage = 2
		if got, cost := int(after.TotalAlloc-before.TotalAlloc), Cost(texts[0], texts[1]); got > withGarbage*cost {
			t.Errorf("%s: the diff allocates %d bytes, and its cost is %d", name, got, cost)
		}
	}
}

func TestVeryLongTextHasAShortDiff(t *testing.T) {
	column := strings.Repeat("0\n1\n", maxAnchored)
	if got := compare([]string{"a\n", column, "b\n"}, []string{"c\n", column, "d\n"}); len(got) > 200 {
		t.Errorf("the diff has %d bytes", len(got))
	}
}

func TestConvertedLineEndsAreExplained(t *testing.T) {
	for _, c := range []struct{ old, next, want string }{
		{"a\nb\n", "a\r\nb\r\n", "@@ -1,2 +1,2 @@ line ends change from LF to CRLF\n-a\n-b\n+a\r\n+b\r\n"},
		{"a\r\nb\r\n", "a\r\nb\n", "@@ -1,2 +1,2 @@ line ends change from CRLF to LF\n a\r\n-b\r\n+b\n"},
		{"a\r\n", "b\r\n", "@@ -1,1 +1,1 @@\n-a\r\n+b\r\n"},
		{"a", "a\r\n", "@@ -1,1 +1,1 @@\n-a\n\\ No newline at end of file\n+a\r\n"},
	} {
		if got := compare([]string{c.old}, []string{c.next}); got != "diff a b\n--- a\n+++ b\n"+c.want {
			t.Errorf("%q to %q: %q", c.old, c.next, got)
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
