// Package expression checks writes with expressions in the Common Expression Language: those of a rule, and the
// x-kubernetes-validations of a schema.
//
// An expression is evaluated for each operation. Data that an operation does not have, such as the old data of a create, is
// absent. Absent data spreads through the expression as an error does, so `false && old.x` is still false. If the result
// is absent, the expression does not apply, and the operation is accepted. Any other error refuses it.
//
// A message cannot change a verdict: it has fuel of its own, and quotes only nodes that an expression has read.
package expression

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
	"cel.dev/cel-go/interpreter"

	"github.com/grove-coordination/grove/sdk"
)

// MaxFuel is the most that a rule without a module may ask for, and the most that reads make of the default.
const MaxFuel = 100_000_000

const (
	readGain    = 10         // times its price, a read adds to the default fuel
	defaultFuel = 10_000_000 // of one write, in CEL's units of cost
	maxChecks   = 64         // of a rule
)

// Config describes a rule with expressions. It has Text or Checks.
type Config struct {
	Text    string
	Message string // the reason when Text is false, as it stands; "": the expression itself
	Checks  []Check
	Params  bool                                // the operations come with parameters
	Objects bool                                // only an object has optional fields: to ask another value for one is an error
	Ratchet bool                                // a check spares data whose fields the write does not change
	Parse   func(data []byte) (any, error)      // returns a value as schema.ParseJSON does
	Parses  func(path string, level7 bool) bool // reports whether Parse is also for another node; nil: for none
	Fuel    uint64                              // 0: the default
}

// Expression holds the compiled expressions of a rule. Many goroutines may use it at once.
type Expression struct {
	parse  func(data []byte) (any, error)
	parses func(path string, level7 bool) bool
	fuel   uint64
	grows  bool // see tank
	checks []*check
	reads  string

	enforced, warned needs // of the checks that refuse, and of those that only warn
}

// needs says which nodes the server must read for some checks.
type needs struct{ old, params bool }

// Compile compiles the expressions and checks their cost. The error is one line that names the place of the mistake.
func Compile(c Config) (*Expression, error) {
	e := &Expression{parse: c.Parse, parses: c.Parses, fuel: cmp.Or(c.Fuel, defaultFuel), grows: c.Fuel == 0, reads: "none"}
	c.Fuel = e.fuel
	checks := c.Checks
	if c.Text != "" {
		checks = []Check{{CEL: c.Text, Message: c.Message}}
	}
	if len(checks) > maxChecks {
		return nil, fmt.Errorf("the rule has %d checks, and at most %d are allowed", len(checks), maxChecks)
	}
	var old, tree, params bool
	for i, each := range checks {
		compiled, err := compileCheck(each, c)
		if err != nil && len(checks) > 1 {
			err = fmt.Errorf("check %d: %w", i+1, err)
		}
		if err != nil {
			return nil, err
		}
		e.checks = append(e.checks, compiled)
		n := &e.enforced
		if compiled.warn {
			n = &e.warned
		}
		n.old, n.params = n.old || compiled.readsOld || compiled.readsTree, n.params || compiled.readsParams
		old, tree, params = old || compiled.readsOld, tree || compiled.readsTree, params || compiled.readsParams
	}
	switch {
	case c.Params && !params:
		return nil, errors.New("the rule has the key params, and no expression uses the variable params")
	case tree:
		e.reads = "tree"
	case old:
		e.reads = "old"
	}
	return e, nil
}

// Reads returns what the expressions must see besides the write: none, old or tree.
func (e *Expression) Reads() string { return e.reads }

// ReadsOnlyToWarn reports whether only checks that warn need the old nodes, and whether only they need the parameters.
func (e *Expression) ReadsOnlyToWarn() (old, params bool) {
	return e.warned.old && !e.enforced.old, e.warned.params && !e.enforced.params
}

