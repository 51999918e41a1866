// Package pattern compiles the regular expressions that users write, and estimates their memory.
//
// For an expression that begins with ^, package regexp builds one-pass tables, which have a copy of a character class for
// each repetition: 5 MB for ^[\p{L}\p{N} ]{1,255}$. This package compiles every expression without those tables.
package pattern

import (
	"fmt"
	"regexp"
	"regexp/syntax"
	"strings"
)

// Regexp is a compiled regular expression of RE2. Many goroutines may use it at once.
type Regexp struct {
	source   string
	compiled *regexp.Regexp
}

// Compile accepts the same expressions as [regexp.Compile], and has the same errors.
func Compile(source string) (*Regexp, error) {
	if _, err := syntax.Parse(source, syntax.Perl); err != nil {
		return nil, err
	}
	compiled, err := regexp.Compile("()" + source) // the program no longer begins with the anchor
	if err != nil {
		compiled, err = regexp.Compile(source) // the group has exceeded a limit of the parser
	}
	if err != nil {
		return nil, err
	}
	return &Regexp{source, compiled}, nil
}

// String returns the expression as the user wrote it.
func (r *Regexp) String() string { return r.source }

// Match reports whether the expression matches somewhere in data.
func (r *Regexp) Match(data []byte) bool { return r.compiled.Match(data) }

// MatchString reports whether the expression matches somewhere in a text.
func (r *Regexp) MatchString(text string) bool { return r.compiled.MatchString(text) }

// FindString returns the leftmost match in a text, or "".
func (r *Regexp) FindString(text string) string { return r.compiled.FindString(text) }

const (
	maxClasses = 1000    // large character classes in one expression
	classBytes = 8 << 10 // of a large class, such as \p{L}
)

// ignoresCase matches the flag i, with which a range of a few bytes can become a large class.
var ignoresCase = regexp.MustCompile(`\(\?[a-zA-Z-]*i`)

// CheckClasses refuses an expression that would take too much memory even to parse. It also returns about that memory.
func CheckClasses(source string) (memory int, err error) {
	count := strings.Count(source, `\p`) + strings.Count(source, `\P`)
	if ignoresCase.MatchString(source) {
		count += strings.Count(source, "[")
	}
	if count > maxClasses {
		err = fmt.Errorf(`a regular expression has more than %d character classes such as \p{L}`, maxClasses)
	}
	return count * classBytes, err
}

// Memory estimates the bytes that an expression of RE2 keeps when it is compiled. It returns 0 for an invalid expression.
func Memory(source string) int {
	if memory, err := CheckClasses(source); err != nil {
		return memory
	}
	tree, err := syntax.Parse(source, syntax.Perl)
	if err != nil {
		return 0
	}
	return MemoryOfTree(tree) + 2*len(source)
}

// MemoryOfTree is [Memory] for a parsed expression.
func MemoryOfTree(tree *syntax.Regexp) int {
	const programBytes, instructionBytes = 1 << 10, 56
	instructions, bytes := measure(tree)
	return programBytes + instructions*instructionBytes + bytes
}

// measure returns the instructions of a program, and the bytes of the nodes and classes, which all repetitions share.
func measure(tree *syntax.Regexp) (instructions, bytes int) {
	const nodeBytes, runeBytes = 128, 4
	bytes = nodeBytes + runeBytes*cap(tree.Rune)
	for _, sub := range tree.Sub {
		more, moreBytes := measure(sub)
		instructions += more
		bytes += moreBytes
	}
	switch tree.Op {
	case syntax.OpLiteral:
		return len(tree.Rune), bytes
	case syntax.OpRepeat:
		return instructions*max(tree.Min, tree.Max, 1) + max(tree.Max-tree.Min, 2), bytes
	case syntax.OpConcat:
		return instructions, bytes
	}
	return instructions + 1 + len(tree.Sub), bytes
}
