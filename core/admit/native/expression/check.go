package expression

import (
	"errors"
	"fmt"
	"strings"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/types"

	"github.com/grove-coordination/grove/sdk"
)

// Check is one of several expressions of a rule.
type Check struct {
	CEL     string
	Message string // {{ EXPRESSION }} quotes a value; "": the expression itself
	Warn    bool   // the reason is a warning
}

// check is a compiled Check.
type check struct {
	program  cel.Program
	lenient  cel.Program // in which an absent operand of && or || hides no error of the other one
	branches branchProgram
	message  message
	warn     bool
	fields   fields // for a ratchet; nil: the check spares nothing
	once     bool   // it has the same result for all children of a node that have the same parameters

	readsOld, readsTree, readsParams bool // it or its message
	readsCaller                      bool
}

var (
	oldVariables  = []string{"old", "oldText", "oldBytes"}
	treeVariables = []string{"before", "after"}
)

func compileCheck(from Check, rule Config) (c *check, err error) {
	if strings.TrimSpace(from.CEL) == "" && rule.Text == "" {
		return nil, errors.New("the expression is empty")
	}
	var s *source
	if rule.Text != "" {
		s, err = level3.check(from.CEL, cel.BoolType)
	}
	if s == nil || err != nil {
		if s, err = level4.check(from.CEL, cel.BoolType); err != nil {
			return nil, err
		}
	}
	if err := checkCost(s.env, s.checked, rule.Fuel); err != nil {
		return nil, err
	}
	c = &check{warn: from.Warn, readsTree: s.usesAny(treeVariables...), readsParams: s.uses["params"], readsCaller: s.uses["caller"]}
	c.once = c.readsTree && !s.usesAny("op", "path", "name", "new", "newText", "newBytes") && !s.usesAny(oldVariables...)
	if rule.Objects {
		s.objects = findObjects(s.checked.NativeRep())
	}
	if rule.Ratchet {
		c.fields = fieldsOf(s)
	}
	c.readsOld = s.usesAny(oldVariables...) || c.fields != nil
	switch {
	case from.Message == "":
		c.message = defaultMessage(from.CEL, s.uses["caller"])
	case rule.Text != "":
		c.message = message{{text: from.Message}}
	default:
		if c.message, err = compileMessage(from.Message, c.quotes); err != nil {
			return nil, fmt.Errorf("message: %w", err)
		}
	}
	if c.readsParams && !rule.Params {
		return nil, errors.New("the variable params needs the key params: name their node with --params")
	}
	if c.program, err = s.plan(rule.Fuel, nil); err != nil {
		return nil, err
	}
	c.branches = s.planBranches(rule.Fuel, nil)
	c.lenient, err = s.plan(rule.Fuel, skipAbsent)
	return c, err
}

// quotes notes what an expression in the message reads.
func (c *check) quotes(s *source) error {
	if s.usesAny(treeVariables...) && !c.readsTree {
		return errors.New("a message can quote only nodes that its check reads")
	}
	c.readsOld, c.readsParams = c.readsOld || s.usesAny(oldVariables...), c.readsParams || s.uses["params"]
	return nil
}

// family names the operations of a write for which a check needs to run once.
type family struct {
	check          *check
	parent, params string
}

// judge reports whether the current operation passes. If not, it returns what the reason says before the message.
func (c *check) judge(v *variables) (holds bool, problem string) {
	if c.once {
		parent, _ := sdk.SplitPath(v.op.Path)
		key, judged := family{c, parent, v.op.ParamsPath}, v.others().judged
		if judged[key] {
			return true, ""
		}
		judged[key] = true
	}
	result, err := v.tank.evaluate(c.program, v)
	if err != nil && c.readsCaller && v.unknown.Caller { // for some callers, the error may not count
		return true, ""
	}
	if errors.Is(err, errAbsent) { // CEL reports only the first error
		if _, hidden := v.tank.evaluate(c.lenient, v); hidden != nil {
			err = hidden
		}
	}
	if result == types.True || errors.Is(err, errAbsent) || c.fields != nil && c.fields.unchanged(v) {
		return true, ""
	}
	return false, problemOf(result, err)
}
