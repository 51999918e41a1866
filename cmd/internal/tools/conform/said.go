package conform

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
)

// said is the log of the program's processes, as far as the checks want to know of it.
type said struct {
	mu      sync.Mutex // guards what follows
	unclean []string   // why a process had to be ended by force
	output  []string   // the latest lines of all streams that no result has shown yet
	crash   string     // the first line of a panic among them; "" for none
	trace   int        // lines that the running process has written since it began to panic
}

// keptLines is how many lines of a kind are kept.
const keptLines = 10

var _ slog.Handler = (*said)(nil)

// Enabled implements slog.Handler.
func (s *said) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelInfo }

// WithAttrs implements slog.Handler: what is asked for is in the record itself.
func (s *said) WithAttrs([]slog.Attr) slog.Handler { return s }

// WithGroup implements slog.Handler.
func (s *said) WithGroup(string) slog.Handler { return s }

// Handle implements slog.Handler.
func (s *said) Handle(_ context.Context, record slog.Record) error {
	attrs := map[string]string{}
	record.Attrs(func(a slog.Attr) bool { attrs[a.Key] = a.Value.String(); return true })
	s.mu.Lock()
	defer s.mu.Unlock()
	if record.Message == uncleanEnd {
		s.unclean = keep(s.unclean, attrs["error"])
	} else {
		s.hear(record, attrs)
	}
	return nil
}

// shownLines is how many lines of output a failed check shows. Half of them may be the start of a panic.
const shownLines = 40

// hear adds a record to the output. The caller holds mu.
func (s *said) hear(record slog.Record, attrs map[string]string) {
	text, raw := record.Message, attrs["stream"] != ""
	switch {
	case s.trace > 0:
		if s.trace++; s.trace > shownLines/2 { // the stacks of other goroutines would displace the cause
			return
		}
	case attrs["stream"] == "stderr" && (strings.HasPrefix(text, "panic: ") || strings.HasPrefix(text, "fatal error: ")):
		s.crash, s.trace = text, 1
	}
	if !raw {
		for _, key := range slices.Sorted(maps.Keys(attrs)) {
			text += " " + key + "=" + attrs[key]
		}
	}
	for line := range strings.Lines(text) {
		s.output = append(s.output, fmt.Sprintf("%.500s", strings.TrimRight(line, "\n")))
	}
	s.output = s.output[max(0, len(s.output)-shownLines):]
}

// restart notes that another process writes from now on.
func (s *said) restart() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.trace = 0
}

// crashed returns the first line of a panic that no result has shown yet, or "".
func (s *said) crashed() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.crash
}

// take returns the output that no result has shown yet.
func (s *said) take() (lines []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	lines, s.output, s.crash = s.output, nil, ""
	return lines
}

// uncleanEnd is what package plugin logs of a process that did not end in order.
const uncleanEnd = "plugin did not end in order"

func keep(lines []string, line string) []string {
	if len(lines) == keptLines {
		return lines
	}
	return append(lines, line)
}

// forced is why the last process had to be ended by force, "" when it had not.
func (s *said) forced() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.unclean) == 0 {
		return ""
	}
	return s.unclean[len(s.unclean)-1]
}
