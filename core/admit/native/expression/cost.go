package expression

import (
	"cmp"
	"fmt"
	"slices"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/cost"
	"cel.dev/cel-go/common/operators"
	"cel.dev/cel-go/common/overloads"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
	"cel.dev/cel-go/common/types/traits"
)

// assumedSize is the size of every list, map and text of the data for the estimate at install. With the default fuel it
// admits two loops inside each other, and not three.
const assumedSize = 200

// checkCost refuses an expression that can run out of fuel on a small document. Stored rules have passed the first estimate.
func checkCost(env *cel.Env, checked *cel.Ast, fuel uint64) error {
	if checkEstimate(env, checked, smallData{}, fuel) == nil {
		return nil
	}
	return checkEstimate(env, checked, smallParts{}, fuel)
}

func checkEstimate(env *cel.Env, checked *cel.Ast, sizes cost.Estimator, fuel uint64) error {
	estimate, err := env.EstimateCost(checked, sizes)
	if err == nil && estimate.Max > fuel {
		err = fmt.Errorf("with lists of %d entries the expression can take %d fuel, and the rule has %d: nest fewer loops", assumedSize, estimate.Max, fuel)
	}
	return err
}

// smallData implements cost.Estimator.
type smallData struct{}

func (smallData) EstimateSize(cost.AstNode) *cost.SizeEstimate {
	return &cost.SizeEstimate{Max: assumedSize}
}

func (smallData) EstimateCallCost(string, string, *cost.AstNode, []cost.AstNode) *cost.CallEstimate {
	return nil
}

// smallParts also gives the assumed size to what a call takes out of an optional, a list or a map. The library takes that
// size for unlimited, unless it knows the size of the container's values.
type smallParts struct{ smallData }

func (smallParts) EstimateCallCost(_, overload string, target *cost.AstNode, args []cost.AstNode) *cost.CallEstimate {
	part := func(container cost.AstNode) *cost.SizeEstimate {
		return orAssumed(orAssumed(container.ComputedSize()).Elem)
	}
	switch overload {
	case overloads.OptionalOrValueValue:
		return &cost.CallEstimate{ResultSize: larger(part(*target), args[0].ComputedSize())}
	case overloads.OptionalOrOptional:
		return &cost.CallEstimate{ResultSize: larger((*target).ComputedSize(), args[0].ComputedSize())}
	case overloads.Conditional:
		return &cost.CallEstimate{ResultSize: larger(args[1].ComputedSize(), args[2].ComputedSize())}
	case overloads.AddList, overloads.AddString, overloads.AddBytes: // parsed data can be any of these
		a, b := orAssumed(args[0].ComputedSize()), orAssumed(args[1].ComputedSize())
		sum := larger(a, b)
		sum.Max = cost.SafeAdd(a.Max, b.Max)
		return cost.NewCallEstimate(cost.Estimate{Max: 1 + sum.Max/bytesPerUnit}, sum)
	case overloads.OptionalValue:
		return cost.NewCallEstimate(cost.CallCostEstimate, part(*target))
	case overloads.IndexList, overloads.IndexMap:
		return cost.NewCallEstimate(cost.CallCostEstimate, part(args[0]))
	}
	return nil
}

func orAssumed(size *cost.SizeEstimate) *cost.SizeEstimate {
	return cmp.Or(size, &cost.SizeEstimate{Max: assumedSize})
}

// larger returns a size that covers two others. The library's union would let a short default stand for unknown data.
func larger(a, b *cost.SizeEstimate) *cost.SizeEstimate {
	if a == nil && b == nil {
		return nil
	}
	a, b = orAssumed(a), orAssumed(b)
	return &cost.SizeEstimate{Max: max(a.Max, b.Max), Key: larger(a.Key, b.Key), Elem: larger(a.Elem, b.Elem)}
}

// The hidden functions that instrument calls. Both return their argument.
const (
	orderFunction = "@order" // makes a map iterate in the order of its keys
	weighFunction = "@weigh" // costs the size of its argument
)

// insertFunction is the hidden function with which transformMap adds to its result.
const insertFunction = "cel.@mapInsert"

func meterFunctions() []cel.EnvOption {
	t := cel.TypeParamType("T")
	return []cel.EnvOption{
		cel.Function(orderFunction, cel.Overload("order", []*cel.Type{t}, t, cel.UnaryBinding(order))),
		cel.Function(weighFunction, cel.Overload("weigh", []*cel.Type{t}, t, cel.UnaryBinding(func(v ref.Val) ref.Val { return v }))),
	}
}

