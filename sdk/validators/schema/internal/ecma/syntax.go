// Package ecma matches regular expressions with the syntax that ECMAScript has beyond RE2, such as lookaheads, in a time
// that is linear in the text. The libraries for that syntax backtrack, and only a timeout stops them, so their results
// would depend on the machine. Syntax that both dialects share has the meaning of RE2.
package ecma

import (
	"errors"
	"fmt"
	"regexp"
	"regexp/syntax"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/grove-coordination/grove/sdk/shared/pattern"
)

// ErrBackreference is the error for a pattern that is right, and that this package cannot match.
var ErrBackreference = errors.New("a backreference is not supported, because its cost has no bound")

const (
	maxRepeat     = 1000    // that RE2 allows in one count
	maxTranslated = 1 << 20 // bytes of a pattern whose counts are split
)

// A lookaround becomes a group with one of these names. Other groups have no name.
const (
	ahead     = "ahead"
	notAhead  = "notAhead"
	behind    = "behind"
	notBehind = "notBehind"
)

var lookarounds = map[string]string{"(?=": ahead, "(?!": notAhead, "(?<=": behind, "(?<!": notBehind}

const escapeSyntax = `\\u[dD][89abAB][[:xdigit:]]{2}\\u[dD][c-fC-F][[:xdigit:]]{2}|\\u[[:xdigit:]]{4}|\\x[[:xdigit:]]{2}|` +
	`\\[upPx]\{[\w=]+\}|\\c[a-zA-Z]|\\k<\w+>|\\.`

var (
	tokens      = regexp.MustCompile(`^(?s:` + escapeSyntax + `|\[(?:\\.|[^\]\\])*\]|\(\?<?[=!]|\(\?P?<[\w$]+>|\{\d+,?\d*\}|.)`)
	classTokens = regexp.MustCompile(`(?s)-?\\[dDsSwW]|` + escapeSyntax + `|\[`)
	property    = regexp.MustCompile(`\{(Script|sc|General_Category|gc)=`)
)

// Size returns about how many instructions a pattern of RE2 or of ECMAScript has, without compiling it.
func Size(pattern string) (int, error) {
	tree, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		tree, err = parse(pattern, translateCount)
	}
	if err != nil {
		return 0, err
	}
	return size(tree), nil
}

// Memory estimates the bytes that [Compile] keeps for a pattern. It returns 0 for an invalid pattern.
func Memory(source string) int {
	tree, err := parse(source, translateCount)
	if err != nil {
		return 0
	}
	const lookaroundBytes = 512
	return pattern.MemoryOfTree(tree) + lookaroundBytes*strings.Count(source, "(?")
}

// Check returns an error if a pattern is neither RE2 nor ECMAScript. Its work does not grow with the counts in the pattern.
func Check(pattern string) error {
	_, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		_, err = parse(pattern, shrinkCount)
	}
	if errors.Is(err, ErrBackreference) {
		return nil
	}
	return err
}

// shrinkCount returns {1} for each count whose numbers are in order.
func shrinkCount(count, _ string) string {
	least, most, _ := parseCount(count)
	if least > most {
		return count
	}
	return "{1}"
}

func size(tree *syntax.Regexp) int {
	n := 0
	for _, sub := range tree.Sub {
		n += size(sub)
	}
	switch tree.Op {
	case syntax.OpLiteral:
		return len(tree.Rune)
	case syntax.OpRepeat:
		return n * max(tree.Min, tree.Max, 1)
	}
	return n + 1
}

// parse translates a pattern to RE2, and parses that.
func parse(pattern string, rewriteCount func(count, atom string) string) (*syntax.Regexp, error) {
	var out strings.Builder
	last, refers := "", false
	for pattern != "" {
		token := tokens.FindString(pattern)
		pattern = pattern[len(token):]
		switch {
		case out.Len() > maxTranslated:
			return nil, errors.New("the regular expression is too long")
		case token == "[":
			return nil, errors.New("the regular expression lacks a closing ]")
		case len(token) == 1:
		case lookarounds[token] != "":
			token = "(?P<" + lookarounds[token] + ">"
		case token[0] == '(':
			token = "("
		case token[0] == '[':
			token = translateClass(token)
		case token[0] == '{':
			token = rewriteCount(token, last)
		case token[0] == '\\' && '1' <= token[1] && token[1] <= '9', strings.HasPrefix(token, `\k<`):
			token, refers = ".", true
		case token[0] == '\\':
			token = translateEscape(token)
		}
		out.WriteString(token)
		last = token
	}
	tree, err := syntax.Parse(out.String(), syntax.Perl)
	if err == nil && refers {
		return nil, ErrBackreference
	}
	return tree, err
}

func translateClass(class string) string {
	switch class {
	case "[]":
		return `[^\s\S]`
	case "[^]":
		return `[\s\S]`
	}
	return "[" + classTokens.ReplaceAllStringFunc(class[1:], func(token string) string {
		switch {
		case token == `\b`:
			return `\x08`
		case token[0] != '\\': // a bracket, or a dash that makes no range
			return `\` + token
		}
		return translateEscape(token)
	})
}

func translateEscape(escape string) string {
	switch letter, rest := escape[1], escape[2:]; {
	case letter >= utf8.RuneSelf:
		return escape[1:]
	case rest == "":
		return escape
	case letter == 'c':
		return fmt.Sprintf(`\x{%x}`, rest[0]%32)
	case letter == 'u' && strings.Contains(rest, `\`): // a surrogate pair, whose digits escapeSyntax has checked
		high, _ := strconv.ParseUint(rest[:4], 16, 16)
		low, _ := strconv.ParseUint(rest[6:], 16, 16)
		return fmt.Sprintf(`\x{%x}`, utf16.DecodeRune(rune(high), rune(low)))
	case letter == 'u':
		return `\x{` + strings.Trim(rest, "{}") + "}"
	}
	return property.ReplaceAllString(escape, "{")
}

// parseCount returns the numbers of a count. They are equal if it has only one.
func parseCount(count string) (least, most int, endless bool) {
	from, to, isRange := strings.Cut(strings.Trim(count, "{}"), ",")
	endless = isRange && to == ""
	if to == "" {
		to = from
	}
	least, _ = strconv.Atoi(from) // too many digits give the largest number
	most, _ = strconv.Atoi(to)
	return least, most, endless
}

// translateCount splits a count that is too high for RE2, if it repeats one character: a{1,1024} is a{1,1000}a{0,24}.
func translateCount(count, atom string) string {
	least, most, endless := parseCount(count)
	if most <= maxRepeat || least > most || atom == "" || strings.ContainsAny(atom[:1], "(){|*+?") || most/maxRepeat > maxTranslated/(len(atom)+len("{1000,1000}")) {
		return count
	}
	var counts []string
	for ; most > 0; least, most = max(least-maxRepeat, 0), most-maxRepeat {
		counts = append(counts, fmt.Sprintf("{%d,%d}", min(least, maxRepeat), min(most, maxRepeat)))
	}
	if endless {
		counts = append(counts, "*")
	}
	return strings.Join(counts, atom)
}
