package plugin

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/grove-coordination/grove/sdk/plugin/internal/errorline"
)

// A line on a plugin's stderr that is a JSON object with these keys is a log record, as hclog writes it.
const (
	keyTime    = "@timestamp"
	keyLevel   = "@level"
	keyMessage = "@message"
)

// newHostHandler writes records that the host reads with lineLog.
func newHostHandler(w io.Writer) slog.Handler {
	return slog.NewJSONHandler(w, &slog.HandlerOptions{Level: slog.LevelDebug, ReplaceAttr: renameKeys})
}

func renameKeys(groups []string, attr slog.Attr) slog.Attr {
	if len(groups) > 0 {
		return attr
	}
	switch attr.Key {
	case slog.TimeKey:
		return slog.String(keyTime, attr.Value.Time().Format("2006-01-02T15:04:05.000000Z07:00"))
	case slog.LevelKey:
		return slog.String(keyLevel, strings.ToLower(attr.Value.String()))
	case slog.MessageKey:
		attr.Key = keyMessage
	}
	return attr
}

// maxLine is where a plugin's line is cut.
const maxLine = 64 << 10

// lineWait is how long a line may lack its end before it is logged.
const lineWait = 500 * time.Millisecond

// lineLog is a writer that makes a log record of each line.
type lineLog struct {
	log    *slog.Logger
	stream string     // the name of what the lines come from
	level  slog.Level // of lines that do not say theirs
	last   *lastLine  // gets each line too; nil for none

	mu    sync.Mutex // guards what follows
	line  []byte
	timer *time.Timer // logs the unfinished line; nil if there is none
}

// Write implements io.Writer; it never fails.
func (w *lineLog) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for rest := p; len(rest) > 0; {
		i := bytes.IndexByte(rest, '\n')
		if i < 0 {
			w.hold(rest)
			w.emitLater()
			break
		}
		w.hold(rest[:i])
		w.emit()
		rest = rest[i+1:]
	}
	return len(p), nil
}

func (w *lineLog) hold(part []byte) {
	w.line = append(w.line, part[:min(len(part), maxLine-len(w.line))]...)
}

func (w *lineLog) emitLater() {
	if w.timer != nil {
		return
	}
	var timer *time.Timer
	timer = time.AfterFunc(lineWait, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		if w.timer == timer { // or else the line has ended meanwhile
			w.emit()
		}
	})
	w.timer = timer
}

// flush logs a last line that lacks its end.
func (w *lineLog) flush() { _, _ = w.Write([]byte("\n")) }

func (w *lineLog) emit() {
	if w.timer != nil {
		w.timer.Stop()
		w.timer = nil
	}
	line := bytes.TrimRight(w.line, "\r ")
	w.line = w.line[:0]
	if len(line) == 0 {
		return
	}
	level, text, attrs, ok := parseRecord(line)
	if !ok {
		level, text, attrs = w.level, string(line), []slog.Attr{slog.String("stream", w.stream)}
	}
	if w.last != nil {
		w.last.note(text, attrs)
	}
	w.log.LogAttrs(context.Background(), level, text, attrs...)
}

// parseRecord reads a line as hclog and newHostHandler write it.
func parseRecord(line []byte) (level slog.Level, text string, attrs []slog.Attr, ok bool) {
	var fields map[string]any
	decoder := json.NewDecoder(bytes.NewReader(line))
	decoder.UseNumber() // a float64 would round a zxid, and print it with an exponent
	if line[0] != '{' || decoder.Decode(&fields) != nil || decoder.InputOffset() != int64(len(line)) {
		return 0, "", nil, false
	}
	text, ok = fields[keyMessage].(string)
	if !ok {
		return 0, "", nil, false
	}
	name, _ := fields[keyLevel].(string)
	level = levelOf(name)
	for _, key := range []string{keyTime, keyLevel, keyMessage} {
		delete(fields, key)
	}
	for key, value := range fields {
		attrs = append(attrs, slog.Any(key, exact(value)))
	}
	return level, text, attrs, true
}

// exact returns a number as an integer if it is one, and any other value as it is. Both keep the plugin's digits.
func exact(value any) any {
	if number, ok := value.(json.Number); ok {
		if n, err := number.Int64(); err == nil {
			return n
		}
	}
	return value
}

func levelOf(name string) slog.Level {
	var level slog.Level
	switch {
	case name == "trace":
		return slog.LevelDebug
	case level.UnmarshalText([]byte(name)) != nil:
		return slog.LevelInfo
	}
	return level
}

// library gives what go-plugin itself says to the node's log, one level lower than it means it: what matters of it
// comes back as an error too.
type library struct{ log *slog.Logger }

var _ hclog.SinkAdapter = library{}

// Accept implements hclog.SinkAdapter.
func (l library) Accept(_ string, _ hclog.Level, text string, args ...any) {
	l.log.Debug(text, args...)
}

func libraryLog(log *slog.Logger) hclog.Logger {
	intercept := hclog.NewInterceptLogger(&hclog.LoggerOptions{Level: hclog.Debug, Output: io.Discard})
	intercept.RegisterSink(library{log: log})
	return intercept
}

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
