package shell

import (
	"strings"
	"testing"
)

func TestExcerptKeepsAnErrorAtEitherEnd(t *testing.T) {
	stack := strings.Repeat("\tat frame\n", 100)
	for output, want := range map[string]string{
		"no\nport\n": "no port", "no port\n" + stack: "no port … t frame", stack + "no port\n": "at fram … no port",
	} {
		if got := Excerpt(output, 14); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
