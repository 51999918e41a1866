package expression

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/interpreter"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/validators"
)

// Validations holds the compiled x-kubernetes-validations of a schema. Many goroutines may use it at once.
type Validations struct {
	root              *shape
	parse             func(data []byte) (any, error)
	fuel              uint64
	ratchet, readsOld bool
}

// Reads returns what the expressions must see besides the write: none or old.
func (v *Validations) Reads() string {
	if v.readsOld {
		return "old"
	}
	return "none"
}

// Judge returns the cost of a write, and a *sdk.Rejection if an expression refuses one of its operations.
func (v *Validations) Judge(write *sdk.Write) (cost uint64, err error) {
	w := &walk{ratchet: v.ratchet, unknown: unknownOf(write), tank: tank{limit: v.fuel}}
	defer w.tank.tell(write)
	for i := range write.Ops {
		op := &write.Ops[i]
		if !validators.HasData(op) {
			continue
		}
		data, err := v.parse(op.Data)
		if err != nil {
			return w.tank.used, &sdk.Rejection{Op: i, Code: sdk.CodeBadArguments, Reason: op.Path + ": " + err.Error()}
		}
		root := &place{shape: v.root, self: v.root.typed(withNumbers(data), &w.tank, 0)}
		if v.readsOld && op.Old != nil && len(op.Old.Data) > 0 {
			if data, err := v.parse(op.Old.Data); err == nil { // data from before the rule must not keep a client from repairing it
				root.old = v.root.typed(withNumbers(data), &w.tank, 0)
			}
		}
		if reason := w.visit(root, 0); w.tank.empty() {
			return w.tank.used, w.tank.refusal(i, op.Path)
		} else if reason != "" {
			return w.tank.used, &sdk.Rejection{Op: i, Code: sdk.CodeBadArguments, Reason: op.Path + ": " + reason}
		}
	}
	return w.tank.used, nil
}

// place is a value in the data, and the variables of the expressions there.
type place struct {
	shape     *shape
	self, old any    // old is nil if there is none
	outer     *place // nil at the top
	key       string // in outer
	untracked bool   // it is in a list whose items have no old versions

	optional        bool // oldSelf is an optional value for the current expression
	compared, equal bool // self and old
}

// Parent implements interpreter.Activation.
func (*place) Parent() interpreter.Activation { return nil }

// ResolveName implements interpreter.Activation.
func (p *place) ResolveName(name string) (any, bool) {
	switch {
	case name == "self":
		return p.self, true
	case name != "oldSelf":
		return nil, false
	case !p.optional:
		return p.old, p.old != nil
	case p.old == nil:
		return types.OptionalNone, true
	}
	return types.OptionalOf(types.DefaultTypeAdapter.NativeToValue(p.old)), true
}

func (p *place) pointer() string {
	if p.outer == nil {
		return ""
	}
	return p.outer.pointer() + step(p.key)
}

// walk goes through the data of one write.
type walk struct {
	ratchet bool
	unknown Unknown
	tank    tank
}

// visit returns the reason of the first expression that fails for a value or a part of it, or "".
func (w *walk) visit(p *place, depth int) (reason string) {
	if p.shape == nil || !p.shape.checked || p.self == nil || !w.tank.descend(depth) {
		return ""
	}
	for _, rule := range p.shape.rules {
		if w.tank.used++; w.tank.empty() {
			return ""
		}
		if reason = w.judge(rule, p); reason != "" {
			return reason
		}
	}
	for _, other := range p.shape.also {
		same := *p
		same.shape = other
		if reason = w.visit(&same, depth+1); reason != "" {
			return reason
		}
	}
	if object, ok := p.self.(map[string]any); ok {
		w.tank.used += uint64(len(object))
		old, _ := p.old.(map[string]any)
		for _, key := range slices.Sorted(maps.Keys(object)) {
			inner := &place{shape: p.shape.field(key), self: object[key], old: old[key], outer: p, key: key, untracked: p.untracked}
			if reason = w.visit(inner, depth+1); reason != "" {
				return reason
			}
		}
	}
	return w.visitItems(p, depth)
}

func (w *walk) visitItems(p *place, depth int) (reason string) {
	if p.shape.items == nil || !p.shape.items.checked {
		return ""
	}
	old, tracked := make(map[string]any), p.shape.tracksItems()
	if tracked {
		for _, item := range itemsOf(p.old) {
			w.tank.used++
			old[p.shape.identity(item)] = item
		}
	}
	for i, item := range itemsOf(p.self) {
		inner := &place{shape: p.shape.items, self: item, outer: p, key: strconv.Itoa(i), untracked: p.untracked || !tracked}
		if len(old) > 0 {
			inner.old = old[p.shape.identity(item)]
		}
		if reason = w.visit(inner, depth+1); reason != "" {
			return reason
		}
	}
	return ""
}

// judge returns the reason if an expression fails at a place, or "".
func (w *walk) judge(rule *validation, p *place) string {
	if p.optional = rule.optionalOld; rule.transition && p.old == nil && (!p.optional || w.unknown.Old && !w.failsForAnyOld(rule, p)) {
		return ""
	}
	result, err := w.tank.evaluate(rule.program, p)
	if result == types.True || w.ratchet && !rule.transition && w.unchanged(p) {
		return ""
	}
	message := rule.message
	if rule.computed != nil && result == types.False {
		if text, ok := (&tank{limit: messageFuel}).quote(rule.computed, p); ok && strings.TrimSpace(text) != "" {
			message = text
		}
	}
	reason := rule.prefix + problemOf(result, err) + message
	if pointer := p.pointer() + rule.field; pointer != "" {
		return pointer + ": " + reason
	}
	return reason
}

// failsForAnyOld reports whether an expression fails at a place, whatever oldSelf is.
func (w *walk) failsForAnyOld(rule *validation, p *place) bool {
	unknown := &place{self: p.self, old: types.WrapErr(errUnknown)}
	index, _ := failsInEveryBranch([]branchProgram{rule.branches}, unknown, &w.tank)
	return index >= 0
}

// unchanged reports whether the write keeps a value as it is. An item without an old version is unchanged if its list is.
func (w *walk) unchanged(p *place) bool {
	for p.untracked {
		p = p.outer
	}
	if !p.compared && p.old != nil {
		self := types.DefaultTypeAdapter.NativeToValue(p.self)
		meter{w.tank.limit}.weigh(self, &w.tank.used)
		p.compared, p.equal = true, equal(self, types.DefaultTypeAdapter.NativeToValue(p.old)) == types.True
	}
	return p.equal
}
