package expression

import (
	"slices"

	"cel.dev/cel-go/common/operators"
	"cel.dev/cel-go/common/overloads"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
	"cel.dev/cel-go/common/types/traits"
	"cel.dev/cel-go/interpreter"
)

// operator computes the result for two values that are no errors. It returns nil if their types do not fit.
type operator func(a, b ref.Val) ref.Val

// exactOperators replace those of CEL's library, which rounds an integer to compare it with a double, and knows no bigInt.
var exactOperators = map[string]operator{
	operators.Equals:        equal,
	operators.NotEquals:     func(a, b ref.Val) ref.Val { return types.Bool(equal(a, b) != types.True) },
	operators.In:            func(item, in ref.Val) ref.Val { return contains(in, item) },
	operators.Less:          ordering(-1, -1),
	operators.LessEquals:    ordering(-1, 0),
	operators.Greater:       ordering(1, 1),
	operators.GreaterEquals: ordering(0, 1),
	operators.Add:           arithmetic(operators.Add, traits.AdderType, traits.Adder.Add),
	operators.Subtract:      arithmetic(operators.Subtract, traits.SubtractorType, traits.Subtractor.Subtract),
	operators.Multiply:      arithmetic(operators.Multiply, traits.MultiplierType, traits.Multiplier.Multiply),
	operators.Divide:        arithmetic(operators.Divide, traits.DividerType, traits.Divider.Divide),
	operators.Modulo:        arithmetic(operators.Modulo, traits.ModderType, traits.Modder.Modulo),
}

// ordering returns the operator that is true if the order of its operands is between two results of [compare].
func ordering(least, most types.Int) operator {
	return func(a, b ref.Val) ref.Val {
		if !a.Type().HasTrait(traits.ComparerType) {
			return nil
		}
		result := compare(a, b)
		if order, ok := result.(types.Int); ok {
			return types.Bool(least <= order && order <= most)
		}
		return result
	}
}

func arithmetic[T any](name string, trait int, plain func(T, ref.Val) ref.Val) operator {
	return func(a, b ref.Val) ref.Val {
		if isBig(a) || isBig(b) {
			return calculate(name, a, b)
		}
		a, b = withFixedOffset(a), withFixedOffset(b)
		if left, ok := a.(T); ok && a.Type().HasTrait(trait) {
			return plain(left, b)
		}
		return nil
	}
}

// compare returns -1, 0 or 1, or an error if two values have no order.
func compare(a, b ref.Val) ref.Val {
	if order, ok := compareLarge(a, b); ok {
		return types.Int(order)
	}
	if isBig(a) {
		return types.MaybeNoSuchOverloadErr(b)
	}
	if comparer, ok := a.(traits.Comparer); ok {
		return comparer.Compare(b)
	}
	return types.NewErr("a %s has no order", a.Type().TypeName())
}

// equal reports whether two values are equal. It compares the numbers in them exactly.
func equal(a, b ref.Val) ref.Val {
	if order, ok := compareLarge(a, b); ok || isBig(a) {
		return types.Bool(ok && order == 0)
	}
	switch a := a.(type) {
	case unordered: // has its own comparison
	case traits.Lister:
		other, ok := b.(traits.Lister)
		return types.Bool(ok && a.Size() == other.Size() &&
			slices.EqualFunc(items(a), items(other), func(x, y ref.Val) bool { return equal(x, y) != types.False }))
	case traits.Mapper:
		other, ok := b.(traits.Mapper)
		return types.Bool(ok && a.Size() == other.Size() && hasEntries(other, a))
	case *types.Optional:
		if other, ok := b.(*types.Optional); ok && a.HasValue() && other.HasValue() {
			return equal(a.GetValue(), other.GetValue())
		}
	}
	return types.Equal(a, b)
}

// hasEntries reports whether a map has all entries of another one.
func hasEntries(m, wanted traits.Mapper) bool {
	for it := wanted.Iterator(); it.HasNext() == types.True; {
		key := it.Next()
		if value, found := m.Find(key); !found || equal(wanted.Get(key), value) == types.False {
			return false
		}
	}
	return true
}

// contains reports whether a list has an item, or a map a key. It returns nil for any other value.
func contains(in, item ref.Val) ref.Val {
	switch in := in.(type) {
	case traits.Lister:
		for it := in.Iterator(); it.HasNext() == types.True; {
			if equal(item, it.Next()) == types.True {
				return types.True
			}
		}
		return types.False
	case traits.Container:
		return in.Contains(item)
	}
	return nil
}

// withExactOperators replaces a step of a program if it calls one of the exactOperators, or a function with a zone.
func withExactOperators(step interpreter.InterpretableV2) (interpreter.InterpretableV2, error) {
	call, ok := step.(interpreter.InterpretableCall)
	if !ok {
		return step, nil
	}
	args, apply := call.Args(), exactOperators[call.Function()]
	if len(args) == 2 && slices.Contains(zonedFunctions, call.Function()) {
		apply = inZone(call.Function())
	}
	if apply == nil {
		return step, nil
	}
	return &exactCall{call, args[0], args[1], apply}, nil
}

// exactCall calls an operator. It costs the same fuel as the call that it replaces.
type exactCall struct {
	interpreter.InterpretableCall
	left, right interpreter.InterpretableV2
	apply       operator
}

// OverloadID implements interpreter.InterpretableCall. It hides a constant list of large numbers from the optimizer, which
// would round them for a hash table.
func (c *exactCall) OverloadID() string {
	id := c.InterpretableCall.OverloadID()
	if list, ok := c.right.(interpreter.InterpretableConst); ok && id == overloads.InList && slices.ContainsFunc(items(list.Value()), isLarge) {
		return ""
	}
	return id
}

// Eval implements interpreter.Interpretable.
func (c *exactCall) Eval(values interpreter.Activation) ref.Val {
	return interpreter.EvalActivation(values, c.Exec)
}

// Exec implements interpreter.InterpretableV2.
func (c *exactCall) Exec(frame *interpreter.ExecutionFrame) ref.Val {
	a, b := c.left.Exec(frame), ref.Val(types.NullValue)
	result := a
	if !types.IsError(a) {
		b = c.right.Exec(frame)
		result = b
	}
	if !types.IsError(result) {
		result = c.apply(a, b)
	} else if name := c.Function(); name != operators.Equals && name != operators.NotEquals {
		return result // the library charges only these two after an error
	}
	if result == nil {
		result = types.NewErr("no such overload: %s", c.Function())
	}
	if costs := frame.CostTracker(); costs != nil {
		costs.EvalBinary(frame, c.ID(), c, a, b, result)
	}
	return result
}
