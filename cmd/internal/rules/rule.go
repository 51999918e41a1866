package rules

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// Named holds the data of a rule node, and the node's name.
type Named struct {
	Name string `json:"name,omitempty"`
	admit.Rule
}

// usesModule reports whether the rule names the module, as its current or its previous one.
func (r Named) usesModule(digest string) bool { return digest == r.Module || digest == r.Previous }

// Path returns the path of the rule's node.
func (r Named) Path() string { return sdk.JoinPath(admit.RulesRoot, r.Name) }

// Read reads the rule with this name, whichever program wrote it.
func Read(ctx context.Context, c *client.Client, name string) (Named, error) {
	r := Named{Name: name}
	data, _, err := c.Get(ctx, r.Path())
	if err != nil {
		return r, err
	}
	if err := json.Unmarshal(data, &r); err != nil {
		return r, fmt.Errorf("rule %s: %w", r.Path(), err)
	}
	r.Name = name
	return r, nil
}

// ReadAll reads all rules, in the order in which they run. It skips a rule that another client deletes at the same time.
// A guest of a space does not get the private rules of other users.
func ReadAll(ctx context.Context, c *client.Client) ([]Named, error) {
	return readAll(ctx, c, func(string) bool { return isGuest(ctx, c) })
}

// readAll is ReadAll. It fails at a rule that the client may not read, unless skips returns true for its name.
func readAll(ctx context.Context, c *client.Client, skips func(name string) bool) ([]Named, error) {
	names, _, err := c.Children(ctx, admit.RulesRoot)
	if errors.Is(err, sdk.CodeNoNode) {
		return nil, nil // no rule was ever installed
	}
	if err != nil {
		return nil, err
	}
	var rules []Named
	for _, name := range names {
		r, err := Read(ctx, c, name)
		switch {
		case errors.Is(err, sdk.CodeNoNode), errors.Is(err, sdk.CodeNoAuth) && skips(name):
		case err != nil:
			return nil, err
		default:
			rules = append(rules, r)
		}
	}
	slices.SortFunc(rules, func(a, b Named) int {
		return cmp.Or(cmp.Compare(SpacePrefix(a.Name), SpacePrefix(b.Name)), cmp.Compare(a.Order, b.Order), cmp.Compare(a.Name, b.Name))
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

// AllChecks returns the expressions of a rule, under whichever key it has them.
func (r Named) AllChecks() []admit.Check {
	if r.CEL != "" {
		return []admit.Check{{CEL: r.CEL, Message: r.Message}}
	}
	return r.Checks
}

// isRule reports whether the data of a node is a rule.
func isRule(data []byte) bool { return json.Unmarshal(data, new(Named)) == nil }