// orderedMap is a map with a fixed order. Go's random order would make results and costs differ from call to call.
type orderedMap struct {
	traits.Mapper
	keys []ref.Val
}

func (m orderedMap) Iterator() traits.Iterator {
	return types.NewRefValList(types.DefaultTypeAdapter, m.keys).Iterator()
}

func order(value ref.Val) ref.Val {
	m, ok := value.(traits.Mapper)
	if !ok {
		return value
	}
	var keys []ref.Val
	for it := m.Iterator(); it.HasNext() == types.True; {
		keys = append(keys, it.Next())
	}
	slices.SortFunc(keys, func(a, b ref.Val) int {
		if comparer, ok := a.(traits.Comparer); ok && a.Type() == b.Type() {
			order, _ := comparer.Compare(b).(types.Int)
			return int(order)
		}
		return cmp.Compare(a.Type().TypeName(), b.Type().TypeName())
	})
	return orderedMap{m, keys}
}

// meter prices the calls by the sizes of their arguments. The library prices a call as 1 if it does not know their types
// in advance, which it never does for parsed data.
type meter struct{ fuel uint64 }

// bytesPerUnit is the length of a text that costs one unit.
const bytesPerUnit = 10

// CallCost implements cost.ActualCostEstimator.
func (m meter) CallCost(function, _ string, args []ref.Val, result ref.Val) *uint64 {
	price := uint64(1)
	switch function {
	case "matches", "find":
		price += (1 + textSize(args[0])) * (1 + textSize(args[1])*bytesPerUnit/4)
	case "indexOf", "lastIndexOf":
		price += (1 + textSize(args[0])) * (1 + textSize(args[1]))
		if isCollection(args[0]) {
			m.weigh(args[0], &price)
		}
	case "sum", "min", "max", "isSorted":
		m.weigh(args[0], &price)
	case "replace", "join", "format":
		m.weigh(result, &price)
		m.weigh(args[0], &price)
	case insertFunction:
		for _, arg := range args[1:] {
			m.weigh(arg, &price)
		}
	case "sets.contains", "sets.equivalent", "sets.intersects":
		if _, ok := result.(types.Bool); ok {
			price += pairs(args[0], args[1])
		}
		m.weigh(args[0], &price)
		m.weigh(args[1], &price)
	case orderFunction:
		if ordered, ok := result.(orderedMap); ok {
			price += uint64(len(ordered.keys))
		}
	case weighFunction, "split":
		m.weigh(result, &price)
	case operators.In:
		if _, isList := args[1].(traits.Lister); isList {
			m.weigh(args[1], &price)
		}
		m.weigh(args[0], &price)
	case operators.Equals, operators.NotEquals, operators.Add:
		_, accumulates := args[0].(traits.MutableLister)
		if isCollection(args[0]) && isCollection(args[1]) && !accumulates {
			m.weigh(args[0], &price)
			m.weigh(args[1], &price)
		}
		fallthrough
	default:
		for _, arg := range args {
			price += textSize(arg)
		}
	}
	return &price
}

func isCollection(value ref.Val) bool {
	_, iterable := value.(traits.Iterable)
	_, optional := value.(*types.Optional)
	return iterable || optional
}

func textSize(value ref.Val) uint64 {
	switch text := value.(type) {
	case types.String:
		return uint64(len(text) / bytesPerUnit)
	case types.Bytes:
		return uint64(len(text) / bytesPerUnit)
	case bigInt:
		return uint64(text.n.BitLen() / bytesPerUnit)
	}
	return 0
}

// weigh adds the size of a value and of all that it contains to a price. It stops when the price exceeds the fuel.
func (m meter) weigh(value ref.Val, price *uint64) {
	*price += 1 + textSize(value)
	switch value := value.(type) {
	case *types.Optional:
		if value.HasValue() {
			m.weigh(value.GetValue(), price)
		}
	case traits.Iterable:
		mapper, isMap := value.(traits.Mapper)
		for it := value.Iterator(); it.HasNext() == types.True && *price <= m.fuel; {
			item := it.Next()
			if m.weigh(item, price); isMap {
				m.weigh(mapper.Get(item), price)
			}
		}
	}
}
