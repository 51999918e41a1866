//go:build slow

package wasm

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// A validator in Go that was built without the flag is no library.
func TestGoGuestWithoutBuildMode(t *testing.T) {
	t.Parallel()
	out := filepath.Join(t.TempDir(), "guest.wasm")
	build := exec.CommandContext(t.Context(), "go", "build", "-o", out, typedGuest)
	build.Env = append(os.Environ(), "GOOS=wasip1", "GOARCH=wasm")
	if text, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
	code, err := os.ReadFile(out)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := newEngine(t, Config{Interpreter: true}).Load(t.Context(), sdk.Module{Code: code}); err == nil || !strings.Contains(err.Error(), "-buildmode=c-shared") {
		t.Errorf("%v does not name the flag", err)
	}
}
