package validator

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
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

// installed holds the rules of one space, or those of no space, as a command has read them.
type installed struct {
	space  string              // see spacePrefix
	nodes  map[string]ruleNode // by their names without the space
	others int                 // the number of rules that belong elsewhere
	zxid   int64               // the nodes have all changes up to this one
}

// chooseSpace returns the prefix of a command's rules: that of --space, or of the one space that the user owns.
func chooseSpace(ctx context.Context, c *client.Client, flag string) (string, error) {
	if flag == "" {
		return fullName(ctx, c, "")
	}
	if _, err := parse.Name(flag); err != nil {
		return "", cli.UsageError(fmt.Errorf("--space: %w", err))
	}
	return flag + admit.SpaceMark, nil
}

func readInstalled(ctx context.Context, c *client.Client, space string) (*installed, error) {
	defer timeout.Pause(ctx)()
	in := &installed{space: space, nodes: map[string]ruleNode{}}
	var names []string
	err := timeout.Step(ctx, func(ctx context.Context) (err error) {
		if err = c.Sync(ctx, "/"); err == nil {
			in.zxid = c.LastZxid()
			names, _, err = c.Children(ctx, rulesRoot)
		}
		return err
	})
	if err != nil && !errors.Is(err, sdk.CodeNoNode) {
		return nil, err
	}
	for _, name := range names {
		if spacePrefix(name) != space {
			in.others++
			continue
		}
		err := timeout.Step(ctx, func(ctx context.Context) error {
			data, stat, err := c.Get(ctx, rule{Name: name}.path())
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

func (in *installed) names() []string { return slices.Sorted(maps.Keys(in.nodes)) }

func (in *installed) path(name string) string { return rule{Name: in.space + name}.path() }

// equal reports whether no client has changed the rules between two reads.
func (in *installed) equal(later *installed) bool {
	return maps.EqualFunc(in.nodes, later.nodes, func(a, b ruleNode) bool { return a.stat.Mzxid == b.stat.Mzxid })
}

// noteOthers tells the user that the command leaves some rules out.
func (in *installed) noteOthers(out *cli.Output) {
	if in.space == "" && in.others > 0 {
		fmt.Fprintf(out.Stderr, "note: the %d rules of spaces are left out: each space has its own folder, with --space NAME\n", in.others)
	}
}

// plan holds the difference between the installed rules and those of a folder. All names are without the space.
type plan struct {
	Added     []string `json:"added"`
	Changed   []string `json:"changed"`
	Removed   []string `json:"removed"`
	Unchanged []string `json:"unchanged"`

	from    *installed
	rules   []*fileRule
	written map[string][]byte // the JSON of the added and the changed rules
}

func newPlan(from *installed, rules []*fileRule) (*plan, error) {
	p := &plan{Added: []string{}, Changed: []string{}, Unchanged: []string{}, from: from, rules: rules, written: map[string][]byte{}}
	p.Removed = append([]string{}, from.names()...)
	for _, r := range rules {
		data, err := json.Marshal(r.Rule)
		if err != nil {
			return nil, err
		}
		p.Removed = slices.DeleteFunc(p.Removed, func(name string) bool { return name == r.Name })
		switch node, exists := from.nodes[r.Name]; {
		case !exists:
			p.Added, p.written[r.Name] = append(p.Added, r.Name), data
		case bytes.Equal(meaning(node.data), meaning(data)):
			p.Unchanged = append(p.Unchanged, r.Name)
		default:
			p.Changed, p.written[r.Name] = append(p.Changed, r.Name), data
		}
	}
	return p, nil
}

func (p *plan) writes(r *fileRule) bool { return p.written[r.Name] != nil }

func (p *plan) isEmpty() bool { return len(p.written)+len(p.Removed) == 0 }

// removesAll reports whether the folder has none of the installed rules, as a wrong one would.
func (p *plan) removesAll() bool { return len(p.Removed) > 0 && len(p.Removed) == len(p.from.nodes) }

// lines returns a line for each rule that the plan touches.
func (p *plan) lines() (lines []string) {
	for i, names := range [][]string{p.Added, p.Changed, p.Removed} {
		for _, name := range names {
			lines = append(lines, [...]string{"add ", "change ", "remove "}[i]+p.from.space+name)
		}
	}
	return lines
}
