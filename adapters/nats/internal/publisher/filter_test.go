package publisher

import (
	"strings"
	"testing"
)

func TestFilterRoot(t *testing.T) {
	for paths, root := range map[string]string{
		"": "/", "/**": "/", "/app/**": "/app", "/app/x": "/app/x", "/app/x*/y": "/app", "/app/a/** /app/b/**": "/app", "/a/** /b/**": "/",
	} {
		f, err := ParseFilter(strings.Fields(paths), nil)
		if err != nil || f.Root() != root {
			t.Errorf("%q: %q, %v, want %q", paths, f.Root(), err, root)
		}
	}
	for _, s := range []struct{ Paths, Kinds []string }{{Paths: []string{"app"}}, {Kinds: []string{"moved"}}, {Kinds: []string{""}}} {
		if _, err := ParseFilter(s.Paths, s.Kinds); err == nil {
			t.Errorf("%+v is taken", s)
		}
	}
}
