// Package errorline finds the error in what a failed program has printed. That is seldom the last line, because runtimes
// follow it with a stack trace, a hint or their version. The package knows the forms of Go, Python, Node.js, Java, Rust and
// shells. It starts no goroutine.
package errorline

import (
	"regexp"
	"strings"
	"sync"
)

const (
	// MaxLine is the length of the longest line that a result has, in bytes. A longer line is left out instead of cut, because
	// the caller could not hide a secret of which only the beginning is left.
	MaxLine = 400
	// maxAge is the number of ordinary lines after which an error counts as one that the program has survived.
	maxAge = 10
)

// beginsError matches the first line of an error.
var beginsError = beginsWith(
	`panic: |fatal error: |SIG[A-Z]+: |flag provided but not defined: `,        // Go
	`Exception in thread ".*" |Error occurred during |Unrecognized .*option`,   // Java
	`thread '.*' .*(panicked at|has overflowed)`,                               // Rust
	`\[?[\w.$]*(Error|Exception|Rejection)( \[\w+\])?(: |$)`,                   // Node.js and others
	`(?i:(\S+: )?(error|fatal)(\[\w+\])?: )|Fatal Python error: |FATAL ERROR:`, // many programs
	`\S+: (line )?\d+: `, // shells
)

// fromRuntime matches the lines that runtimes and launchers print around an error.
var fromRuntime = beginsWith(
	`goroutine \d+ |(panic|\S+\.\S+)\(.*\)$|\t\S.*:\d+( |$)|created by |\[signal |runtime stack:|PC=0x|\w+ +0x[0-9a-f]+$`, // Go
	`exit status \d+$|make(\[\d+\])?: \*\*\* |npm (ERR!|error) `,                                                          // launchers
	`\s+at |\s*\.\.\. ?\d+ |Error: (Could not create the Java|A fatal exception has)`,                                     // Java
	`Node\.js v\d|[\]}]$|\(Use .node |Require stack:|- /`,                                                                 // Node.js
	`note: .*RUST_BACKTRACE|[Ss]tack backtrace:|For more information, try `,                                               // Rust
	`Traceback \(most recent|(Current thread|Thread) 0x|Extension modules: `,                                              // Python
	"\\S+: (-c: )?line \\d+: `|Usage of |Try '.* --help'",                                                                 // shells and flags
)

// fromShell matches a shell's report that a signal has ended a program. The program's own error says more.
var fromShell = beginsWith(`(\S+: line \d+: +\d+ )?(Aborted|Segmentation fault)`)

func beginsWith(patterns ...string) func(string) bool {
	compiled := sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile("^(?:" + strings.Join(patterns, "|") + ")") })
	return func(line string) bool { return compiled().MatchString(line[:min(len(line), MaxLine)]) }
}

// Finder reads a program's output, and keeps only a few lines of it. The zero value is ready for use by one goroutine.
type Finder struct {
	report report // the latest error
	last   string // the last ordinary line behind that error
	frame  string // the innermost frame of a Python traceback whose exception is still to come
}

// report is an error that may span lines.
type report struct {
	first   string
	detail  string // the next line, if the first one announces it
	cause   string // the innermost one
	place   string // in the source
	inCause bool   // the indented lines that follow are causes
	age     int    // ordinary lines since
}

// Note takes the next whole lines.
func (f *Finder) Note(text string) {
	for line := range strings.Lines(text) {
		f.note(strings.TrimRight(line, " \t\r\n"))
	}
}

func (f *Finder) note(line string) {
	text, r := strings.TrimSpace(line), &f.report
	indented, inError := text != line, r.first != "" && r.age == 0
	switch {
	case text == "":
	case strings.HasPrefix(strings.TrimLeft(line, " |"), `File "`) && indented:
		_, place, _ := strings.Cut(line, `"`)
		f.frame = strings.Replace(place, `"`, "", 1)
	case indented && strings.HasPrefix(text, "at ") && r.first == "": // a stack follows an error of any name
		*f = Finder{report: report{first: f.last}}
	case fromRuntime(line), inError && fromShell(line):
		r.inCause = false
		if r.first == "" && f.last == "" { // a launcher may have failed by itself
			f.last = text
		}
	case f.frame != "" && !indented:
		*f = Finder{report: report{first: text, place: f.frame}}
	case f.frame != "" && strings.HasPrefix(text, "| ") && !strings.HasPrefix(text, "|  "): // in a group of exceptions
		*f = Finder{report: report{first: text[2:], place: f.frame}}
	case f.frame != "": // the frame's source
	case r.first != "" && strings.HasPrefix(line, "Caused by:"):
		r.cause = strings.TrimSpace(strings.TrimPrefix(line, "Caused by:"))
		r.inCause = r.cause == ""
	case inError && r.detail == "" && strings.HasSuffix(r.first, ":"):
		r.detail = text
	case beginsError(line):
		*f = Finder{report: report{first: text}}
	case inError && indented:
		if r.inCause {
			r.cause = text
		}
	default:
		f.last = text
		r.age++
		if r.age > maxAge {
			*r = report{}
		}
	}
}

// Failure returns the latest error in one line, or "" if it has recognized none.
func (f *Finder) Failure() string {
	r := f.report
	return strings.TrimLeft(part("", r.first, "")+part(" ", r.detail, "")+part("; caused by ", r.cause, "")+part(" (", r.place, ")"), "; ")
}

// Last returns the last line that belongs neither to an error nor to the runtime. It returns "" if an error follows.
func (f *Finder) Last() string { return part("", f.last, "") }

func part(before, line, after string) string {
	if line == "" || len(line) > MaxLine {
		return ""
	}
	return before + line + after
}
