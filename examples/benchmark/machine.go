package main

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"runtime"
	"strconv"
	"strings"
)

// describe writes the machine, the versions of the systems, and the size of the run.
func describe(w io.Writer, b *bench) error {
	var versions []string
	for _, k := range b.kinds {
		if !k.extra {
			versions = append(versions, k.version())
		}
	}
	kibibytes, _ := strconv.ParseFloat(strings.TrimSuffix(field("/proc/meminfo", "MemTotal"), " kB"), 64)
	_, err := fmt.Fprintf(w, "%s, %d processors, %s GB of memory, Linux %s.\n%s. Rounds: %d, with loads of %v.\n",
		field("/proc/cpuinfo", "model name"), runtime.NumCPU(), digits(kibibytes*1024/1e9), versionIn(output("uname", "-r")),
		strings.Join(versions, ", "), b.sizes.rounds, b.sizes.duration)
	return err
}

var versionNumber = regexp.MustCompile(`\d+(\.\d+)+`)

// versionIn returns the first version number in a program's output, or the whole output if it has none.
func versionIn(text string) string {
	if number := versionNumber.FindString(text); number != "" {
		return number
	}
	return text
}

// field returns the value of a line "name: value" in a file of /proc.
func field(file, name string) string {
	text, err := os.ReadFile(file)
	if err != nil {
		return err.Error()
	}
	for line := range strings.Lines(string(text)) {
		if key, value, ok := strings.Cut(line, ":"); ok && strings.TrimSpace(key) == name {
			return strings.TrimSpace(value)
		}
	}
	return name + " unknown"
}
