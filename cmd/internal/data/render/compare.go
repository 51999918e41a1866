package render

import (
	"errors"
	"fmt"
	"math/big"
	"reflect"
	"strings"
)

// These functions replace the comparisons of text/template, which know no numbers of documents, and refuse to compare an
// integer with a float.

// valueOf returns the value of any kind of number, and nil for other operands.
func valueOf(operand any) *big.Float { return parseNumber(string(numberOf(operand))) }

// textOf returns a string, or the text of a document's number or literal.
func textOf(operand any) (text string, ok bool) {
	v := reflect.ValueOf(reveal(operand))
	if v.Kind() != reflect.String {
		return "", false
	}
	return v.String(), true
}

// order returns -1, 0 or 1. A string beside a document's number counts as a number, if it is the text of a number.
func order(a, b any) (int, error) {
	x, y := valueOf(a), valueOf(b)
	s, aIsText := textOf(a)
	t, bIsText := textOf(b)
	if aIsText && bIsText && (x != nil || y != nil) {
		x, y = parseNumber(s), parseNumber(t)
	}
	switch {
	case x != nil && y != nil:
		return x.Cmp(y), nil
	case aIsText && bIsText:
		return strings.Compare(s, t), nil
	}
	return 0, errIncompatible(a, b)
}

func ordered(accepts func(order int) bool) func(a, b any) (bool, error) {
	return func(a, b any) (bool, error) {
		result, err := order(a, b)
		return accepts(result), err
	}
}

// equal compares two operands. A string equals a document's number only if the number is written the same way.
func equal(a, b any) (bool, error) {
	if x, y := valueOf(a), valueOf(b); x != nil && y != nil {
		return x.Cmp(y) == 0, nil
	}
	s, aIsText := textOf(a)
	t, bIsText := textOf(b)
	p, aIsSwitch := truthOf(a)
	q, bIsSwitch := truthOf(b)
	x, y := reflect.ValueOf(reveal(a)), reflect.ValueOf(reveal(b))
	switch {
	case aIsText && bIsText:
		return s == t, nil
	case aIsSwitch && bIsSwitch:
		return p == q, nil
	case isNil(x) || isNil(y):
		return isNil(x) == isNil(y), nil
	case x.Kind() == y.Kind() && x.Comparable() && y.Comparable():
		return x.Equal(y), nil
	}
	return false, errIncompatible(a, b)
}

func isNil(v reflect.Value) bool {
	return !v.IsValid() || (v.Kind() == reflect.Map || v.Kind() == reflect.Slice) && v.IsNil()
}

func equalsAny(a any, others ...any) (bool, error) {
	if len(others) == 0 {
		return false, errors.New("missing argument for comparison")
	}
	for _, b := range others {
		if same, err := equal(a, b); same || err != nil {
			return same, err
		}
	}
	return false, nil
}

func notEqual(a, b any) (bool, error) {
	same, err := equal(a, b)
	return !same, err
}

func errIncompatible(a, b any) error {
	return fmt.Errorf("cannot compare %s with %s", kindOf(a), kindOf(b))
}

// kindOf describes an operand without its value, which may be a secret.
func kindOf(operand any) string {
	if valueOf(operand) != nil {
		return "a number"
	}
	switch reveal(operand).(type) {
	case literal:
		return "an unquoted YAML value"
	case tagged:
		return "a value with a YAML tag"
	case []any, []string, []*node, []instance:
		return "a list"
	case nil:
		return "a missing value"
	case *node:
		return "a node"
	}
	return "a " + reflect.TypeOf(operand).Kind().String()
}
