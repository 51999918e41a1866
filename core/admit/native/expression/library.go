package expression

import (
	"errors"
	"math/big"
	"net/url"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/operators"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
	"cel.dev/cel-go/common/types/traits"
	"cel.dev/cel-go/ext"

	"github.com/grove-coordination/grove/sdk/shared/pattern"
)

// maxBuilt limits the bytes of a text that replace or join builds, and maxPairs the work of comparing two sets. The fuel is
// checked only after a call.
const (
	maxBuilt = 2 << 20
	maxPairs = 10_000_000
)

// library declares the common functions of Kubernetes' CEL.
func library() []cel.EnvOption {
	return slices.Concat([]cel.EnvOption{
		ext.Network(ext.NetworkVersion(1)), ext.TwoVarComprehensions(ext.TwoVarComprehensionsVersion(0)),
	}, listFunctions(), textFunctions(), urlFunctions(), quantityFunctions(), formatFunctions())
}

var anyList = cel.ListType(cel.DynType)

// method declares a function that is called on its first argument.
func method(name, id string, call func(args ...ref.Val) ref.Val, result *cel.Type, args ...*cel.Type) cel.EnvOption {
	return cel.Function(name, cel.MemberOverload(id, args, result, cel.FunctionBinding(call)))
}

func items(list ref.Val) (all []ref.Val) {
	for it := list.(traits.Lister).Iterator(); it.HasNext() == types.True; {
		all = append(all, it.Next())
	}
	return all
}

func text(value ref.Val) string { return string(value.(types.String)) }

func listFunctions() []cel.EnvOption {
	extreme := func(better types.Int) func(...ref.Val) ref.Val {
		return func(args ...ref.Val) ref.Val {
			best := types.NewErr("the list is empty")
			for i, item := range items(args[0]) {
				if i == 0 {
					best = item
				} else if order := compare(item, best); types.IsError(order) {
					return order
				} else if order == better {
					best = item
				}
			}
			return best
		}
	}
	index := func(last bool) func(...ref.Val) ref.Val {
		return func(args ...ref.Val) ref.Val {
			found := -1
			for i, item := range items(args[0]) {
				if (last || found < 0) && equal(item, args[1]) == types.True {
					found = i
				}
			}
			return types.Int(found)
		}
	}
	sets := func(name string, holds func(a, b ref.Val) bool) cel.EnvOption {
		return cel.Function("sets."+name, cel.Overload("sets_"+name, []*cel.Type{anyList, anyList}, cel.BoolType,
			cel.BinaryBinding(func(a, b ref.Val) ref.Val {
				if pairs(a, b) > maxPairs {
					return types.NewErr("the sets are too large to compare")
				}
				return types.Bool(holds(a, b))
			})))
	}
	some := func(of, in ref.Val, contained ref.Val) bool {
		return slices.ContainsFunc(items(of), func(item ref.Val) bool { return contains(in, item) == contained })
	}
	return []cel.EnvOption{
		method("sum", "list_sum", sum, cel.DynType, anyList), method("isSorted", "list_is_sorted", isSorted, cel.BoolType, anyList),
		method("min", "list_min", extreme(-1), cel.DynType, anyList), method("max", "list_max", extreme(1), cel.DynType, anyList),
		method("indexOf", "list_index_of", index(false), cel.IntType, anyList, cel.DynType),
		method("lastIndexOf", "list_last_index_of", index(true), cel.IntType, anyList, cel.DynType),
		sets("contains", func(a, b ref.Val) bool { return !some(b, a, types.False) }),
		sets("equivalent", func(a, b ref.Val) bool { return !some(b, a, types.False) && !some(a, b, types.False) }),
		sets("intersects", func(a, b ref.Val) bool { return some(a, b, types.True) }),
	}
}

// pairs returns the work of comparing each item of a list with each of another.
func pairs(a, b ref.Val) uint64 {
	var weight uint64
	meter{maxPairs}.weigh(b, &weight)
	size, _ := a.(traits.Lister).Size().(types.Int)
	return uint64(size) * weight
}

// sum adds numbers or durations. The sum of integers and fractions is a fraction.
func sum(args ...ref.Val) ref.Val {
	total := ref.Val(types.IntZero)
	for i, item := range items(args[0]) {
		switch kind := item.Type(); {
		case kind != types.IntType && kind != types.UintType && kind != types.DoubleType && kind != types.DurationType:
			return types.NewErr("sum needs numbers, and the list has a %s", kind.TypeName())
		case i == 0:
			total = item
		case kind == types.DoubleType || total.Type() == types.DoubleType:
			total = addMixed(total, item)
		default:
			total = total.(traits.Adder).Add(item)
		}
		if types.IsError(total) {
			break
		}
	}
	return total
}

