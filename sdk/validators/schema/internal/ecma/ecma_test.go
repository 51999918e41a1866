package ecma

import (
	"strings"
	"testing"
)

func TestMatches(t *testing.T) {
	many := strings.Repeat("a", 1024)
	for _, test := range []struct{ pattern, yes, no string }{
		{`^(?!(?:meta|local)$).*$`, "metal", "meta"},
		{`^(?=.*\d)(?=.*äb).{3,}$`, "äb1", "bä1"},
		{`(?<!\.lock)$`, "a.locks", "a.lock"},
		{`(?<=^ab)c`, "abc", "aabc"},
		{`^(?:(?!--).){2,5}$`, "a-b-c", "a--b"},
		{`a(?=b(?<!xab)\b)`, "yab", "xab abc"},
		{`^(?!$)`, "a", ""},
		{`^(?<ahead>a)[(?=]\(?!$`, "a=!", "=!"},
		{`^[\u0041-\u{5a}]\uD83D\uDE00\cJ[\b]\§$`, "B😀\n\b§", "b😀\n\b§"},
		{`^[^]$|[]`, "\n", "ab"},
		{`^[+-\d[]+$`, "+-1[", ","},
		{`^\p{Script=Greek}$`, "α", "a"},
		{`^[a-z]{1,1024}$`, many, many + "a"},
		{`^a{1024}$`, many, many[1:]},
		{`^\w{1023,}$`, many, many[2:]},
		{`^(?=(a+)+$)`, many, many + "b"}, // backtracking would not end
	} {
		r, err := Compile(test.pattern)
		if err != nil {
			t.Errorf("%s: %v", test.pattern, err)
		} else if !r.MatchString(test.yes) || r.MatchString(test.no) {
			t.Errorf("%s: %v for %.20q, %v for %.20q", test.pattern, r.MatchString(test.yes), test.yes, r.MatchString(test.no), test.no)
		}
	}
}

func TestMistakes(t *testing.T) {
	for pattern, want := range map[string]string{
		`(a)\1`: "backreference", `(?<a>.)\k<a>`: "backreference", `(?=a`: "missing closing )", `[a`: "closing ]", `a\`: "trailing backslash",
		`(ab){1001}`: "repeat count", `a{99999999}`: "repeat count",
	} {
		if _, err := Compile(pattern); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", pattern, err, want)
		}
	}
}
