//go:build slow

package validator

import (
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/cli/clitest"
	"github.com/grove-coordination/grove/wasm/wasmtest"
)

// examples are the validators that come with Grove, each with its cases.
var examples = []string{"immutable", "json-schema", "loop", "monotonic", "naming", "owner", "references", "size", "typed"}

// TestExampleValidators tries each as its README says.
func TestExampleValidators(t *testing.T) {
	programs, err := filepath.Glob("../../../../examples/validators/*/main.go")
	if err != nil || len(programs) != len(examples) {
		t.Errorf("%d validators in Go, %d are tried; %v", len(programs), len(examples), err)
	}
	for _, name := range examples {
		t.Run(name, func(t *testing.T) {
			if testing.Short() {
				t.Skip("with the race detector each module takes long to compile, and TestUnexpectedCases runs the same command")
			}
			modules := clitest.BuildValidators(t, name)
			out, err := command(t, "validator", "test", filepath.Join(modules, name+".wasm"), "../../../../examples/validators/"+name+"/cases.yaml")
			if err != nil || !strings.Contains(out, "as expected") {
				t.Errorf("%v\n%s", err, out)
			}
			if name == "loop" {
				return
			}
			if out, err := command(t, "validator", "test", "--builtin", name, "../../../../examples/validators/"+name+"/cases.yaml"); err != nil {
				t.Errorf("built in: %v\n%s", err, out)
			}
		})
	}
}

// command runs a command in this process.
func command(t *testing.T, args ...string) (string, error) {
	return clitest.Run(t.Context(), Commands, io.Discard, args...)
}

// TestUnexpectedCases: the command prints every case with another verdict than expected, and fails.
func TestUnexpectedCases(t *testing.T) {
	modules := clitest.BuildValidators(t, "immutable")
	file := filepath.Join(t.TempDir(), "cases.yaml")
	cases := "cases:\n- {name: made, create: /a, expect: deny}\n- {name: set, set: /a, expect: deny, reason: because}\n- {delete: /a, expect: deny}\n"
	if err := os.WriteFile(file, []byte(cases), 0o600); err != nil {
		t.Fatal(err)
	}
	out, err := command(t, "validator", "test", filepath.Join(modules, "immutable.wasm"), file)
	want := "case 1 made: got admit, expected deny\ncase 2 set: got deny \"/a: is made once and not changed\", expected deny \"because\"\n"
	if err == nil || err.Error() != "2 of 3 cases are not as expected" || out != want {
		t.Errorf("%v\n%s", err, out)
	}
	if _, err := command(t, "validator", "test", file, file); err == nil || !strings.Contains(err.Error(), "not a WebAssembly module") {
		t.Errorf("a file that is no module: %v", err)
	}
	small := filepath.Join(modules, "small.wasm") // a module in Go would take seconds to compile again
	if err := os.WriteFile(small, wasmtest.Guest(wasmtest.I64(0)).Encode(), 0o600); err != nil {
		t.Fatal(err)
	}
	out, err = command(t, "validator", "bench", small, file)
	if times := regexp.MustCompile(`\d[nµm]?s `).FindAllString(out, -1); err != nil || len(times) != 3 {
		t.Errorf("bench: %v\n%s", err, out)
	}
}
