package rules

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// ruleNode holds the node of an installed rule.
type ruleNode struct {
	data []byte
	stat sdk.Stat
}

// Installed holds rules of one space, or of no space, as a client has read them.
type Installed struct {
	Space  string              // see [SpacePrefix]
	nodes  map[string]ruleNode // by their names without the space
	Others int                 // the number of rules that belong elsewhere
	zxid   int64               // the nodes have all changes up to this one
	whole  bool                // nodes has all rules of the space, and not only the one that a plan changes
}

// ReadInstalled reads all rules of a space, which [SpacePrefix] names. Each request gets the full timeout.
func ReadInstalled(ctx context.Context, c *client.Client, space string) (*Installed, error) {
	defer timeout.Pause(ctx)()
	in := &Installed{Space: space, whole: true, nodes: map[string]ruleNode{}}
	var names []string
	err := timeout.Step(ctx, func(ctx context.Context) (err error) {
		err = c.Sync(ctx, "/")
		if err == nil {
			in.zxid = c.LastZxid()
			names, _, err = c.Children(ctx, admit.RulesRoot)
		}
		return err
	})
	if err != nil && !errors.Is(err, sdk.CodeNoNode) {
		return nil, err
	}
	for _, name := range names {
		if SpacePrefix(name) != space {
			in.Others++
			continue
		}
		err := timeout.Step(ctx, func(ctx context.Context) error {
			data, stat, err := c.Get(ctx, Named{Name: name}.Path())
			if err == nil {
				in.nodes[name[len(space):]] = ruleNode{data, stat}
			}
			return err
		})
		if err != nil && !errors.Is(err, sdk.CodeNoNode) {
			return nil, err
		}
	}
	return in, nil
}

// Names returns the sorted names of the rules, without the space.
func (in *Installed) Names() []string { return slices.Sorted(maps.Keys(in.nodes)) }

// Data returns the content of a rule's node, or nil if there is none.
func (in *Installed) Data(name string) []byte { return in.nodes[name].data }

// Path returns the path of a rule's node.
func (in *Installed) Path(name string) string { return Named{Name: in.Space + name}.Path() }

// equal reports whether no client has changed the rules between two reads.
func (in *Installed) equal(later *Installed) bool {
	return maps.EqualFunc(in.nodes, later.nodes, func(a, b ruleNode) bool { return a.stat.Mzxid == b.stat.Mzxid })
}
