// Command licences prints the licences and notices of Go and of all other modules that a program contains:
//
//	licences PACKAGE SYSTEM/PROCESSOR...
//
// It fails if a module has no licence, or one that Grove does not accept. The same source gives the same bytes.
package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const introduction = `Grove contains Go's runtime and library, and the modules below. This file has their licences and notices.

The source of Go is at https://go.dev/dl/. The command "go mod download -json MODULE@VERSION" gets the source of a module, and
https://pkg.go.dev/MODULE@VERSION links to it.
`

func main() {
	if len(os.Args) < 3 {
		fmt.Fprintln(os.Stderr, "usage: licences PACKAGE SYSTEM/PROCESSOR...")
		os.Exit(2)
	}
	text, err := collect(os.Args[1], os.Args[2:])
	if err == nil {
		_, err = fmt.Print(text)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "licences:", err)
		os.Exit(1)
	}
}

// collect joins the licences and notices of a program's dependencies. The error names every module that fails the check.
func collect(program string, systems []string) (string, error) {
	modules, err := dependencies(program, systems)
	if err != nil {
		return "", err
	}
	var out strings.Builder
	var failures []error
	out.WriteString(introduction)
	for _, m := range modules {
		if err := m.write(&out); err != nil {
			failures = append(failures, fmt.Errorf("%s: %w", m.name, err))
		}
	}
	return out.String(), errors.Join(failures...)
}

// write checks the licences of a module, and appends them and its notices.
func (m *module) write(out *strings.Builder) error {
	files, err := m.legalFiles()
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(files, func(file string) bool { return filepath.Dir(file) == "." && licenceName.MatchString(file) }) {
		return fmt.Errorf("no licence file in %s", m.dir)
	}
	for _, file := range files {
		text, err := os.ReadFile(filepath.Join(m.dir, file))
		if err != nil {
			return err
		}
		title := m.name + ", " + file
		if licenceName.MatchString(filepath.Base(file)) {
			names, err := classify(text)
			if err != nil {
				return fmt.Errorf("%s: %w", file, err)
			}
			title += ": " + strings.Join(names, ", ")
		}
		fmt.Fprintf(out, "\n\n======== %s\n\n%s", title, text)
	}
	return nil
}