// Judge returns the cost of a write, and a *sdk.Rejection if an expression refuses one of its operations. The checks that
// only warn run last and have fuel of their own, so they change no verdict.
func (e *Expression) Judge(write *sdk.Write) (cost uint64, err error) {
	v := &variables{write: write, parse: e.parse, parses: e.parses, tank: tank{limit: e.fuel, grows: e.grows}}
	v.unknown = unknownOf(write)
	rejection := e.run(v, false)
	v.tank.tell(write)
	if rejection != nil {
		return v.tank.used, rejection
	}
	if !slices.ContainsFunc(e.checks, func(c *check) bool { return c.warn }) {
		return v.tank.used, nil
	}
	if l, ok := write.Listener.(interface{ BeginWarnings() }); ok {
		l.BeginWarnings()
	}
	cost, v.tank.used = v.tank.used, 0
	if rejection := e.run(v, true); rejection != nil {
		write.Warn(rejection.Op, rejection.Reason)
	}
	v.tank.tell(write)
	return cost + v.tank.used, nil
}

// run runs either the checks that warn or the others, on all operations. It stops at a refusal, or when the fuel ends.
func (e *Expression) run(v *variables, warnings bool) *sdk.Rejection {
	for i := range v.write.Ops {
		if op := &v.write.Ops[i]; op != v.op {
			v.op, v.new, v.old = op, forms{}, forms{}
		}
		warned := false
		for _, c := range e.checks {
			if c.warn != warnings {
				continue
			}
			holds, problem := c.judge(v)
			if v.tank.empty() {
				return v.tank.refusal(i, v.op.Path)
			}
			if holds {
				continue
			}
			reason := v.op.Path + ": " + problem + c.message.render(v)
			if !c.warn {
				return &sdk.Rejection{Op: i, Code: sdk.CodeBadArguments, Reason: reason}
			}
			v.write.Warn(i, reason)
			warned = true
		}
		if c, problem := failsWhateverIsUnknown(v, e.checks, warnings); c != nil && !warned {
			return &sdk.Rejection{Op: i, Code: sdk.CodeBadArguments, Reason: v.op.Path + ": " + problem + c.message.render(v)}
		}
	}
	return nil
}

// tank counts the fuel of one write.
type tank struct {
	used, limit uint64
	grows       bool   // the rule has the default fuel, to which reads add
	largest     uint64 // cost of one evaluation, whose limit does not grow
}

// payRead charges for reading another node. If the tank grows, it gains several times that, to work on what was read.
func (t *tank) payRead(price uint64) {
	t.used += price
	if t.grows {
		t.limit = min(t.limit+readGain*price, MaxFuel)
	}
}

// tell tells the listener of a write about both limits.
func (t *tank) tell(write *sdk.Write) {
	TellFuel(write, t.used, t.limit)
	if t.grows {
		TellFuel(write, t.largest, defaultFuel)
	}
}

// TellFuel tells the listener of a write how much of its fuel the write has used, if the listener has the method Used.
func TellFuel(write *sdk.Write, used, limit uint64) {
	if l, ok := write.Listener.(interface{ Used(string, uint64, uint64) }); ok {
		l.Used("fuel", used, limit)
	}
}

func (t *tank) empty() bool { return t.used > t.limit }

// evaluate runs a program, and adds its cost.
func (t *tank) evaluate(program cel.Program, values interpreter.Activation) (ref.Val, error) {
	result, details, err := program.Eval(values)
	if used := details.ActualCost(); used != nil {
		t.used, t.largest = t.used+*used, max(t.largest, *used)
	}
	if _, cancelled := errors.AsType[interpreter.EvalCancelledError](err); cancelled {
		if t.grows { // one evaluation keeps its limit, and the refusal names that
			t.limit = defaultFuel
		}
		t.used = max(t.used, t.limit+1)
	}
	return result, err
}

func (t *tank) refusal(op int, path string) *sdk.Rejection {
	return &sdk.Rejection{Op: op, Code: sdk.CodeBadArguments,
		Reason: fmt.Sprintf("%s: checking the write takes more than %d fuel: write less at once, or raise the rule's fuel", path, t.limit)}
}

// problemOf returns the beginning of the reason for a result that is not true. It is "" for false.
func problemOf(result ref.Val, err error) string {
	switch {
	case result == types.False:
		return ""
	case err != nil:
		return err.Error() + ": "
	}
	return fmt.Sprintf("the result is a %s, and not true or false: ", result.Type().TypeName())
}
