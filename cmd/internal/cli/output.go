package cli

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"
	"text/tabwriter"
	"time"
)

// Output prints the results of a command to Stdout. Warnings and progress go to Stderr. Its methods [Escape] what
// they print.
type Output struct {
	Stdout, Stderr io.Writer
	JSON           bool // value of --json
}

// PrintJSON prints v as one line of JSON.
func (o *Output) PrintJSON(v any) error {
	var line strings.Builder
	enc := json.NewEncoder(&line)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(v); err != nil {
		return err
	}
	return o.Printf("%s", line.String())
}

// Printf prints formatted text, even with --json.
func (o *Output) Printf(format string, args ...any) error {
	_, err := io.WriteString(o.Stdout, Escape(o.Stdout, fmt.Sprintf(format, args...)))
	return err
}

// Notef prints a line to Stderr.
func (o *Output) Notef(format string, args ...any) {
	fmt.Fprintln(o.Stderr, Escape(o.Stderr, fmt.Sprintf(format, args...)))
}

// Print prints line, or v with --json.
func (o *Output) Print(line string, v any) error {
	if o.JSON {
		return o.PrintJSON(v)
	}
	return o.Printf("%s\n", line)
}

// PrintList prints lines, or v with --json.
func (o *Output) PrintList(lines []string, v any) error {
	if o.JSON {
		return o.PrintJSON(v)
	}
	w := bufio.NewWriter(o.Stdout)
	for _, line := range lines {
		fmt.Fprintln(w, Escape(o.Stdout, line))
	}
	return w.Flush()
}

// PrintTable prints rows in aligned columns. Tabs separate the column names in heading.
func (o *Output) PrintTable(heading string, rows func(row func(cells ...any))) error {
	w := tabwriter.NewWriter(o.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, heading)
	rows(func(cells ...any) {
		for i, cell := range cells {
			if i > 0 {
				fmt.Fprint(w, "\t")
			}
			fmt.Fprint(w, EscapeLine(o.Stdout, fmt.Sprint(cell)))
		}
		fmt.Fprintln(w)
	})
	return w.Flush()
}

// FormatTime formats milliseconds since the Unix epoch as an RFC 3339 time in UTC.
func FormatTime(millis int64) string {
	return time.UnixMilli(millis).UTC().Format("2006-01-02T15:04:05.000Z07:00")
}

// ParseTime parses an RFC 3339 time, or a local time without a zone, whose seconds are optional.
func ParseTime(text string) (at time.Time, ok bool) {
	for _, layout := range []string{time.RFC3339Nano, "2006-01-02T15:04:05", "2006-01-02 15:04:05", "2006-01-02T15:04", "2006-01-02 15:04"} {
		if at, err := time.ParseInLocation(layout, text, time.Local); err == nil && !at.IsZero() {
			return at, true
		}
	}
	return time.Time{}, false
}

// FormatUse returns a text such as "12 of 100", or "12" if the limit is 0.
func FormatUse(used, limit int64) string {
	if limit == 0 {
		return fmt.Sprint(used)
	}
	return fmt.Sprintf("%d of %d", used, limit)
}

// IsRedirected reports whether a standard stream is a file or a pipe, and not a terminal or /dev/null.
func IsRedirected(stream io.Reader) bool {
	file, ok := stream.(*os.File)
	if !ok {
		return false
	}
	info, err := file.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice == 0
}
