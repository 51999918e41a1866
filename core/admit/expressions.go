package admit

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/grove-coordination/grove/core/admit/native/expression"
	"github.com/grove-coordination/grove/sdk"
)

// Check is one of several expressions of a rule.
type Check struct {
	CEL     string `json:"cel"`               // it must be true
	Message string `json:"message,omitempty"` // the reason when it is false; {{ EXPRESSION }} quotes a value
	Warn    bool   `json:"warn,omitempty"`    // the reason is a warning, and the write goes on
}

func (r *Rule) checks() (list []expression.Check) {
	for _, check := range r.Checks {
		list = append(list, expression.Check(check))
	}
	return list
}

// maxParams limits the bytes of the key params, and of the components that are put into it.
const maxParams = 1024

// component matches what stands for a component of the written path in the key params.
var component = regexp.MustCompile(`\{[1-9][0-9]?\}`)

// checkExpressions refuses mistakes in the keys checks and params that show without a compiler.
func (r *Rule) checkExpressions() error {
	switch example := component.ReplaceAllString(r.Params, "x"); {
	case len(r.Checks) > 0 && (r.CEL != "" || r.Message != ""):
		return errors.New("a rule with the key checks cannot have the keys cel and message: make them one of the checks")
	case r.Params == "":
	case r.Kind() == "schema" && len(r.Checks) == 0:
		return errors.New("params: a schema cannot read them, and the rule has no checks")
	case len(r.Params) > maxParams:
		return fmt.Errorf("params: the path has more than %d bytes", maxParams)
	case strings.ContainsAny(example, "{}*"):
		return fmt.Errorf("params: %.200q must name one node; {1} to {99} stand for the components of the written path", r.Params)
	case sdk.ValidatePath(example) != nil:
		return fmt.Errorf("params: %w", sdk.ValidatePath(example))
	}
	return nil
}

// paramsPath returns the node with the parameters for a written path. It reports false if that has too few components.
func paramsPath(pattern, written string) (path string, ok bool) {
	if !strings.Contains(pattern, "{") {
		return pattern, true
	}
	parts, ok := strings.Split(written, "/"), true
	room := maxParams
	path = component.ReplaceAllStringFunc(pattern, func(place string) string {
		n, _ := strconv.Atoi(place[1 : len(place)-1])
		if n < len(parts) && parts[n] != "" && len(parts[n]) <= room {
			room -= len(parts[n])
			return parts[n]
		}
		ok = false
		return place
	})
	return path, ok
}

// showParams gives each operation the node with its parameters, from a state that reads through the view.
func (v *view) showParams(pattern string, state sdk.Tree, write *sdk.Write) {
	nodes := make(map[string]*sdk.Node)
	for i := range write.Ops {
		path, ok := paramsPath(pattern, write.Ops[i].Path)
		if nodes[path] == nil {
			if nodes[path] = new(sdk.Node); ok {
				*nodes[path] = state.Get(path)
			}
		}
		if write.Ops[i].Params, write.Ops[i].ParamsPath = nodes[path], path; v.err != nil {
			v.blame(i)
			return
		}
	}
}

// ReadsAsLevel7 reports whether the rule gets its parameters as they are before the write, and other nodes as JSON or YAML.
func (c *call) ReadsAsLevel7() bool { return c.rule.Level7Reads }

// quotesPrivate reports whether the reason can quote a node that the writer may not read. The author of a module or of a
// fixed message decides that for it, unless the rule has parameters, or the module itself has chosen what it reads.
func (c *call) quotesPrivate() bool {
	r := c.rule
	return (r.Module != "" && r.Reads == "" || len(r.Checks) > 0 || r.Params != "" || r.Strict && r.Schema != nil || r.CEL != "" && r.reads() == ReadsTree) &&
		slices.ContainsFunc(c.view.private, func(acl []sdk.ACL) bool { return !mayRead(c.who, acl) })
}

// hiddenByACL replaces such a reason.
const hiddenByACL = "(hidden: the rule has read a node whose ACL does not let you read it)"
