package render

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/big"
	"regexp"
	"strconv"
	"strings"
)

// number is a number in the syntax of JSON. It prints as it is written, such as 1.10, which no float64 does. Its kind is
// string, because templates also use it as text.
type number json.Number

// ambiguous matches integers such as 0644, which are octal in YAML 1.1 and decimal in YAML 1.2.
var ambiguous = regexp.MustCompile(`^[-+]?0+[1-7][0-7]+$`)

// decimal matches the sign, the whole part, the fraction and the exponent of a number.
var decimal = regexp.MustCompile(`^(?:\+|(-))?0*(\d*)(?:(\.\d+)|\.)?([eE][-+]?\d+)?$`)

// numberOf returns a number, or "" if the operand is no number that all readers agree on.
func numberOf(operand any) number {
	switch v := reveal(operand).(type) {
	case number:
		return v
	case int, int64, uint8, float64:
		return number(fmt.Sprint(v))
	case literal:
		text := strings.ReplaceAll(string(v), "_", "")
		if ambiguous.MatchString(text) {
			return ""
		}
		if part := decimal.FindStringSubmatch(text); part != nil && strings.ContainsAny(text, "0123456789") {
			return number(part[1] + max(part[2], "0") + part[3] + part[4])
		}
		if whole, ok := new(big.Int).SetString(text, 0); ok {
			return number(whole.String())
		}
	}
	return ""
}

// parseNumber returns the value of a decimal number, with enough precision for 128-bit integers, or nil.
func parseNumber(text string) *big.Float {
	value, _, _ := big.ParseFloat(text, 10, 256, big.ToNearestEven)
	return value
}

// arithmetic returns a function that applies an exact operation to its last and its first operand, as in 5 | subtract 2.
func arithmetic(operation func(z, x, y *big.Rat) *big.Rat) func(y, x any) (any, error) {
	return func(y, x any) (any, error) {
		var values [2]big.Rat
		for i, operand := range []any{x, y} {
			if text, err := printed(operand); err != nil {
				return nil, err
			} else if _, ok := values[i].SetString(string(numberOf(literal(strings.TrimSpace(text))))); !ok {
				return nil, errors.New("an operand is not a number, or has a leading 0, which can mean octal")
			}
		}
		result := operation(new(big.Rat), &values[0], &values[1])
		digits, _ := result.FloatPrec()
		text := result.FloatString(digits)
		if whole, err := strconv.Atoi(text); err == nil {
			return whole, nil
		}
		return number(text), nil
	}
}

// String returns the number as it is written.
func (n number) String() string { return string(n) }

// Int64 returns the number for 'index' and 'range'.
func (n number) Int64() (int64, error) { return json.Number(n).Int64() }

// Float64 returns the nearest float64.
func (n number) Float64() (float64, error) { return json.Number(n).Float64() }

// Int64 returns 0 for 'index' and 'range'.
func (u untrue) Int64() (int64, error) { return numberOf(u).Int64() }

// Float64 returns 0.
func (u untrue) Float64() (float64, error) { return numberOf(u).Float64() }

// Format implements fmt.Formatter, for the verbs of integers, floats and strings.
func (n number) Format(f fmt.State, verb rune) { literal(n).Format(f, verb) }

// Format implements fmt.Formatter, for the verbs of integers, floats and strings.
func (l literal) Format(f fmt.State, verb rune) {
	var operand any = string(l)
	if strings.ContainsRune("bdoOxXeEfFgG", verb) {
		n := numberOf(l)
		float, err := n.Float64()
		operand = float
		switch {
		case err != nil:
			operand = false // fits none of these verbs
		case strings.ContainsRune("bdoOxX", verb) && parseNumber(string(n)).IsInt():
			operand, _ = parseNumber(string(n)).Int(nil)
		}
	}
	_, _ = io.WriteString(f, fmt.Sprintf(fmt.FormatString(f, verb), operand))
}
