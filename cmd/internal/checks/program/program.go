// Package program builds the programs that tests run as processes.
package program

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// GrovePackage is the main package of the server.
const GrovePackage = "github.com/grove-coordination/grove/cmd/grove"

// Grove returns the program that the variable GROVE names, so that many tests share one build. Without it, Grove builds one.
func Grove(t *testing.T) string {
	t.Helper()
	if built := os.Getenv("GROVE"); built != "" {
		return built
	}
	return Build(t, GrovePackage)
}

// Build compiles a main package with flags of 'go build', and returns the path of the program.
func Build(t *testing.T, main string, flags ...string) string {
	t.Helper()
	dependOnSource(t)
	built := filepath.Join(t.TempDir(), "grove")
	args := append([]string{"build", "-buildvcs=false", "-ldflags=-s -w", "-o", built}, flags...)
	out, err := exec.Command("go", append(args, main)...).CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return built
}

// ShowLog prints a server's log if the test has failed: all lines of its frontends, and the last 16 KiB of the other lines.
func ShowLog(t *testing.T, file string) {
	if !t.Failed() {
		return
	}
	log, _ := os.ReadFile(file) // a server that has not started has no log
	var shown strings.Builder
	left := len(log)
	for line := range strings.Lines(string(log)) {
		left -= len(line)
		if left < 16<<10 || strings.Contains(line, "plugin") {
			shown.WriteString(line)
		}
	}
	t.Logf("--- %s\n%s", filepath.Base(file), &shown)
}

// dependOnSource lists the folders of the module. 'go test' notes that, and does not reuse a result after one of their files
// has changed. It cannot see what 'go build' reads.
func dependOnSource(t *testing.T) {
	module, err := exec.Command("go", "env", "GOMOD").Output()
	if err != nil {
		t.Fatal(err)
	}
	_ = fs.WalkDir(os.DirFS(filepath.Dir(string(module))), ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() && path != "." && strings.HasPrefix(entry.Name(), ".") {
			return fs.SkipDir // what cannot be read is no source
		}
		return nil
	})
}
