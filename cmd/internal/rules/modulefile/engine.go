package modulefile

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
)

// systemDirectory has the script engines of the packages and the image. Only tests change it.
var systemDirectory = "/usr/share/grove/validators"

// engineNeeds has the names of the script engines, and what their builds need besides Go and bash.
var engineNeeds = map[string]string{
	"javascript": "cargo, and Debian's clang, lld, wasi-libc and libclang-rt-dev-wasm32",
	"rego":       "rustup",
}

// IsEngine reports whether a name means a script engine. It does not if the directory dir has a file with that name.
func IsEngine(dir, name string) bool {
	if engineNeeds[name] == "" {
		return false
	}
	info, err := os.Stat(filepath.Join(dir, name))
	return err != nil || info.IsDir()
}

// FindEngine returns the file of a script engine. If none is installed, the error has the commands that build it.
func FindEngine(name string) (string, error) {
	program, _ := os.Executable() // without it, the other directories remain
	return findEngine(name, program)
}

func findEngine(name, program string) (string, error) {
	var dirs []string
	if target, err := filepath.EvalSymlinks(program); err == nil && program != "" {
		bin := filepath.Dir(target)
		if !isPublic(bin) {
			dirs = append(dirs, filepath.Join(bin, "validators"))
		}
		if prefix := filepath.Dir(bin); !isPublic(prefix) {
			dirs = append(dirs, filepath.Join(prefix, "share", "grove", "validators"))
		}
	}
	own := userDirectory()
	for _, dir := range []string{own, systemDirectory} {
		if !slices.Contains(dirs, dir) {
			dirs = append(dirs, dir)
		}
	}
	for _, dir := range dirs {
		file := filepath.Join(dir, name+".wasm")
		if _, err := os.Stat(file); err == nil {
			return file, nil
		}
	}
	return "", fmt.Errorf("the script engine is not installed: %s.wasm is in none of %s\nTo build it, install %s, and run:\n%s",
		name, strings.Join(dirs, ", "), engineNeeds[name], buildCommands(name, sourceVersion(), own))
}

// isPublic reports whether every user can put an engine below a directory, as in /tmp. Windows has no such mode.
func isPublic(dir string) bool {
	info, err := os.Stat(dir)
	return err == nil && runtime.GOOS != "windows" && info.Mode().Perm()&0o002 != 0
}

// userDirectory returns the directory for the engines that the user builds.
func userDirectory() string {
	data := os.Getenv("XDG_DATA_HOME")
	if !filepath.IsAbs(data) {
		home, err := os.UserHomeDir()
		if err != nil {
			return systemDirectory
		}
		data = filepath.Join(home, ".local", "share")
	}
	return filepath.Join(data, "grove", "validators")
}

// sourceVersion returns the version that 'go install' has downloaded to build this binary, or "" if it comes from a clone.
func sourceVersion() string {
	if info, ok := debug.ReadBuildInfo(); ok && info.Main.Sum != "" {
		return info.Main.Version
	}
	return ""
}

// buildCommands returns shell commands that build an engine into dir. With a version, they use the source in Go's module
// cache, whose files are not executable. With -C /, the go command ignores the project in the working directory.
func buildCommands(name, version, dir string) string {
	dir = "'" + strings.ReplaceAll(dir, "'", `'\''`) + "'"
	if version == "" {
		return fmt.Sprintf(`  # In your clone of Grove:
  mkdir -p %[1]s && examples/validators/%[2]s/build.sh %[1]s/%[2]s.wasm`, dir, name)
	}
	return fmt.Sprintf(`  go -C / mod download %[1]s &&
  mkdir -p %[2]s &&
  bash "$(go -C / list -m -f '{{.Dir}}' %[1]s)/examples/validators/%[3]s/build.sh" %[2]s/%[3]s.wasm`,
		"github.com/grove-coordination/grove@"+version, dir, name)
}