// addMixed adds two values, of which at least one is a double. It rounds no integer first.
func addMixed(a, b ref.Val) ref.Val {
	if isBig(a) || isBig(b) || isInteger(a) && isLarge(a) || isInteger(b) && isLarge(b) {
		if isInteger(a) {
			a, b = b, a
		}
		if isInteger(b) { // the sum must be a double
			n, _ := exactly(b).Int(nil)
			b = bigInt{n}
		}
		return calculate(operators.Add, a, b)
	}
	if a = a.ConvertToType(types.DoubleType); types.IsError(a) {
		return a
	}
	return a.(traits.Adder).Add(b.ConvertToType(types.DoubleType))
}

func isSorted(args ...ref.Val) ref.Val {
	all := items(args[0])
	for i := 1; i < len(all); i++ {
		if order := compare(all[i-1], all[i]); types.IsError(order) {
			return order
		} else if order == types.IntOne {
			return types.False
		}
	}
	return types.True
}

// textFunctions gives replace and join of the library a limit, and adds find.
func textFunctions() []cel.EnvOption {
	tooLong := func() ref.Val { return types.NewErr("the text would have more than %d bytes", maxBuilt) }
	replace := func(args ...ref.Val) ref.Val {
		s, from, to := text(args[0]), text(args[1]), text(args[2])
		n := strings.Count(s, from)
		if len(args) > 3 && args[3].(types.Int) >= 0 {
			n = min(n, int(args[3].(types.Int)))
		}
		if len(s)+n*(len(to)-len(from)) > maxBuilt {
			return tooLong()
		}
		return types.String(strings.Replace(s, from, to, n))
	}
	join := func(args ...ref.Val) ref.Val {
		var joined strings.Builder
		for i, item := range items(args[0]) {
			if item.Type() != types.StringType {
				return types.NewErr("join needs texts, and the list has a %s", item.Type().TypeName())
			}
			if i > 0 && len(args) > 1 {
				joined.WriteString(text(args[1]))
			}
			if joined.WriteString(text(item)); joined.Len() > maxBuilt {
				return tooLong()
			}
		}
		return types.String(joined.String())
	}
	find := func(args ...ref.Val) ref.Val {
		compiled, err := pattern.Compile(text(args[1]))
		if err != nil {
			return types.WrapErr(err)
		}
		return types.String(compiled.FindString(text(args[0])))
	}
	s, list := cel.StringType, cel.ListType(cel.StringType)
	return []cel.EnvOption{
		method("replace", "string_replace_string_string", replace, s, s, s, s),
		method("replace", "string_replace_string_string_int", replace, s, s, s, s, cel.IntType),
		method("join", "list_join", join, s, list), method("join", "list_join_string", join, s, list, s),
		method("find", "string_find", find, s, s, s),
	}
}

// opaque is a value of which an expression sees only the methods.
type opaque struct {
	kind  *types.Type
	value any
}

func (o opaque) Type() ref.Type { return o.kind }
func (o opaque) Value() any     { return o.value }
func (o opaque) String() string { return o.kind.TypeName() }

func (o opaque) ConvertToNative(reflect.Type) (any, error) {
	return nil, errors.New("the value cannot be converted")
}

func (o opaque) ConvertToType(to ref.Type) ref.Val {
	if to == types.TypeType {
		return o.kind
	}
	return types.NewErr("a %s cannot be converted", o.kind.TypeName())
}

func (o opaque) Equal(other ref.Val) ref.Val {
	switch value := other.Value().(type) {
	case *big.Rat:
		return types.Bool(o.kind == quantityType && value.Cmp(o.value.(*big.Rat)) == 0)
	case *url.URL:
		return types.Bool(o.kind == urlType && value.String() == o.value.(*url.URL).String())
	}
	return types.Bool(other.Value() == o.value)
}

