package dirimport

import (
	"strings"
	"testing"
)

// Each path that ends with a slash is a directory.
func TestPatternsMatchAsInGitignore(t *testing.T) {
	for _, c := range []struct{ patterns, excluded, included string }{
		{"*.swp", ".a.swp d/e/b.swp x.swp/", "a.swpx"},
		{"/a", "a a/", "d/a"},
		{"./a", "a", "d/a"},
		{"d/a", "d/a", "e/d/a a"},
		{"tmp/", "tmp/ d/tmp/", "tmp"},
		{"d/*.c", "d/a.c", "d/e/a.c"},
		{"**/d/a", "d/a d/d/a e/f/d/a", "d/e/a"},
		{"d/**/a", "d/a d/a/a d/e/f/a", "d/a/b"},
		{"d/**", "d/a d/e/f", "d/"},
		{"[!a]? \\!x", "bc !x", "ac b"},
		{".* !.keep", ".env d/.env", ".keep d/.keep"},
	} {
		list, err := parseExclusions("config", strings.Fields(c.patterns))
		if err != nil {
			t.Fatal(err)
		}
		for names, want := range map[string]bool{c.excluded: true, c.included: false} {
			for name := range strings.FieldsSeq(names) {
				if list.match(strings.CutSuffix(name, "/")) != want {
					t.Errorf("%s excludes %s: %t", c.patterns, name, !want)
				}
			}
		}
	}
	for _, text := range []string{"", "/", "!", "../a", "a//b", "[a", "[[:digit:]]", `a\`, "config/a", "./config/a"} {
		if _, err := parseExclusions("config/", []string{text}); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}
