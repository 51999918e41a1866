package parse

import (
	"errors"
	"fmt"
	"math"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/grove-coordination/grove/sdk/textfile"
)

// The readers of one kind of value each. They take what YAML gave, or text from the environment and the command
// line, and their errors say what is wrong with it without naming the key.

var (
	wordForm = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$`)
)

// Text takes any single value, because the values of a frontend's config have types. It drops what surrounds a text by
// mistake: blanks, and the quotes that "docker run --env-file" leaves on a value.
func Text(value any) (string, error) {
	switch v := value.(type) {
	case nil:
		return "", nil
	case string:
		return unquoted(textfile.Trim(v)), nil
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

// Name is a name that is safe in file names, addresses and log lines.
func Name(value any) (string, error) {
	s, err := Text(value)
	if err == nil && !wordForm.MatchString(s) {
		err = fmt.Errorf("%q is not a name of at most 63 letters, digits, dots, dashes and underscores", s)
	}
	return s, err
}

// OneOf returns a parser that accepts only the given words.
func OneOf(words ...string) func(any) (string, error) {
	return func(value any) (string, error) {
		s, err := Text(value)
		if err == nil && !slices.Contains(words, s) {
			err = fmt.Errorf("%q is none of %s", s, strings.Join(words, ", "))
		}
		return s, err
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

// Duration is positive.
func Duration(value any) (time.Duration, error) {
	s, err := Text(value)
	if err != nil {
		return 0, err
	}
	d, err := time.ParseDuration(s)
	if err != nil || d <= 0 {
		return 0, fmt.Errorf("%q is not a time such as 500ms, 4s or 1h", s)
	}
	return d, nil
}

// DurationOrZero is a time, or 0 to turn something off.
func DurationOrZero(value any) (time.Duration, error) {
	if s, err := Text(value); err == nil {
		if d, err := time.ParseDuration(s); err == nil && d == 0 {
			return 0, nil
		}
	}
	return Duration(value)
}

// Count is positive.
func Count(value any) (uint64, error) {
	s, err := Text(value)
	if err != nil {
		return 0, err
	}
	n, err := whole(s)
	if err != nil || n == 0 {
		return 0, fmt.Errorf("%q is not a positive number", s)
	}
	return n, nil
}

// whole reads a number of the forms that YAML has: 8192, 0x2000, 8_192, 8e3. Zeros before a decimal number do not count.
func whole(s string) (uint64, error) {
	n, err := strconv.ParseUint(s, 10, 63)
	if err == nil {
		return n, nil
	}
	var value any
	if yaml.Unmarshal([]byte(s), &value) != nil {
		return 0, err
	}
	return strconv.ParseUint(fmt.Sprint(value), 10, 63)
}

var units = []struct {
	suffix string
	bytes  uint64
}{{"KiB", 1 << 10}, {"MiB", 1 << 20}, {"GiB", 1 << 30}}

// Size is a positive number of bytes, plain or with a unit.
func Size(value any) (int64, error) {
	s, err := Text(value)
	if err != nil {
		return 0, err
	}
	digits, unit := s, uint64(1)
	for _, u := range units {
		if rest, ok := strings.CutSuffix(s, u.suffix); ok {
			digits, unit = rest, u.bytes
		}
	}
	n, err := whole(strings.TrimSpace(digits))
	if err != nil || n == 0 || n > math.MaxInt64/unit {
		return 0, fmt.Errorf("%q is not a size such as 1048576, 512KiB, 64MiB or 2GiB", s)
	}
	return int64(n * unit), nil
}

// Address is host:port for listening: no host means every interface, port 0 a free one.
func Address(value any) (string, error) {
	s, err := Text(value)
	if err != nil {
		return "", err
	}
	_, _, err = HostPort(s)
	return s, err
}

// HostPort splits an address HOST:PORT.
func HostPort(s string) (host string, port uint64, err error) {
	host, digits, err := net.SplitHostPort(s)
	if err == nil {
		port, err = strconv.ParseUint(digits, 10, 16)
	}
	if err != nil {
		err = fmt.Errorf("%q is not an address HOST:PORT", s)
	}
	return host, port, err
}

// Addresses is a list of host:port, each whole.
func Addresses(value any) ([]string, error) {
	items, err := List(value)
	if err != nil {
		return nil, err
	}
	for i, item := range items {
		items[i] = strings.TrimSpace(item)
		if host, port, err := HostPort(items[i]); err != nil || host == "" || port == 0 {
			return nil, fmt.Errorf("%q is not an address HOST:PORT", item)
		}
	}
	return items, nil
}

// OrEmpty lets a value be left out.
func OrEmpty(read func(any) (string, error)) func(any) (string, error) {
	return func(value any) (string, error) {
		if s, err := Text(value); err == nil && s == "" {
			return "", nil
		}
		return read(value)
	}
}

// Off switches a listener off, as an empty value does.
const Off = "off"

// OrOff lets a value be left out, or be "off". YAML reads the word without quotes as false.
func OrOff(read func(any) (string, error)) func(any) (string, error) {
	return func(value any) (string, error) {
		if s, err := Text(value); err == nil && (s == "" || s == Off || value == false) {
			return "", nil
		}
		return read(value)
	}
}

// Number takes 0, or a count that fits into 31 bits.
func Number(value any) (int, error) {
	if s, err := Text(value); err == nil && s == "0" {
		return 0, nil
	}
	n, err := Count(value)
	if err == nil && n > 1<<31-1 {
		err = fmt.Errorf("%d is too large", n)
	}
	return int(n), err
}

// UpTo is a positive number that is not larger than most.
func UpTo(most int) func(any) (int, error) {
	return func(value any) (int, error) {
		n, err := Count(value)
		if err == nil && n > uint64(most) {
			err = fmt.Errorf("%d is more than the maximum, %d", n, most)
		}
		return int(n), err
	}
}

// AtLeast refuses a time span shorter than is of use.
func AtLeast(least time.Duration, read func(any) (time.Duration, error)) func(any) (time.Duration, error) {
	return func(value any) (time.Duration, error) {
		d, err := read(value)
		if err == nil && d < least {
			err = fmt.Errorf("%v is less than the minimum, %v", d, least)
		}
		return d, err
	}
}

// IsWildcard reports whether an address means all interfaces. A server can listen on it, but nothing can connect to it.
func IsWildcard(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	ip := net.ParseIP(host)
	return host == "" || ip != nil && ip.IsUnspecified()
}

// OneLine returns the message of err on one line. The errors of YAML have several.
func OneLine(err error) string { return strings.Join(strings.Fields(err.Error()), " ") }
