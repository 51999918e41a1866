package zoocfg

import (
	"fmt"
	"strconv"
	"strings"
)

// parseID is the number of a server, which Java reads as a number of 64 bits: 01 is 1.
func parseID(text string) (string, error) {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < 0 {
		return "", fmt.Errorf("%.20q is not a number", text)
	}
	return strconv.FormatInt(n, 10), nil
}

// decodeInt reads a number as java.lang.Integer.decode does: 10, 0xa, #a and 012 are the same.
func decodeInt(text string) (int, error) {
	digits := strings.TrimLeft(text, "+-")
	sign := text[:len(text)-len(digits)]
	base := 10
	for _, form := range []struct {
		prefix string
		base   int
	}{{"0x", 16}, {"0X", 16}, {"#", 16}, {"0", 8}} {
		if rest, ok := strings.CutPrefix(digits, form.prefix); ok && rest != "" {
			digits, base = rest, form.base
			break
		}
	}
	if len(sign) > 1 || strings.HasPrefix(digits, "+") || strings.HasPrefix(digits, "-") {
		return 0, strconv.ErrSyntax
	}
	n, err := strconv.ParseInt(sign+digits, base, 32)
	return int(n), err
}

// number takes a number that ZooKeeper reads from its configuration file itself. Without the key it is otherwise. The error
// is for a value with which ZooKeeper does not start.
func (t *translation) number(key string, otherwise int) (n int, ok bool, err error) {
	e, ok := t.take(key)
	if !ok {
		return otherwise, false, nil
	}
	parsed, err := strconv.ParseInt(e.value, 10, 32)
	if err != nil {
		return 0, true, fmt.Errorf("%s: %s: %.20q is not a number", e.where, key, e.value)
	}
	return int(parsed), true, nil
}

// port takes the number of a port.
func (t *translation) port(key string) (n int, ok bool, err error) {
	n, ok, err = t.number(key, 0)
	if err == nil && (n < 0 || n > 65535) {
		e, _ := t.get(key)
		err = fmt.Errorf("%s: %s: %d is not a port", e.where, key, n)
	}
	return n, ok, err
}

// property takes a number from a system property. For other texts than numbers, ZooKeeper uses its default.
func (t *translation) property(name string) (n int, ok bool) {
	e, ok := t.take(name)
	if !ok {
		return 0, false
	}
	n, err := decodeInt(e.value)
	if err != nil {
		t.note(e, "left out: %.20q is not a number of 32 bits, so ZooKeeper uses its default", e.value)
		return 0, false
	}
	return n, true
}

// positive takes a number above 0 from a system property.
func (t *translation) positive(name string) (n int, ok bool) {
	n, ok = t.property(name)
	if ok && n <= 0 {
		e, _ := t.get(name)
		t.note(e, "left out: it must be more than 0")
		return 0, false
	}
	return n, ok
}

// truth takes a truth value from a system property: everything but true is false.
func (t *translation) truth(name string) (value, ok bool) {
	e, ok := t.take(name)
	return strings.EqualFold(e.value, "true"), ok
}

// yes takes a truth value that ZooKeeper reads from its configuration file itself, and for which it accepts no other texts.
func (t *translation) yes(key string, otherwise bool) (bool, error) {
	e, ok := t.take(key)
	switch {
	case !ok:
		return otherwise, nil
	case strings.EqualFold(e.value, "true"):
		return true, nil
	case strings.EqualFold(e.value, "false"):
		return false, nil
	}
	return false, fmt.Errorf("%s: %s: %.20q is neither true nor false", e.where, key, e.value)
}
