package zoocfg

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"
)

// loginOption is one option of a login module.
type loginOption struct{ key, value, where string }

// readLogins reads a file in the format of javax.security.auth.login.Configuration: sections NAME { MODULE FLAG OPTIONS; };
// It returns the options of all modules of each section. ${NAME} in a value is replaced by a system property. The error is
// for what Java refuses, too, and shows no values.
func readLogins(file string, property func(string) (string, bool)) (map[string][]loginOption, error) {
	text, err := readText(file)
	if err != nil {
		return nil, err
	}
	p := &loginParser{scanner: loginScanner{text: text, line: 1}, property: property}
	sections := map[string][]loginOption{}
	for p.next(); p.token.kind != endOfFile && err == nil; {
		err = p.section(filepath.Base(file), sections)
	}
	if err != nil {
		return nil, fmt.Errorf("%s:%d: %w", filepath.Base(file), p.token.line, err)
	}
	return sections, nil
}

// loginParser is one token ahead, like Java's.
type loginParser struct {
	scanner  loginScanner
	token    loginToken
	property func(string) (string, bool)
}

func (p *loginParser) next() { p.token = p.scanner.next() }

func (p *loginParser) section(file string, sections map[string][]loginOption) error {
	name, err := p.word("the name of a section")
	if err != nil {
		return err
	}
	if _, ok := sections[name]; ok {
		return fmt.Errorf("the section %s is there twice", name)
	}
	if err := p.sign('{'); err != nil {
		return err
	}
	options := []loginOption{}
	for p.token.kind != '}' {
		more, err := p.module(file)
		if err != nil {
			return err
		}
		options = append(options, more...)
	}
	sections[name] = options
	p.next()
	return p.sign(';')
}

var controlFlags = []string{"required", "requisite", "sufficient", "optional"}

func (p *loginParser) module(file string) (options []loginOption, err error) {
	if _, err = p.word("the class of a module"); err != nil {
		return nil, err
	}
	flag, err := p.word("required, requisite, sufficient or optional")
	if err == nil && !slices.Contains(controlFlags, strings.ToLower(flag)) {
		err = errors.New("there must be required, requisite, sufficient or optional behind the class of a module")
	}
	for err == nil && p.token.kind != ';' {
		o := loginOption{where: fmt.Sprintf("%s:%d", file, p.token.line)}
		if o.key, err = p.word("the name of an option, or ; behind the last one"); err != nil {
			return nil, err
		}
		if err = p.sign('='); err != nil {
			return nil, err
		}
		if o.value, err = p.word("a value in double quotes"); err != nil {
			return nil, err
		}
		o.value, err = expand(o.value, p.property)
		options = append(options, o)
	}
	p.next()
	return options, err
}

// word takes a word or a quoted text.
func (p *loginParser) word(what string) (string, error) {
	if p.token.kind != word {
		return "", p.expected(what)
	}
	text := p.token.text
	if strings.ContainsRune(text, utf8.RuneError) { // a password would change
		return "", errors.New("the text is not UTF-8: save the file as UTF-8")
	}
	p.next()
	return text, nil
}

func (p *loginParser) sign(c rune) error {
	if p.token.kind != c {
		return p.expected(string(c))
	}
	p.next()
	return nil
}

func (p *loginParser) expected(what string) error {
	switch p.token.kind {
	case endOfFile:
		return fmt.Errorf("expected %s, but the file ends", what)
	case word:
		return fmt.Errorf("expected %s", what)
	case number:
		return fmt.Errorf("expected %s, but there is a number without quotes", what)
	}
	return fmt.Errorf("expected %s, but there is %q", what, p.token.kind)
}

// expand replaces each ${NAME}. Java keeps ${{...}} and a ${ without an end.
func expand(value string, property func(string) (string, bool)) (string, error) {
	var out strings.Builder
	for {
		before, rest, found := strings.Cut(value, "${")
		out.WriteString(before)
		if !found {
			return out.String(), nil
		}
		name, after, closed := strings.Cut(rest, "}")
		switch {
		case !closed:
			return out.String() + "${" + rest, nil
		case strings.HasPrefix(name, "{"):
			inner, behind, ok := strings.Cut(rest, "}}")
			if !ok {
				return out.String() + "${" + rest, nil
			}
			out.WriteString("${" + inner + "}}")
			after = behind
		default:
			replaced, ok := property(name)
			if !ok {
				return "", fmt.Errorf("the system property %.60q is not set: add it with -D", name)
			}
			out.WriteString(replaced)
		}
		value = after
	}
}
