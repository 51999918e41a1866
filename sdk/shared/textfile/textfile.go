// Package textfile reads text files that people wrote: settings, users, secrets,
// certificates.
//
// Editors, shells and spreadsheets save the same text in different ways. [Decode] gives all of them the same result: it
// drops byte-order marks, converts UTF-16 that has one, and ends every line with a single newline. Text in any other
// encoding is refused, because a wrong guess would change letters.
//
// Data that is not text, such as the data of a node, is not for this package.
package textfile

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// Read returns the text of a file, as [Decode] does.
func Read(name string) (string, error) {
	data, err := os.ReadFile(name)
	if err != nil {
		return "", err
	}
	return Decode(name, data)
}

// Decode returns data as UTF-8 without byte-order marks, in which every line ends with "\n". It accepts UTF-8, and UTF-16
// with a byte-order mark. The error for other data is one line that begins with name, the line and the column, and it
// shows no text of the file.
//
// The key of a NATS stream is derived from the result for nats.secret, so the result for a file must not change.
func Decode(name string, data []byte) (string, error) {
	var text strings.Builder
	if err := Copy(&text, name, bytes.NewReader(data)); err != nil {
		return "", err
	}
	return text.String(), nil
}

// Copy writes the text that [Decode] would return, for a file that is too large to hold twice.
func Copy(to io.Writer, name string, from io.Reader) error {
	in, out := bufio.NewReader(from), bufio.NewWriter(to)
	next := in.ReadRune
	switch start, err := in.Peek(2); {
	case err != nil && err != io.EOF:
		return err
	case string(start) == "\xff\xfe":
		next = wideReader{in, binary.LittleEndian}.ReadRune
	case string(start) == "\xfe\xff":
		next = wideReader{in, binary.BigEndian}.ReadRune
	}
	line, column, ends := 1, 1, 0 // ends counts the dosEnds that are not written yet
	for previous := rune(0); ; {
		r, size, err := next()
		afterReturn := previous == '\r'
		previous = r
		switch {
		case err == io.EOF:
			return out.Flush()
		case err != nil:
			return err
		case r == 0 || r == utf8.RuneError && size == 1:
			return fmt.Errorf("%s:%d:%d: the text is not UTF-8, and not UTF-16 with a byte-order mark: save the file as UTF-8",
				name, line, column)
		case r == '\n' && afterReturn, r == mark && column == 1:
			continue
		case r == '\n' || r == '\r':
			r, line, column = '\n', line+1, 0
		}
		column++
		if r == dosEnd {
			ends++
			continue
		}
		for ; ends > 0; ends-- {
			out.WriteByte(dosEnd)
		}
		out.WriteRune(r) // Flush reports an error
	}
}

const (
	mark   = '\uFEFF' // the byte-order mark; at the beginning of a later line, that of a file that was appended
	dosEnd = '\x1a'   // what "copy a+b c" of Windows writes behind the last line
)

// wideReader reads UTF-16. The decoder of x/text gives the same result for damage and for the character U+FFFD.
type wideReader struct {
	in    *bufio.Reader
	order binary.ByteOrder
}

// ReadRune implements io.RuneReader. As in package bufio, damage is a utf8.RuneError of size 1.
func (w wideReader) ReadRune() (r rune, size int, err error) {
	units, err := w.in.Peek(4)
	switch {
	case err != nil && (err != io.EOF || len(units) == 0):
		return 0, 0, err
	case len(units) == 1:
		return utf8.RuneError, 1, nil
	}
	r, size = rune(w.order.Uint16(units)), 2
	if utf16.IsSurrogate(r) {
		if len(units) < 4 {
			return utf8.RuneError, 1, nil
		}
		r, size = utf16.DecodeRune(r, rune(w.order.Uint16(units[2:]))), 4
		if r == utf8.RuneError {
			return r, 1, nil
		}
	}
	size, err = w.in.Discard(size)
	return r, size, err
}

// ReadValue returns the only line of a file, such as a password, as [Trim] leaves it. Empty lines around it do not count. A
// file with more lines or with none is an error that begins with the name of the file.
func ReadValue(name string) (string, error) {
	text, err := Read(name)
	if err != nil {
		return "", err
	}
	value := Trim(text)
	switch {
	case value == "":
		return "", fmt.Errorf("%s: the file is empty", name)
	case strings.Contains(value, "\n"):
		return "", fmt.Errorf("%s: the file has more than one line", name)
	}
	return value, nil
}

// Trim removes what nobody sees from both ends of a value: white space, and characters without a width, which come with text
// that was copied from a web page or a document.
func Trim(value string) string {
	return strings.TrimFunc(value, func(r rune) bool {
		return unicode.IsSpace(r) || unicode.Is(unicode.Cf, r)
	})
}
