package cli

import (
	"fmt"
	"io"
	"os"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/term"
)

// Escape prepares text that other users may have written for the stream to. For a terminal, it replaces control characters,
// bidirectional controls and invalid UTF-8 with escape sequences such as \u001b, and keeps newlines and tabs. For a file
// or a pipe, it returns the text unchanged. The methods of [Output] that print call it themselves.
func Escape(to io.Writer, text string) string { return escape(to, text, "\n\t") }

// EscapeLine is [Escape] for a text that must stay in its line or column. It also replaces newlines and tabs.
func EscapeLine(to io.Writer, text string) string { return escape(to, text, "") }

// IsTerminal reports whether a standard stream is a terminal.
func IsTerminal(stream any) bool {
	file, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(file.Fd()))
}

// escape writes valid characters as JSON does, so that an escaped line of JSON keeps its value.
func escape(to io.Writer, text, keep string) string {
	isControl := func(r rune) bool {
		return (unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r)) && !strings.ContainsRune(keep, r)
	}
	if utf8.ValidString(text) && !strings.ContainsFunc(text, isControl) || !IsTerminal(to) {
		return text
	}
	var escaped strings.Builder
	for text != "" {
		r, size := utf8.DecodeRuneInString(text)
		switch short := strings.IndexRune("\t\n\r", r); {
		case r == utf8.RuneError && size == 1:
			fmt.Fprintf(&escaped, `\x%02x`, text[0])
		case !isControl(r):
			escaped.WriteRune(r)
		case short >= 0:
			escaped.WriteString([]string{`\t`, `\n`, `\r`}[short])
		default:
			fmt.Fprintf(&escaped, `\u%04x`, r)
		}
		text = text[size:]
	}
	return escaped.String()
}
