package parse

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Count returns a positive integer.
func Count(value any) (uint64, error) {
	s, err := Text(value)
	if err != nil {
		return 0, err
	}
	n, err := parseUint(s)
	if err != nil || n == 0 {
		return 0, fmt.Errorf("%q is not a positive number", s)
	}
	return n, nil
}

// Number returns 0 or a positive integer that fits into 31 bits.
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

// UpTo returns a parser for the integers from 1 to limit.
func UpTo(limit int) func(any) (int, error) {
	return func(value any) (int, error) {
		n, err := Count(value)
		if err == nil && n > uint64(limit) {
			err = fmt.Errorf("%d is more than the maximum, %d", n, limit)
		}
		return int(n), err
	}
}

// parseUint parses an integer in one of YAML's forms: 8192, 0x2000, 8_192 or 8e3. A leading zero does not make it octal.
func parseUint(s string) (uint64, error) {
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

// Size returns a positive number of bytes. The value may end with KiB, MiB or GiB.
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
	n, err := parseUint(strings.TrimSpace(digits))
	if err != nil || n == 0 || n > math.MaxInt64/unit {
		return 0, fmt.Errorf("%q is not a size such as 1048576, 512KiB, 64MiB or 2GiB", s)
	}
	return int64(n * unit), nil
}
