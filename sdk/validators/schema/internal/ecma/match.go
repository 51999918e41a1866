package ecma

import (
	"regexp/syntax"
	"slices"
	"unicode/utf8"
)

// Regexp is a compiled pattern. Many goroutines may use it at once.
type Regexp struct {
	source string
	main   *automaton
}

// Compile compiles a pattern. Its time and memory grow with [Size].
func Compile(pattern string) (*Regexp, error) {
	tree, err := parse(pattern, translateCount)
	if err != nil {
		return nil, err
	}
	main, err := newAutomaton(tree, "")
	if err != nil {
		return nil, err
	}
	return &Regexp{pattern, main}, nil
}

// String returns the pattern.
func (r *Regexp) String() string { return r.source }

// MatchString reports whether the pattern matches somewhere in a text.
func (r *Regexp) MatchString(text string) bool { return slices.Max(r.main.scan(text)) != 0 }

// automaton finds in one pass all offsets at which a match ends, which are those at which a lookbehind holds. For a
// lookahead it reads the pattern and the text backward.
type automaton struct {
	program           *syntax.Prog
	backward, negated bool
	lookarounds       map[uint32]*automaton // by the argument of the instruction that opens their group
}

// newAutomaton compiles a whole pattern, or the lookaround of a name. It changes the tree.
func newAutomaton(tree *syntax.Regexp, name string) (a *automaton, err error) {
	a = &automaton{backward: name == ahead || name == notAhead, negated: name == notAhead || name == notBehind, lookarounds: map[uint32]*automaton{}}
	for todo := []*syntax.Regexp{tree}; len(todo) > 0; todo = todo[1:] {
		node := todo[0]
		switch {
		case node.Op == syntax.OpCapture && node.Name != "":
			a.lookarounds[uint32(2*node.Cap)], err = newAutomaton(node.Sub[0], node.Name)
			if err != nil {
				return nil, err
			}
			node.Sub[0] = &syntax.Regexp{Op: syntax.OpEmptyMatch}
		case a.backward && node.Op == syntax.OpConcat:
			slices.Reverse(node.Sub)
		case a.backward && node.Op == syntax.OpLiteral:
			slices.Reverse(node.Rune)
		}
		todo = append(todo, node.Sub...)
	}
	a.program, err = syntax.Compile(tree.Simplify())
	return a, err
}

// offsets has a bit for each offset in a text.
type offsets []byte

func (o offsets) add(at int)      { o[at/8] |= 1 << (at % 8) }
func (o offsets) has(at int) bool { return o[at/8]&(1<<(at%8)) != 0 }

// scan returns the offsets at which the automaton holds.
func (a *automaton) scan(text string) offsets {
	p := pass{program: a.program, holds: map[uint32]offsets{}, visited: make([]int, len(a.program.Inst))}
	for group, inner := range a.lookarounds {
		p.holds[group] = inner.scan(text)
	}
	found, at := make(offsets, len(text)/8+1), 0
	if a.backward {
		at = len(text)
	}
	for {
		before, back := orEnd(utf8.DecodeLastRuneInString(text[:at]))
		next, width := orEnd(utf8.DecodeRuneInString(text[at:]))
		context := syntax.EmptyOpContext(before, next)
		if a.backward {
			next, width = before, -back
		}
		if p.step(at, context, next) != a.negated {
			found.add(at)
		}
		if width == 0 {
			return found
		}
		at += width
	}
}

// orEnd returns a decoded character, or -1 at an end of the text.
func orEnd(r rune, width int) (rune, int) {
	if width == 0 {
		return -1, 0
	}
	return r, width
}

// pass follows all ways through a program at once.
type pass struct {
	program       *syntax.Prog
	holds         map[uint32]offsets // for each lookaround
	visited       []int              // for each instruction, 1 + the offset at which it has last run
	active, spare []uint32
}

// step reports whether a match ends at an offset, and reads the next character.
func (p *pass) step(at int, context syntax.EmptyOp, next rune) (matched bool) {
	todo, waiting := p.active, p.spare[:0]
	todo = append(todo, uint32(p.program.Start))
	for i := 0; i < len(todo); i++ {
		if p.visited[todo[i]] == at+1 {
			continue
		}
		p.visited[todo[i]] = at + 1
		switch inst := &p.program.Inst[todo[i]]; inst.Op {
		case syntax.InstFail:
		case syntax.InstMatch:
			matched = true
		case syntax.InstAlt, syntax.InstAltMatch:
			todo = append(todo, inst.Out, inst.Arg)
		case syntax.InstNop:
			todo = append(todo, inst.Out)
		case syntax.InstCapture:
			if holds := p.holds[inst.Arg]; holds == nil || holds.has(at) {
				todo = append(todo, inst.Out)
			}
		case syntax.InstEmptyWidth:
			if syntax.EmptyOp(inst.Arg)&^context == 0 {
				todo = append(todo, inst.Out)
			}
		default:
			if inst.MatchRune(next) {
				waiting = append(waiting, inst.Out)
			}
		}
	}
	p.active, p.spare = waiting, todo
	return matched
}
