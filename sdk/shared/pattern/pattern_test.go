package pattern

import (
	"fmt"
	"regexp"
	"runtime"
	"strings"
	"testing"
)

func FuzzCompileAgreesWithRegexp(f *testing.F) {
	for _, source := range []string{``, `^a|b$`, `|a`, `*a`, `{2}`, `(?i)*`, `(?i)^A+?`, `^\Qa(`, `a)(b`, `(?m)^b$`, `^[\p{L} ]{1,3}$`} {
		for _, text := range []string{"", "a(", "aab", "a\nb", "ü ß"} {
			f.Add(source, text)
		}
	}
	f.Fuzz(func(t *testing.T, source, text string) {
		want, wantErr := regexp.Compile(source)
		got, err := Compile(source)
		if fmt.Sprint(err) != fmt.Sprint(wantErr) {
			t.Fatalf("the error is %v, and not %v", err, wantErr)
		}
		if err == nil && (got.MatchString(text) != want.MatchString(text) || got.FindString(text) != want.FindString(text)) {
			t.Errorf("%s finds %q in %q, and not %q", got, got.FindString(text), text, want.FindString(text))
		}
	})
}

func TestTheEstimateCoversTheHeap(t *testing.T) {
	heap := func() int {
		var stats runtime.MemStats
		runtime.GC()
		runtime.GC() // empties the pools
		runtime.ReadMemStats(&stats)
		return int(stats.HeapAlloc)
	}
	for _, source := range []string{
		`^[\p{L}\p{N} ]{1,255}$`, `^(ab|\pL*){0,100}$`, `^` + strings.Repeat(`\pL`, 100), `(?i)^` + strings.Repeat(`[A-ῼ]`, 20),
	} {
		kept := make([]*Regexp, 20)
		before := heap()
		for i := range kept {
			kept[i], _ = Compile(source)
		}
		used := (heap() - before) / len(kept)
		if estimate := Memory(source); used > estimate || estimate > 4*used {
			t.Errorf("%.40s keeps %d bytes, and the estimate is %d", kept[0], used, estimate)
		}
	}
}
