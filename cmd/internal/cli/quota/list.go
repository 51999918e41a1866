package quota

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/client"
)

// report is one quota as 'grove quota list' prints it.
type report struct {
	Path  string `json:"path"`
	Nodes usage  `json:"nodes"`
	Data  usage  `json:"data"`
	Total usage  `json:"total"`
	Space string `json:"space,omitempty"` // set for the quota of a space
}

// usage is one count of a quota. A number is nil if the quota does not have it.
type usage struct {
	Used *int64 `json:"used,omitempty"`
	Hard *int64 `json:"limit,omitempty"`
	Soft *int64 `json:"soft_limit,omitempty"`
}

// String returns a text such as "12 of 100".
func (u usage) String() string {
	text := "-"
	if u.Used != nil {
		text = fmt.Sprint(*u.Used)
	}
	if u.Hard != nil {
		text += fmt.Sprint(" of ", *u.Hard)
	}
	if u.Soft != nil {
		text += fmt.Sprintf(" (soft: %d)", *u.Soft)
	}
	return text
}

func (n numbers) get(key string) *int64 {
	if number, ok := n[key]; ok {
		return &number
	}
	return nil
}

func listCommand(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use: "list", Short: "Print the quotas of subtrees and spaces, and how much of each is used", Args: cli.RangeArgs(0, 0),
		RunE: env.Action(func(ctx context.Context, c *client.Client, _ []string) error {
			reports, err := list(ctx, c)
			subtrees := len(reports)
			if err == nil {
				reports, err = appendSpaces(ctx, c, reports)
			}
			if err == nil {
				err = warnIfSoft(ctx, env.Out, c)
			}
			switch {
			case err != nil:
				return err
			case env.Out.JSON:
				return env.Out.PrintJSON(reports)
			}
			heading := []string{"PATH", "NODES", "DATA", "TOTAL"}
			if len(reports) > subtrees {
				heading = append(heading, "SPACE")
			}
			return env.Out.PrintTable(strings.Join(heading, "\t"), func(row func(...any)) {
				for _, r := range reports {
					row([]any{r.Path, r.Nodes, r.Data, r.Total, cmp.Or(r.Space, "-")}[:len(heading)]...)
				}
			})
		}),
	}
	cmd.Flags().Bool("spaces", false, "has no effect: the list always has the quotas of spaces")
	return cmd
}

// appendSpaces adds the quotas of the spaces that the user may see.
func appendSpaces(ctx context.Context, c *client.Client, reports []report) ([]report, error) {
	reply, err := access.Do(ctx, c, access.Request{Do: access.ListSpaces})
	if code, answered := errors.AsType[sdk.Code](err); answered && code != sdk.CodeConnectionLoss && code != sdk.CodeSessionExpired {
		return reports, nil // the user has no account, or the server has no spaces
	}
	for _, s := range reply.Spaces {
		if s.MaxNodes != 0 || s.MaxBytes != 0 {
			used, limits := numbers{"nodes": s.Nodes, "bytes": s.Bytes}, numbers{"nodes": s.MaxNodes, "bytes": s.MaxBytes}
			maps.DeleteFunc(used, func(string, int64) bool { return s.HidesUse })
			maps.DeleteFunc(limits, func(_ string, limit int64) bool { return limit == 0 })
			use := func(key string) usage { return usage{Used: used.get(key), Hard: limits.get(key)} }
			reports = append(reports, report{Path: s.Path, Nodes: use("nodes"), Total: use("bytes"), Space: s.Name})
		}
	}
	return reports, err
}

// list returns all quotas in the order of their paths. It skips a quota that another client deletes meanwhile.
func list(ctx context.Context, c *client.Client) ([]report, error) {
	reports := []report{}
	for queue := []string{root}; len(queue) > 0; queue = queue[1:] {
		names, _, err := c.Children(ctx, queue[0])
		if queue[0] != root && slices.Contains(names, limitsName) {
			var r report
			if r, err = read(ctx, c, strings.TrimPrefix(queue[0], root)); err == nil {
				reports = append(reports, r)
			}
		}
		if err != nil && !errors.Is(err, sdk.CodeNoNode) {
			return nil, err
		}
		for _, name := range names {
			if name != limitsName && name != statsName {
				queue = append(queue, queue[0]+"/"+name)
			}
		}
	}
	slices.SortFunc(reports, func(a, b report) int { return strings.Compare(a.Path, b.Path) })
	return reports, nil
}

func read(ctx context.Context, c *client.Client, path string) (report, error) {
	text, _, err := c.Get(ctx, root+path+"/"+limitsName)
	if err != nil {
		return report{}, err
	}
	limits := parseNumbers(text)
	if text, _, err = c.Get(ctx, root+path+"/"+statsName); err != nil && !errors.Is(err, sdk.CodeNoNode) {
		return report{}, err
	}
	used := parseNumbers(text)
	return report{
		Path:  path,
		Nodes: usage{used.get("count"), limits.get("countHardLimit"), limits.get("count")},
		Data:  usage{used.get("bytes"), limits.get("byteHardLimit"), limits.get("bytes")},
		Total: usage{Used: used.get("total"), Hard: limits.get("totalHardLimit")},
	}, nil
}
