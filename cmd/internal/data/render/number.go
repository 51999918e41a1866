package render

import (
	"encoding/json"
	"fmt"
	"io"
	"math/big"
	"strings"

	"go.yaml.in/yaml/v3"
)

// number is a number of a document. It prints as it is written, such as 1.10, which no float64 does. Its kind is string,
// because existing templates also use it as text.
type number json.Number

// zero is a number with the value 0. text/template takes only empty values for false, so zero is an empty slice, and
// keeps its text in the capacity.
type zero []byte

// numberOf returns a number or a zero.
func numberOf(text json.Number) any {
	if digits, _, _ := strings.Cut(strings.ToLower(text.String()), "e"); strings.Trim(digits, "-0.") == "" {
		return zero(text)[:0:len(text)]
	}
	return number(text)
}

// parseNumber returns the value of a decimal number, with enough precision for 128-bit integers, or nil.
func parseNumber(text string) *big.Float {
	value, _, _ := big.ParseFloat(text, 10, 256, big.ToNearestEven)
	return value
}

// String returns the number as it is written.
func (n number) String() string { return string(n) }

// Int64 returns the number for 'index' and 'range'.
func (n number) Int64() (int64, error) { return json.Number(n).Int64() }

// Float64 returns the nearest float64.
func (n number) Float64() (float64, error) { return json.Number(n).Float64() }

// Format implements fmt.Formatter, for the verbs of integers, floats and strings.
func (n number) Format(f fmt.State, verb rune) {
	var operand any = string(n)
	float, err := n.Float64()
	switch {
	case err != nil:
	case strings.ContainsRune("eEfFgG", verb):
		operand = float
	case strings.ContainsRune("bdoOxX", verb):
		operand = float
		if float == 0 || parseNumber(string(n)).IsInt() {
			operand = n.integer()
		}
	}
	_, _ = io.WriteString(f, fmt.Sprintf(fmt.FormatString(f, verb), operand))
}

// integer returns the whole part of a number that fits into a float64.
func (n number) integer() *big.Int {
	whole := new(big.Int)
	if value := parseNumber(string(n)); value != nil {
		value.Int(whole)
	}
	return whole
}

// MarshalJSON implements json.Marshaler.
func (n number) MarshalJSON() ([]byte, error) { return []byte(n), nil }

// MarshalYAML implements yaml.Marshaler.
func (n number) MarshalYAML() (any, error) {
	return &yaml.Node{Kind: yaml.ScalarNode, Value: string(n)}, nil
}

func (z zero) number() number { return number(z[:cap(z)]) }

// String returns the number as it is written.
func (z zero) String() string { return z.number().String() }

// Int64 returns 0 for 'index' and 'range'.
func (z zero) Int64() (int64, error) { return z.number().Int64() }

// Float64 returns 0.
func (z zero) Float64() (float64, error) { return z.number().Float64() }

// Format implements fmt.Formatter.
func (z zero) Format(f fmt.State, verb rune) { z.number().Format(f, verb) }

// MarshalJSON implements json.Marshaler.
func (z zero) MarshalJSON() ([]byte, error) { return z.number().MarshalJSON() }

// MarshalYAML implements yaml.Marshaler.
func (z zero) MarshalYAML() (any, error) { return z.number().MarshalYAML() }
