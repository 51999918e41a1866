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
	"bytes"
	"fmt"
	"os"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	utf "golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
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
	decoded, _, _ := transform.Bytes(utf.BOMOverride(transform.Nop), data) // cannot fail: damage becomes utf8.RuneError
	lines, intact := strings.Split(newlines.Replace(string(decoded)), "\n"), isIntact(data, decoded)
	for i, line := range lines {
		line = strings.TrimLeft(line, mark)
		if at := strings.IndexFunc(line, func(r rune) bool { return r == 0 || r == utf8.RuneError && !intact }); at >= 0 {
			return "", fmt.Errorf("%s:%d:%d: the text is not UTF-8, and not UTF-16 with a byte-order mark: save the file as UTF-8",
				name, i+1, 1+utf8.RuneCountInString(line[:at]))
		}
		lines[i] = line
	}
	return strings.TrimRight(strings.Join(lines, "\n"), dosEnd), nil
}

// isIntact reports whether data has no damage, so that a utf8.RuneError in the decoded text is a character of the file.
func isIntact(data, decoded []byte) bool {
	return utf8.Valid(data) || slices.ContainsFunc([]utf.Endianness{utf.LittleEndian, utf.BigEndian}, func(order utf.Endianness) bool {
		again, _ := utf.UTF16(order, utf.UseBOM).NewEncoder().Bytes(decoded) // cannot fail
		return bytes.Equal(again, data)
	})
}

const (
	mark   = "\uFEFF" // the byte-order mark; at the beginning of a later line, that of a file that was appended
	dosEnd = "\x1a"   // what "copy a+b c" of Windows writes behind the last line
)

var newlines = strings.NewReplacer("\r\n", "\n", "\r", "\n")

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
