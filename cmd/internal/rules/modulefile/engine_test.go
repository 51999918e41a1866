package modulefile

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// touch creates an empty file with its directories.
func touch(t *testing.T, file string) string {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// Each engine that the test adds is nearer to the program than those before. The user runs the program through a link.
func TestTheNearestEngineIsFound(t *testing.T) {
	root, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("XDG_DATA_HOME", root+"/ann's data")
	defer func(was string) { systemDirectory = was }(systemDirectory)
	systemDirectory = root + "/system"
	link := root + "/link"
	if err := os.Symlink(touch(t, root+"/opt/bin/grove"), link); err != nil {
		t.Fatal(err)
	}
	_, err = findEngine("rego", link)
	target := ` '` + root + `/ann'\''s data/grove/validators'/rego.wasm`
	if err == nil || strings.Contains(err.Error(), "download") ||
		!strings.HasSuffix(err.Error(), "&& examples/validators/rego/build.sh"+target) {
		t.Errorf("without an engine: %v", err)
	}
	installed := buildCommands("rego", "v0.8.0", userDirectory())
	if !strings.Contains(installed, "grove@v0.8.0 &&") || !strings.HasSuffix(installed, `/rego/build.sh"`+target) {
		t.Errorf("after go install: %s", installed)
	}
	for _, dir := range []string{"system", "ann's data/grove/validators", "opt/share/grove/validators", "opt/bin/validators"} {
		want := touch(t, filepath.Join(root, dir, "rego.wasm"))
		if got, err := findEngine("rego", link); got != want {
			t.Errorf("got %q, %v; want %s", got, err, want)
		}
	}
	// Now the program is in a directory such as /tmp, where another user may have put the engines.
	if err := errors.Join(os.Chmod(root+"/opt", 0o777), os.Chmod(root+"/opt/bin", 0o777)); err != nil {
		t.Fatal(err)
	}
	if got, err := findEngine("rego", link); got != root+"/ann's data/grove/validators/rego.wasm" {
		t.Errorf("beside public directories: got %q, %v", got, err)
	}
}

// A user unpacks the archive into a directory such as /tmp, and then tries other places for the engine.
func TestTheErrorNamesAnIgnoredDirectory(t *testing.T) {
	root, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(root)
	t.Setenv("HOME", root+"/home")
	t.Setenv("XDG_DATA_HOME", "data")
	defer func(was string) { systemDirectory = was }(systemDirectory)
	systemDirectory = root + "/system"
	program := touch(t, root+"/opt/bin/grove")
	if err := errors.Join(os.Chmod(root+"/opt", 0o777), os.Chmod(root+"/opt/bin", 0o777)); err != nil {
		t.Fatal(err)
	}
	if _, err := findEngine("rego", program); err == nil || strings.Contains(err.Error(), "ignores") {
		t.Errorf("without an engine: %v", err)
	}
	for _, step := range []struct{ file, want string }{
		{"opt/bin/validators/rego.wasm", "ROOT/opt/bin/validators, because every user can write to ROOT/opt/bin"},
		{"opt/share/grove/validators/rego.wasm", "ROOT/opt/share/grove/validators, because every user can write to ROOT/opt"},
		{"data/grove/validators/rego.wasm", "data/grove/validators, because XDG_DATA_HOME is not an absolute path"},
		{"system", "ROOT/system, because it cannot read that directory: not a directory"},
	} {
		touch(t, step.file)
		want := "; Grove ignores " + strings.ReplaceAll(step.want, "ROOT", root) + "\n"
		if _, err := findEngine("rego", program); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("with %s: %v", step.file, err)
		}
	}
}

// The user obeys the advice. A directory such as /tmp must stay open to all users.
func TestTheAdviceForAnIgnoredEngineWorks(t *testing.T) {
	for _, mode := range []os.FileMode{0o777, 0o777 | os.ModeSticky} {
		root := t.TempDir()
		t.Setenv("XDG_DATA_HOME", root+"/data")
		defer func(was string) { systemDirectory = was }(systemDirectory)
		systemDirectory = root + "/system"
		bin := root + "/ann's bin"
		touch(t, bin+"/validators/rego.wasm")
		if err := os.Chmod(bin, mode); err != nil {
			t.Fatal(err)
		}
		_, advice := findEngine("rego", touch(t, bin+"/grove"))
		_, command, _ := strings.Cut(fmt.Sprint(advice), "If you trust that engine, run:")
		output, _ := exec.CommandContext(t.Context(), "sh", "-c", command).CombinedOutput()
		if _, err := findEngine("rego", bin+"/grove"); err != nil || isPublic(bin) != (mode != 0o777) {
			t.Errorf("with mode %v, after %q, which prints %q: %v", mode, command, output, err)
		}
	}
}
