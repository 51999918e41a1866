//go:build slow

package validator

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/cli/clitest"
)

// The files for Go compile and pass their cases. .ci/guests compiles those for the other languages.
func TestScaffold(t *testing.T) {
	if testing.Short() {
		t.Skip("with the race detector a module takes long to compile")
	}
	here, err := filepath.Abs("../../../..")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if err := scaffold(dir, "first-word", "go"); err != nil {
		t.Fatal(err)
	}
	if err := scaffold(dir, "first-word", "go"); err == nil {
		t.Error("an existing folder was overwritten")
	}
	folder := filepath.Join(dir, "first-word")
	mod := "module example.com/greet\n\ngo 1.26\n\nrequire github.com/grove-coordination/grove v0.0.0\n\n" +
		"replace github.com/grove-coordination/grove => " + here + "\n"
	if err := os.WriteFile(filepath.Join(folder, "go.mod"), []byte(mod), 0o600); err != nil {
		t.Fatal(err)
	}
	build := exec.Command(filepath.Join(folder, "build.sh"))
	build.Env = append(os.Environ(), "GOFLAGS="+os.Getenv("GOFLAGS")+" -mod=mod", "GOWORK=off")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	out, err := clitest.Run(t.Context(), Commands, io.Discard, "validator", "test", filepath.Join(folder, "first-word.wasm"), filepath.Join(folder, "cases.yaml"))
	if err != nil || !strings.Contains(out, "6 cases as expected") {
		t.Errorf("%v\n%s", err, out)
	}
}
