package main

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// module is a dependency of the program, or Go itself.
type module struct {
	name    string // with the version
	dir     string
	folders []string // relative to dir: those of the packages in the program, and their parents
}

// packageLine makes go list print the module, its folder and the package's folder, for the packages of other modules.
const packageLine = "{{with .Module}}{{if not .Main}}{{.Path}}@{{.Version}}\t{{.Dir}}\t{{$.Dir}}{{end}}{{end}}"

// dependencies lists Go, and by name the modules that a program contains on at least one of the systems.
func dependencies(program string, systems []string) ([]*module, error) {
	byName := make(map[string]*module)
	for _, system := range systems {
		goos, goarch, _ := strings.Cut(system, "/")
		out, err := runGo([]string{"GOOS=" + goos, "GOARCH=" + goarch, "CGO_ENABLED=0"}, "list", "-deps", "-f", packageLine, program)
		if err != nil {
			return nil, err
		}
		for line := range strings.Lines(out) {
			fields := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
			name, dir := fields[0], fields[1]
			if byName[name] == nil {
				byName[name] = &module{name: name, dir: dir, folders: []string{"."}}
			}
			folder, err := filepath.Rel(dir, fields[2])
			if err != nil {
				return nil, err
			}
			for m := byName[name]; !slices.Contains(m.folders, folder); folder = filepath.Dir(folder) {
				m.folders = append(m.folders, folder)
			}
		}
	}
	out, err := runGo(nil, "env", "GOVERSION", "GOROOT")
	if err != nil {
		return nil, err
	}
	version, root, _ := strings.Cut(strings.TrimSpace(out), "\n")
	all := []*module{{name: "Go " + strings.TrimPrefix(version, "go"), dir: root, folders: []string{"."}}}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		all = append(all, byName[name])
	}
	return all, nil
}

// runGo runs the go command with more variables, and returns what it prints.
func runGo(variables []string, args ...string) (string, error) {
	command := exec.Command("go", args...)
	command.Env, command.Stderr = append(os.Environ(), variables...), os.Stderr
	out, err := command.Output()
	if err != nil {
		return "", fmt.Errorf("go %s: %w", args[0], err)
	}
	return string(out), nil
}

var (
	licenceName = regexp.MustCompile(`(?i)^((un)?licen[cs]e|copying)([-._].*)?$`)
	noticeName  = regexp.MustCompile(`(?i)^(notices?|patents|copyright)([-._].*)?$`)
)

// legalFiles lists the licences and notices in the module's folders. Code that a module has copied often has its own.
func (m *module) legalFiles() (files []string, err error) {
	for _, folder := range slices.Sorted(slices.Values(m.folders)) {
		entries, err := os.ReadDir(filepath.Join(m.dir, folder))
		if err != nil {
			return nil, err
		}
		for _, entry := range entries {
			name := entry.Name()
			if m.name == "github.com/opencontainers/go-digest@v1.0.0" && name == "LICENSE.docs" {
				continue // it covers only the module's README.md and CONTRIBUTING.md, which are not in the program
			}
			if !entry.IsDir() && filepath.Ext(name) != ".go" && (licenceName.MatchString(name) || noticeName.MatchString(name)) {
				files = append(files, filepath.Join(folder, name))
			}
		}
	}
	return files, nil
}
