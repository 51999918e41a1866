package faults

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

const source = "../../../.."

// build compiles the program with these build tags and flags, and returns its path.
func build(t *testing.T, tags string, flags ...string) string {
	t.Helper()
	dependOnSource()
	program := filepath.Join(t.TempDir(), "grove")
	args := append([]string{"build", "-buildvcs=false", "-ldflags=-s -w", "-tags", tags, "-o", program}, flags...)
	if out, err := exec.Command("go", append(args, source+"/cmd/grove")...).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return program
}

// dependOnSource lists the folders of the program's source. 'go test' notes that, and does not reuse a result after one of
// their files has changed. It cannot see what 'go build' reads.
func dependOnSource() {
	_ = fs.WalkDir(os.DirFS(source), ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() && path != "." && strings.HasPrefix(entry.Name(), ".") {
			return fs.SkipDir // what cannot be read is no source
		}
		return nil
	})
}
