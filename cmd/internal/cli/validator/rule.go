package validator

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/access/own"
	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// The tree keeps rules and modules below these nodes.
const (
	rulesRoot   = admit.RulesRoot
	modulesRoot = admit.ModuleRoot
)

// rule holds the data of a rule node, and the node's name.
type rule struct {
	Name string `json:"name,omitempty"`
	admit.Rule
}

// usesModule reports whether the rule names the module, as its current or its previous one.
func (r rule) usesModule(digest string) bool { return digest == r.Module || digest == r.Previous }

func (r rule) path() string { return sdk.JoinPath(rulesRoot, r.Name) }

// write creates the rule, or replaces the one with the same name and returns that. A new rule belongs to the user who
// creates it.
func (r rule) write(ctx context.Context, c *client.Client) (was rule, err error) {
	data, err := json.Marshal(r.Rule)
	if err != nil {
		return was, err
	}
	was, err = changeRule(ctx, c, r.Name, func(s succession, current []byte) ([]byte, error) {
		if json.Unmarshal(current, new(rule)) != nil {
			return data, nil
		}
		return s.replace(current, data)
	})
	if !errors.Is(err, sdk.CodeNoNode) {
		return was, err
	}
	ctx, cancel := whileCompiling(ctx)
	defer cancel()
	return was, own.Create(ctx, c, r.path(), data)
}

// validator describes in a few words what judges the writes.
func (r rule) validator() string {
	switch kind := r.Kind(); kind {
	case "module":
		return fmt.Sprintf("%.12s", r.Module)
	case "builtin":
		return kind + " " + r.Builtin
	default:
		return kind
	}
}

// withDefaults returns the rule with the server's defaults for the values that it leaves out.
func (r rule) withDefaults() rule {
	r.Mode, r.OnError = cmp.Or(r.Mode, admit.Enforce), cmp.Or(r.OnError, "deny")
	r.Reads, r.Super = cmp.Or(r.Reads, admit.ReadsNone), cmp.Or(r.Super, admit.SuperJudged)
	return r
}

// readRule reads the rule with this name, whichever program wrote it.
func readRule(ctx context.Context, c *client.Client, name string) (rule, error) {
	r := rule{Name: name}
	data, _, err := c.Get(ctx, r.path())
	if err != nil {
		return r, err
	}
	if err := json.Unmarshal(data, &r); err != nil {
		return r, fmt.Errorf("rule %s: %w", r.path(), err)
	}
	r.Name = name
	return r, nil
}

// readRules reads all rules, in the order in which they run. It skips a rule that another client deletes at the same time.
func readRules(ctx context.Context, c *client.Client) ([]rule, error) {
	names, _, err := c.Children(ctx, rulesRoot)
	if errors.Is(err, sdk.CodeNoNode) {
		return nil, nil // no rule was ever installed
	}
	if err != nil {
		return nil, err
	}
	var rules []rule
	for _, name := range names {
		r, err := readRule(ctx, c, name)
		switch {
		case errors.Is(err, sdk.CodeNoNode):
		case err != nil:
			return nil, err
		default:
			rules = append(rules, r)
		}
	}
	slices.SortFunc(rules, func(a, b rule) int {
		return cmp.Or(cmp.Compare(spacePrefix(a.Name), spacePrefix(b.Name)), cmp.Compare(a.Order, b.Order), cmp.Compare(a.Name, b.Name))
	})
	return rules, nil
}

// compileTimeout limits how long a command waits for a server to compile a module. The server gives up earlier.
const compileTimeout = 11 * time.Minute

// whileCompiling returns the context for a request that makes the server compile a module. It pauses --timeout.
func whileCompiling(ctx context.Context) (context.Context, context.CancelFunc) {
	resume := timeout.Pause(ctx)
	ctx, cancel := context.WithTimeout(ctx, compileTimeout)
	return ctx, func() {
		cancel()
		resume()
	}
}