// parsers declares the function that makes a value of a text, and the one that tests whether it can.
func parsers[T any](name, test string, kind *types.Type, parse func(string) (T, error)) []cel.EnvOption {
	texts := []*cel.Type{cel.StringType}
	return []cel.EnvOption{
		cel.Function(name, cel.Overload("parse_"+name, texts, kind, cel.UnaryBinding(func(arg ref.Val) ref.Val {
			value, err := parse(text(arg))
			if err != nil {
				return types.WrapErr(err)
			}
			return opaque{kind, value}
		}))),
		cel.Function(test, cel.Overload("test_"+name, texts, cel.BoolType, cel.UnaryBinding(func(arg ref.Val) ref.Val {
			_, err := parse(text(arg))
			return types.Bool(err == nil)
		}))),
	}
}

var urlType, quantityType = types.NewOpaqueType("URL"), types.NewOpaqueType("Quantity")

// maxURL limits the bytes of a URL, because the fuel does not see into one.
const maxURL = 8192

func urlFunctions() []cel.EnvOption {
	list := parsers("url", "isURL", urlType, func(s string) (*url.URL, error) {
		if len(s) > maxURL {
			return nil, errors.New("the URL is too long")
		}
		if _, err := url.ParseRequestURI(s); err != nil { // it must be absolute
			return nil, err
		}
		return url.Parse(s)
	})
	for name, get := range map[string]func(*url.URL) string{
		"getScheme": func(u *url.URL) string { return u.Scheme }, "getHost": func(u *url.URL) string { return u.Host },
		"getHostname": (*url.URL).Hostname, "getPort": (*url.URL).Port, "getEscapedPath": (*url.URL).EscapedPath,
	} {
		call := func(args ...ref.Val) ref.Val { return types.String(get(args[0].Value().(*url.URL))) }
		list = append(list, method(name, "url_"+name, call, cel.StringType, urlType))
	}
	return list
}

// quantityText matches an amount such as 500m, 1.5Gi or 1e3.
var quantityText = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^([+-]?(?:\d{1,40}(?:\.\d{0,40})?|\.\d{1,40}))(?:([eE][+-]?\d{1,2})|([numkMGTPE])|([KMGTPE])i)?$`)
})

func parseQuantity(s string) (*big.Rat, error) {
	parts := quantityText().FindStringSubmatch(s)
	if parts == nil {
		return nil, errors.New("the text is no quantity, such as 500m or 2Gi")
	}
	exponents := map[string]string{"n": "e-9", "u": "e-6", "m": "e-3", "k": "e3", "M": "e6", "G": "e9", "T": "e12", "P": "e15", "E": "e18"}
	amount, _ := new(big.Rat).SetString(parts[1] + parts[2] + exponents[parts[3]]) // the pattern allows only numbers
	if parts[4] != "" {
		amount.Mul(amount, big.NewRat(1<<(10*(1+strings.Index("KMGTPE", parts[4]))), 1))
	}
	return amount, nil
}

func quantityFunctions() []cel.EnvOption {
	amount := func(value ref.Val) *big.Rat { return value.Value().(*big.Rat) }
	whole := func(value ref.Val) bool { return amount(value).IsInt() && amount(value).Num().IsInt64() }
	one := func(name string, result *cel.Type, call func(q ref.Val) ref.Val) cel.EnvOption {
		return method(name, "quantity_"+name, func(args ...ref.Val) ref.Val { return call(args[0]) }, result, quantityType)
	}
	two := func(name string, result *cel.Type, call func(a, b *big.Rat) ref.Val) cel.EnvOption {
		return method(name, "quantity_"+name, func(args ...ref.Val) ref.Val { return call(amount(args[0]), amount(args[1])) },
			result, quantityType, quantityType)
	}
	return append(parsers("quantity", "isQuantity", quantityType, parseQuantity),
		two("compareTo", cel.IntType, func(a, b *big.Rat) ref.Val { return types.Int(a.Cmp(b)) }),
		two("isLessThan", cel.BoolType, func(a, b *big.Rat) ref.Val { return types.Bool(a.Cmp(b) < 0) }),
		two("isGreaterThan", cel.BoolType, func(a, b *big.Rat) ref.Val { return types.Bool(a.Cmp(b) > 0) }),
		one("isInteger", cel.BoolType, func(q ref.Val) ref.Val { return types.Bool(whole(q)) }),
		one("asInteger", cel.IntType, func(q ref.Val) ref.Val {
			if !whole(q) {
				return types.NewErr("the quantity is no integer")
			}
			return types.Int(amount(q).Num().Int64())
		}),
		one("asApproximateFloat", cel.DoubleType, func(q ref.Val) ref.Val {
			f, _ := amount(q).Float64()
			return types.Double(f)
		}))
}
