package doctor

import (
	"fmt"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/config/parse"
)

// The states of a Finding.
const (
	OK      = "ok"
	Warning = "warning"
	Problem = "problem"
)

// Finding holds the result of one check.
type Finding struct {
	Check string `json:"check"`
	State string `json:"state"` // ok, warning or problem
	Text  string `json:"text"`
	Help  string `json:"help,omitempty"` // a command or step that shows more or repairs it
}

// Findings collects results.
type Findings []Finding

func (f *Findings) ok(check, format string, args ...any) { f.add(check, OK, "", format, args) }

func (f *Findings) warn(check, help, format string, args ...any) {
	f.add(check, Warning, help, format, args)
}

func (f *Findings) fail(check, help, format string, args ...any) {
	f.add(check, Problem, help, format, args)
}

func (f *Findings) add(check, state, help, format string, args []any) {
	text := strings.TrimRight(parse.OneLine(fmt.Errorf(format, args...)), ": ") // the reason after a colon may be empty
	*f = append(*f, Finding{check, state, text, help})
}

// okIfNone records a check as passed, unless it already has a finding.
func (f *Findings) okIfNone(check, format string, args ...any) {
	for i := range *f {
		if (*f)[i].Check == check {
			return
		}
	}
	f.ok(check, format, args...)
}

// Worst returns the most serious state of the findings.
func (f Findings) Worst() string {
	worst := OK
	for i := range f {
		switch f[i].State {
		case Problem:
			return Problem
		case Warning:
			worst = Warning
		}
	}
	return worst
}
