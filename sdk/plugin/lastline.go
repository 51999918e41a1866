package plugin

import (
	"fmt"
	"log/slog"
	"sync"

	"github.com/grove-coordination/grove/sdk/plugin/internal/errorline"
)

// lastLine remembers those lines of a process's standard error that say why the process has ended.
type lastLine struct {
	mu     sync.Mutex // guards finder
	finder errorline.Finder
}

// note takes the next line or log record. A record often has its cause in an attribute.
func (l *lastLine) note(text string, attrs []slog.Attr) {
	for _, attr := range attrs {
		if attr.Key == "error" || attr.Key == "err" {
			text += ": " + attr.Value.String()
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.finder.Note(text)
}

func (l *lastLine) hasError() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.finder.Failure() != ""
}

// suffix returns the lines as the end of an error, or "" if there is none to quote.
func (l *lastLine) suffix() (quoted string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if failure := l.finder.Failure(); failure != "" {
		quoted = fmt.Sprintf("; its error: %q", failure)
	}
	if last := l.finder.Last(); last != "" {
		quoted += fmt.Sprintf("; its last message on standard error: %q", last)
	}
	return quoted
}
