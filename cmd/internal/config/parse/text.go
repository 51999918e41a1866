package parse

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/grove-coordination/grove/sdk/shared/textfile"
)

var nameForm = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$`) })

// Text returns any single value as text. It accepts numbers and booleans, which YAML can produce. It drops what surrounds a
// text by mistake: spaces, and the quotes that "docker run --env-file" leaves on a value.
func Text(value any) (string, error) {
	switch v := value.(type) {
	case nil:
		return "", nil
	case string:
		return unquote(textfile.Trim(v)), nil
	case bool, int, int64, uint64, float64:
		return fmt.Sprint(v), nil
	}
	return "", errors.New("must be a single value")
}

// NonEmpty returns a text that is not empty.
func NonEmpty(value any) (string, error) {
	s, err := Text(value)
	if err == nil && s == "" {
		err = errors.New("must not be empty")
	}
	return s, err
}

// Name returns a text that is safe in file names, addresses and log lines.
func Name(value any) (string, error) {
	s, err := Text(value)
	if err == nil && !nameForm().MatchString(s) {
		err = fmt.Errorf("%q is not a name of at most 63 letters, digits, dots, dashes and underscores", s)
	}
	return s, err
}

// OneOf returns a parser that accepts only the given words, in any case. It returns the word as it is given here.
func OneOf(words ...string) func(any) (string, error) {
	return func(value any) (string, error) {
		s, err := Text(value)
		if err != nil {
			return "", err
		}
		i := slices.IndexFunc(words, func(word string) bool { return strings.EqualFold(word, s) })
		if i < 0 {
			return s, fmt.Errorf("%q is none of %s", s, strings.Join(words, ", "))
		}
		return words[i], nil
	}
}

// Bool returns true or false, written in any case.
func Bool(value any) (bool, error) {
	s, err := Text(value)
	if err != nil {
		return false, err
	}
	switch strings.ToLower(s) {
	case "true":
		return true, nil
	case "false":
		return false, nil
	}
	return false, fmt.Errorf("%q is neither true nor false", s)
}

// OrEmpty returns a parser that accepts an empty value, and passes any other to read.
func OrEmpty(read func(any) (string, error)) func(any) (string, error) {
	return func(value any) (string, error) {
		if s, err := Text(value); err == nil && s == "" {
			return "", nil
		}
		return read(value)
	}
}

// Off is the word that switches a port or a limit off.
const Off = "off"

// IsOff reports whether a value is Off in any case, or the boolean false, because YAML can read the unquoted word so.
func IsOff(value any) bool {
	s, _ := Text(value) // other values are not Off
	return strings.EqualFold(s, Off) || value == false
}

// Words returns a list of words in lower case.
func Words(value any) ([]string, error) {
	words, err := List(value)
	for i, word := range words {
		words[i] = strings.ToLower(word)
	}
	return words, err
}

// OrOff returns a parser that turns an empty value and Off into "", and passes any other value to read.
func OrOff(read func(any) (string, error)) func(any) (string, error) {
	return func(value any) (string, error) {
		if s, err := Text(value); err == nil && (s == "" || IsOff(value)) {
			return "", nil
		}
		return read(value)
	}
}
