package wasm

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
)

const (
	maxLogged = 2 << 10 // bytes of the last lines before a panic that a trace has
	maxPanic  = 2 << 10 // bytes of the first lines of the panic

	headlineLogs = 3 // lines that the error of a failed start has
)

// transcript keeps what a module prints in one call, for a trace or a test. Go's runtime and the kits print a panic as a
// line with its message, and then indented lines with places in the source.
type transcript struct {
	logged []byte // whole lines
	cut    bool   // earlier lines were dropped
	panic  []byte // whole lines
	full   bool   // later lines of the panic are dropped
}

func (t *transcript) reset() { *t = transcript{logged: t.logged[:0], panic: t.panic[:0]} }

// add takes a line without its end.
func (t *transcript) add(line []byte) {
	if t.panicked() || bytes.HasPrefix(line, []byte("panic: ")) || bytes.HasPrefix(line, []byte("fatal error: ")) {
		t.full = t.full || len(t.panic)+len(line) >= maxPanic
		if !t.full {
			t.panic = append(append(t.panic, line...), '\n')
		}
		return
	}
	t.logged = append(append(t.logged, line...), '\n')
	if excess := len(t.logged) - maxLogged; excess > 0 {
		end := excess + bytes.IndexByte(t.logged[excess-1:], '\n')
		t.logged, t.cut = slices.Delete(t.logged, 0, end), true
	}
}

func (t *transcript) panicked() bool { return len(t.panic) > 0 }

// hasStack reports whether Go's runtime has printed the stack, which has more than the names of the functions.
func (t *transcript) hasStack() bool { return bytes.Contains(t.panic, []byte("\ngoroutine ")) }

// lines returns the lines as valid UTF-8 without control characters.
func (t *transcript) lines() (lines []string) {
	if t.cut {
		lines = append(lines, "(earlier lines are left out)")
	}
	for line := range strings.Lines(string(t.logged) + string(t.panic)) {
		lines = append(lines, oneLine(strings.ReplaceAll(line[:len(line)-1], "\t", "    "), maxLine))
	}
	return lines
}

var (
	placeLine = regexp.MustCompile(`(?m)^\t(\S.*:\d+)( \+0x\w+)?$`)
	mainFrame = regexp.MustCompile(`(?m)^main\..*\n\t(\S.*:\d+)( \+0x\w+)?$`)
)

// lastLogged returns the last lines before the panic in one line, or "".
func (t *transcript) lastLogged() string {
	lines := strings.Split(strings.TrimSuffix(string(t.logged), "\n"), "\n")
	return oneLine(strings.Join(lines[max(len(lines)-headlineLogs, 0):], " | "), 2*maxLine)
}

// headline returns the message of the panic and its place in one line. That is the first place in Go's package main, or
// else the first outside Go's runtime.
func (t *transcript) headline() string {
	message, _, _ := strings.Cut(string(t.panic), "\n")
	text := string(t.panic)
	for _, match := range slices.Concat(mainFrame.FindAllStringSubmatch(text, 1), placeLine.FindAllStringSubmatch(text, -1)) {
		if place := match[1]; !strings.HasPrefix(place, "runtime/") && !strings.Contains(place, "/src/runtime/") {
			return oneLine(message+" at "+place, 2*maxLine)
		}
	}
	return oneLine(message, maxLine)
}
