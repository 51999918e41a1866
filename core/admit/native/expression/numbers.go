package expression

import (
	"encoding/json"
	"errors"
	"math"
	"math/big"
	"reflect"
	"strconv"
	"strings"

	"cel.dev/cel-go/common/operators"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
)

const (
	maxExact = 1 << 53 // a double holds every integer up to this one
	maxBits  = 1400    // of a result; the longest integer in the data has fewer
)

// withNumbers replaces each number in a value by the result of [parseNumber].
func withNumbers(value any) any {
	switch value := value.(type) {
	case json.Number:
		return parseNumber(value)
	case []any:
		for i := range value {
			value[i] = withNumbers(value[i])
		}
	case map[string]any:
		for key := range value {
			value[key] = withNumbers(value[key])
		}
	}
	return value
}

// parseNumber returns an int64 if a number is written as one, a bigInt for another integer whose digits a double would
// change, and otherwise a float64.
func parseNumber(text json.Number) any {
	if n, err := text.Int64(); err == nil {
		return n
	}
	f, _ := text.Float64() // a number beyond the range is an infinity
	if math.Abs(f) < maxExact {
		return f
	}
	exact, _ := new(big.Rat).SetString(string(text)) // the parser has limited the digits and the exponent
	if exact == nil || !exact.IsInt() || exact.Num().BitLen() > maxBits {
		return f
	}
	if strings.ContainsAny(string(text), ".eE") { // 1e23 must equal the same literal, which is a double
		if shortest := shortestDecimal(f); shortest != nil && shortest.Cmp(exact) == 0 {
			return f
		}
	}
	return bigInt{exact.Num()}
}

// asDouble returns an integer as a float64, or as a bigInt if that could round it.
func asDouble(n int64) any {
	if n > maxExact || n < -maxExact {
		return bigInt{big.NewInt(n)}
	}
	return float64(n)
}

// bigInt is an integer that keeps all its digits where CEL would use a double. Its type is double, as stored rules expect.
// The operators in operators.go know it.
type bigInt struct{ n *big.Int }

// Type implements ref.Val.
func (bigInt) Type() ref.Type { return types.DoubleType }

// Value implements ref.Val. It returns the nearest float64, which CEL's function format expects of a double.
func (b bigInt) Value() any {
	f, _ := b.n.Float64()
	return f
}

// String returns the digits.
func (b bigInt) String() string { return b.n.String() }

// Equal implements ref.Val.
func (b bigInt) Equal(other ref.Val) ref.Val { return equal(b, other) }

// Compare implements traits.Comparer.
func (b bigInt) Compare(other ref.Val) ref.Val { return compare(b, other) }

// Negate implements traits.Negater.
func (b bigInt) Negate() ref.Val { return bigInt{new(big.Int).Neg(b.n)} }

// ConvertToNative implements ref.Val.
func (bigInt) ConvertToNative(reflect.Type) (any, error) {
	return nil, errors.New("the integer is too large for this function")
}

// ConvertToType implements ref.Val.
func (b bigInt) ConvertToType(to ref.Type) ref.Val {
	switch {
	case to == types.DoubleType:
		return b
	case to == types.TypeType:
		return types.DoubleType
	case to == types.StringType:
		return types.String(b.String())
	case to == types.IntType && b.n.IsInt64():
		return types.Int(b.n.Int64())
	case to == types.UintType && b.n.IsUint64():
		return types.Uint(b.n.Uint64())
	}
	return types.NewErr("the integer is out of the range of the type %s", to.TypeName())
}

// isLarge reports whether a value is a number that CEL's library could round, or confuse with a rounded one.
func isLarge(value ref.Val) bool {
	switch n := value.(type) {
	case types.Int:
		return n >= maxExact || n <= -maxExact
	case types.Uint:
		return n >= maxExact
	case types.Double:
		return math.Abs(float64(n)) >= maxExact
	}
	return isBig(value)
}

func isBig(value ref.Val) bool {
	_, is := value.(bigInt)
	return is
}

func isInteger(value ref.Val) bool {
	return value.Type() == types.IntType || value.Type() == types.UintType
}

// exactly returns the value of a number, and nil for NaN and for all that is no number.
func exactly(value ref.Val) *big.Float {
	switch n := value.(type) {
	case types.Int:
		return new(big.Float).SetInt64(int64(n))
	case types.Uint:
		return new(big.Float).SetUint64(uint64(n))
	case types.Double:
		if !math.IsNaN(float64(n)) {
			return big.NewFloat(float64(n))
		}
	case bigInt:
		return new(big.Float).SetInt(n.n)
	}
	return nil
}

// operand returns the value of a number beside another one. Beside an integer beyond 64 bits a large double stands for its
// shortest decimal: an expression can write 10^30 only as 1e30, whose binary value is a little more.
func operand(value, other ref.Val) *big.Float {
	f, isDouble := value.(types.Double)
	n, isBigInt := other.(bigInt)
	if isDouble && isBigInt && n.n.BitLen() > 64 && isLarge(f) {
		if decimal := shortestDecimal(float64(f)); decimal != nil {
			return new(big.Float).SetRat(decimal)
		}
	}
	return exactly(value)
}

// shortestDecimal returns the number with the fewest digits that rounds to f, or nil if f is not finite.
func shortestDecimal(f float64) *big.Rat {
	decimal, _ := new(big.Rat).SetString(strconv.FormatFloat(f, 'e', -1, 64))
	return decimal
}

// compareLarge returns the order of two numbers. It reports false unless both are numbers, and CEL's library could err.
func compareLarge(a, b ref.Val) (order int, ok bool) {
	if !isLarge(a) && !isLarge(b) {
		return 0, false
	}
	x, y := operand(a, b), operand(b, a)
	if x == nil || y == nil {
		return 0, false
	}
	return x.Cmp(y), true
}

// calculate applies an operator to two values, of which at least one is a bigInt. With an int or a uint it divides as
// integers do. Otherwise the result is a double, unless it is a large integer.
func calculate(operator string, a, b ref.Val) ref.Val {
	x, y, whole := operand(a, b), operand(b, a), isInteger(a) || isInteger(b)
	divides := operator == operators.Divide || operator == operators.Modulo
	switch {
	case x == nil || y == nil || x.IsInf() || y.IsInf():
		return types.NewErr("a large integer can be combined only with a finite number")
	case divides && y.Sign() == 0:
		return types.NewErr("division by zero")
	}
	result := new(big.Float).SetPrec(2 * maxBits)
	switch operator {
	case operators.Add:
		result.Add(x, y)
	case operators.Subtract:
		result.Sub(x, y)
	case operators.Multiply:
		result.Mul(x, y)
	default:
		if result.Quo(x, y); whole || operator == operators.Modulo {
			quotient, _ := result.Int(nil)
			result.SetInt(quotient)
		}
		if operator == operators.Modulo {
			result.Sub(x, result.Mul(result, y))
		}
	}
	if f, _ := result.Float64(); !result.IsInt() || !whole && math.Abs(f) < maxExact {
		return types.Double(f)
	}
	switch n, _ := result.Int(nil); {
	case n.BitLen() > maxBits:
		return types.NewErr("the result is too large: it has more than %d bits", maxBits)
	case whole && n.IsInt64():
		return types.Int(n.Int64())
	default:
		return bigInt{n}
	}
}
