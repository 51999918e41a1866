package zoocfg

import (
	"strconv"
	"strings"
	"unicode/utf8"
)

// The kinds of tokens that are no single signs.
const (
	endOfFile = -1 - iota
	word      // also a text in double quotes
	number
)

type loginToken struct {
	kind rune // a sign, or one of the kinds above
	text string
	line int
}

// loginScanner cuts the text of a login configuration into tokens, as java.io.StreamTokenizer does for Java.
type loginScanner struct {
	text string // the rest
	line int
}

func (s *loginScanner) next() loginToken {
	s.skip()
	token := loginToken{kind: endOfFile, line: s.line}
	if s.text == "" {
		return token
	}
	c, width := utf8.DecodeRuneInString(s.text)
	token.kind = c
	switch {
	case c == '"':
		token.kind, token.text = word, s.quoted()
		return token
	case isDigit(c), c == '.', c == '-' && len(s.text) > 1 && (isDigit(rune(s.text[1])) || s.text[1] == '.'):
		token.kind = number
	case c != '-' && inWord(c):
		token.kind = word
	}
	if token.kind != c {
		end := strings.IndexFunc(s.text, func(c rune) bool { return !inWord(c) })
		if end < 0 {
			end = len(s.text)
		}
		token.text, width = s.text[:end], end
	}
	s.text = s.text[width:]
	return token
}

// skip drops blanks and comments. A slash begins a comment even alone.
func (s *loginScanner) skip() {
	for s.text != "" {
		switch c := s.text[0]; {
		case c == '\n':
			s.line++
			s.text = s.text[1:]
		case c <= ' ':
			s.text = s.text[1:]
		case strings.HasPrefix(s.text, "/*"):
			comment, rest, _ := strings.Cut(s.text[2:], "*/")
			s.line += strings.Count(comment, "\n")
			s.text = rest
		case c == '/':
			end := strings.IndexAny(s.text, "\r\n")
			if end < 0 {
				end = len(s.text)
			}
			s.text = s.text[end:]
		default:
			return
		}
	}
}

// quoted takes a text in quotes, which ends at the latest with its line.
func (s *loginScanner) quoted() string {
	var out strings.Builder
	s.text = s.text[1:]
	for s.text != "" && s.text[0] != '\n' && s.text[0] != '\r' {
		switch c := s.text[0]; {
		case c == '"':
			s.text = s.text[1:]
			return out.String()
		case c == '\\' && len(s.text) > 1:
			s.escape(&out)
		default:
			out.WriteByte(c)
			s.text = s.text[1:]
		}
	}
	return out.String()
}

// escape takes a backslash and what it stands before: a letter for a control character, up to three octal digits, or any
// other character, which stands for itself.
func (s *loginScanner) escape(out *strings.Builder) {
	s.text = s.text[1:]
	if i := strings.IndexByte("abfnrtv", s.text[0]); i >= 0 {
		out.WriteByte("\a\b\f\n\r\t\v"[i])
		s.text = s.text[1:]
		return
	}
	octal := 0
	most := 2
	if s.text[0] <= '3' {
		most = 3
	}
	for octal < min(most, len(s.text)) && s.text[octal] >= '0' && s.text[octal] <= '7' {
		octal++
	}
	if octal == 0 {
		out.WriteByte(s.text[0])
		s.text = s.text[1:]
		return
	}
	code, _ := strconv.ParseUint(s.text[:octal], 8, 8)
	out.WriteRune(rune(code))
	s.text = s.text[octal:]
}

func isDigit(c rune) bool { return c >= '0' && c <= '9' }

// inWord reports whether a character can be in a word without quotes.
func inWord(c rune) bool {
	return c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || isDigit(c) || strings.ContainsRune(".-_$*", c) || c >= 0xa0
}
