package validator

import (
	"io"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/cli/clitest"
)

func TestScaffoldNames(t *testing.T) {
	for _, name := range []string{"", "..", "a/b", "A", "1a", "-a", "a b", "a.b"} {
		if _, err := clitest.Run(t.Context(), Commands, io.Discard, "validator", "new", "--", name); err == nil || !strings.Contains(err.Error(), "is not a name") {
			t.Errorf("%q: %v", name, err)
		}
	}
	if _, err := clitest.Run(t.Context(), Commands, io.Discard, "validator", "new", "--lang", "c", "grove"); err == nil || !strings.Contains(err.Error(), "the name of the library") {
		t.Errorf("grove: %v", err)
	}
}
