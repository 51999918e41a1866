package plugin

import (
	"fmt"
	"strings"
	"sync"
)

// maxLastLine is the length of the longest line that an error quotes, in bytes. A longer line is left out instead of cut,
// because the supervisor could not hide a secret of which only the beginning is left.
const maxLastLine = 400

// lastLine remembers the last line of a process's standard error, which often says why the process has ended.
type lastLine struct {
	mu    sync.Mutex // guards what follows
	text  string
	place string // the innermost frame of the Python traceback that text belongs to, or ""
}

// note takes the next line. In a Python traceback, indented lines lie between the innermost frame and the exception.
func (l *lastLine) note(line string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !strings.HasPrefix(l.text, " ") {
		l.place = ""
	}
	if place, ok := strings.CutPrefix(line, `  File "`); ok {
		l.place = strings.Replace(place, `"`, "", 1)
	}
	l.text = line
}

// suffix returns the line as the end of an error, or "" if there is none to quote.
func (l *lastLine) suffix() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	text := strings.TrimSpace(l.text)
	if text == "" || len(text) > maxLastLine {
		return ""
	}
	if l.place != "" && len(l.place) <= maxLastLine {
		text += " (" + l.place + ")"
	}
	return fmt.Sprintf("; its last line on standard error: %q", text)
}
