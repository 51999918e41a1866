package server

import (
	"debug/elf"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/config"
)

// otherPrograms returns the code of other frontends, whose grants f would get by changing it. It leaves out a confined
// frontend's code in the directory of f's own program, where f must be able to create files.
func otherPrograms(f config.Frontend, all []config.Frontend) (paths []string) {
	var ownDirs []string
	for _, path := range programFiles(f) {
		ownDirs = append(ownDirs, realDir(path))
	}
	for _, other := range all {
		if other.Name == f.Name {
			continue
		}
		for _, path := range programFiles(other) {
			if env := filepath.Dir(realDir(path)); exists(filepath.Join(env, "pyvenv.cfg")) { // Python's virtual environment
				paths = append(paths, env)
			}
			if isTrusted(other) || !slices.Contains(ownDirs, realDir(path)) {
				paths = append(paths, path)
				paths = append(paths, libraries(path, f)...)
			}
		}
	}
	return paths
}

// libraries returns the entries beside a script, from which the script can import code. It leaves out the entries that
// hold a path of the frontend f. A binary has no such libraries.
func libraries(program string, f config.Frontend) (paths []string) {
	script, err := filepath.EvalSymlinks(program)
	if err != nil || isBinary(script) {
		return nil
	}
	var own []string
	for _, path := range slices.Concat(programFiles(f), wantedPaths(f)) {
		own = append(own, filepath.Join(realDir(path), filepath.Base(path))+"/")
	}
	dir := realDir(script)
	entries, _ := os.ReadDir(dir) // a frontend cannot use the entries of a directory that the member cannot list
	for _, entry := range entries {
		path := filepath.Join(dir, entry.Name())
		if !slices.ContainsFunc(own, func(wanted string) bool { return strings.HasPrefix(wanted, path+"/") }) {
			paths = append(paths, path)
		}
	}
	return paths
}

// realDir returns the directory of a path in one spelling: absolute, and without symbolic links if it exists.
func realDir(path string) string {
	dir, _ := filepath.Abs(filepath.Dir(path)) // without a working directory, a relative path names no file
	if resolved, err := filepath.EvalSymlinks(dir); err == nil {
		return resolved
	}
	return dir
}

func isBinary(path string) bool {
	binary, err := elf.Open(path)
	if err == nil {
		_ = binary.Close() // it was only read
	}
	return err == nil
}

// programFiles returns the executable of a frontend, and its script: the first argument that is no flag, if it is a file.
func programFiles(f config.Frontend) (paths []string) {
	if path, err := exec.LookPath(f.Command); err == nil {
		paths = append(paths, path)
	}
	i := slices.IndexFunc(f.Args, func(arg string) bool { return !strings.HasPrefix(arg, "-") })
	if i >= 0 && isRegular(f.Args[i]) {
		paths = append(paths, f.Args[i])
	}
	return paths
}

// wantedPaths returns the texts in a frontend's entry that look like paths. It leaves out the program, because an
// operator who replaces the program decides when it restarts.
func wantedPaths(f config.Frontend) (paths []string) {
	programs := programFiles(f)
	for _, text := range slices.Concat(f.Args, f.Env, textsIn(f.Config)) {
		if _, value, ok := strings.Cut(text, "="); ok && !filepath.IsAbs(text) {
			text = value
		}
		if strings.Contains(text, "/") && !slices.Contains(programs, text) {
			paths = append(paths, text)
		}
	}
	return paths
}

// textsIn returns the texts in a decoded YAML value.
func textsIn(value any) (texts []string) {
	switch v := value.(type) {
	case string:
		return []string{v}
	case map[string]any:
		return textsIn(slices.Collect(maps.Values(v)))
	case []any:
		for _, item := range v {
			texts = append(texts, textsIn(item)...)
		}
	}
	return texts
}
