package validator

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strings"

	"github.com/spf13/pflag"

	"github.com/grove-coordination/grove/cmd/internal/rules"
	"github.com/grove-coordination/grove/core/admit"
)

// checkFlags holds --cel, --message and --warning in the order of the command line, and --params.
type checkFlags struct {
	given     []givenFlag
	params    string
	removable bool // an empty --cel removes the expressions of a rule
}

// removesAll reports whether the flags ask for a rule without expressions.
func (c *checkFlags) removesAll() bool {
	return c.removable && len(c.given) == 1 && c.given[0] == givenFlag{name: "cel"}
}

type givenFlag struct{ name, value string }

// checkFlag implements pflag.Value for one of the flags that can be repeated.
type checkFlag struct {
	all  *checkFlags
	name string
}

func (f checkFlag) Type() string { return "stringArray" }

func (f checkFlag) Set(value string) error {
	f.all.given = append(f.all.given, givenFlag{f.name, value})
	return nil
}

// String returns the last value.
func (f checkFlag) String() (value string) {
	for _, flag := range f.all.given {
		if flag.name == f.name {
			value = flag.value
		}
	}
	return value
}

func (c *checkFlags) addFlags(flags *pflag.FlagSet) {
	flags.Var(checkFlag{c, "cel"}, "cel", "`EXPRESSION` in CEL that must be true, such as 'new.replicas <= old.replicas + 2'; can be repeated")
	flags.Var(checkFlag{c, "message"}, "message", "for the --cel before it: `TEXT` that a refused client gets; {{ EXPRESSION }} quotes a value")
	flags.Var(checkFlag{c, "warning"}, "warning", "instead of --message: accept the write, and give its client this `TEXT`")
	flags.StringVar(&c.params, "params", "", "for --cel and --module: `PATH` of the node with parameters; {1}, {2} are components of the written path")
}

// checks pairs each expression with the text behind it. The only text may also stand before the only expression, or alone.
func (c *checkFlags) checks() (list []admit.Check, err error) {
	given, described := c.given, false
	if c.removesAll() {
		return nil, nil
	}
	if len(given) == 1 && given[0].name == "message" {
		return []admit.Check{{Message: given[0].value}}, nil
	}
	if len(given) == 2 && given[0].name != "cel" && given[1].name == "cel" {
		given = []givenFlag{given[1], given[0]}
	}
	for _, flag := range given {
		switch {
		case flag.name == "cel" && flag.value == "":
			return nil, errors.New("--cel is empty")
		case flag.name == "cel":
			list, described = append(list, admit.Check{CEL: flag.value}), false
		case len(list) == 0 || described:
			return nil, fmt.Errorf("--%s %.40q has no --cel of its own before it", flag.name, flag.value)
		default:
			list[len(list)-1].Message, list[len(list)-1].Warn, described = flag.value, flag.name == "warning", true
		}
	}
	return list, nil
}

// addTo adds the keys that the flags set.
func (c *checkFlags) addTo(e rules.Edits, flags *pflag.FlagSet) error {
	if flags.Changed("params") {
		e["params"] = rules.Quote(c.params)
	}
	if c.removesAll() {
		e["cel"] = nil
	}
	switch list, err := c.checks(); {
	case err != nil || len(list) == 0:
		return err
	case list[0].CEL == "":
		e["message"] = rules.Quote(list[0].Message)
	default:
		maps.Copy(e, checkKeys(list, flags.Changed("schema")))
	}
	return nil
}

// checkKeys returns the keys of a rule with these checks. It uses cel and message if they mean the same.
func checkKeys(list []admit.Check, besideSchema bool) rules.Edits {
	if first := list[0]; len(list) == 1 && !besideSchema && !first.Warn && !strings.Contains(first.Message, "{{") {
		return rules.Edits{"cel": rules.Quote(first.CEL), "message": rules.Quote(first.Message), "checks": nil}
	}
	checks, _ := json.Marshal(list) // texts cannot fail
	return rules.Edits{"cel": nil, "message": nil, "checks": checks}
}

// swaps reports whether an upgrade replaces a schema by one expression, or the reverse. It does so if the rule has
// nothing else.
func (c *checkFlags) swaps(was rules.Named, wanted rules.Edits) bool {
	if was.Checks != nil || was.Params != "" || was.Defaults || was.Ratchet {
		return false
	}
	if wanted["schema"] != nil {
		return was.CEL != "" && len(c.given) == 0
	}
	return was.Schema != nil && wanted["cel"] != nil
}

// fit returns the edits of an upgrade for the rule that it changes. Unless the upgrade swaps a schema and an expression, the
// rule keeps the part that the flags do not name, and its only expression keeps its message.
func (c *checkFlags) fit(wanted rules.Edits, flags *pflag.FlagSet, current []byte) (rules.Edits, error) {
	var was rules.Named
	if err := json.Unmarshal(current, &was); err != nil {
		return nil, err
	}
	e, had := maps.Clone(wanted), was.AllChecks()
	if len(had) == 0 && was.Schema == nil || flags.Changed("builtin") || flags.Changed("module") || c.swaps(was, e) {
		return e, nil
	}
	maps.DeleteFunc(e, func(key string, value json.RawMessage) bool {
		return value == nil && !flags.Changed(key) && key != "descriptors" && key != "message_type" // these go with --format
	})
	hasSchema := e["schema"] != nil || was.Schema != nil && !flags.Changed("schema")
	if !hasSchema && !flags.Changed("defaults") {
		e["defaults"] = nil
	}
	list, _ := c.checks() // addTo has checked them
	switch {
	case !hasSchema && (c.removesAll() || len(list)+len(had) == 0):
		return nil, errors.New("the rule would check nothing: 'grove validator remove' removes it")
	case c.removesAll():
		maps.Copy(e, rules.Edits{"cel": nil, "message": nil, "checks": nil, "params": e["params"]})
		return e, nil
	case len(list) == 0 && was.CEL != "" && hasSchema:
		list = had // beside a schema it needs the key checks
	case len(list) == 0, len(had) == 0 && list[0].CEL == "":
		return e, nil
	case len(had) == 0:
	case len(list) == 1 && len(had) > 1:
		return nil, fmt.Errorf("the rule has %d expressions: name all with --cel, or replace the rule with install", len(had))
	case list[0].CEL == "":
		list[0].CEL, list[0].Warn = had[0].CEL, had[0].Warn
	case len(c.given) == 1 && was.CEL != "" && !flags.Changed("schema"):
		return e, nil
	case len(c.given) == 1:
		list[0].Message, list[0].Warn = had[0].Message, had[0].Warn
	}
	maps.Copy(e, checkKeys(list, hasSchema))
	return e, nil
}

// checkFields returns the expressions and the parameters of a rule for printing.
func checkFields(r rules.Named) (lines []field) {
	for _, check := range r.AllChecks() {
		lines = append(lines, field{"cel", check.CEL})
		if check.Warn {
			lines = append(lines, field{"warning", cmp.Or(check.Message, "the expression")})
		} else if check.Message != "" {
			lines = append(lines, field{"message", check.Message})
		}
	}
	if r.Params != "" {
		lines = append(lines, field{"params", r.Params})
	}
	return lines
}
