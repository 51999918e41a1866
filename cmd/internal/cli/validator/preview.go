package validator

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/rules"
	"github.com/grove-coordination/grove/cmd/internal/rules/rehearse"
	"github.com/grove-coordination/grove/cmd/internal/rules/rulefolder"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/shared/textdiff"
)

// preview holds what a dry run shows.
type preview struct {
	Diff  string             `json:"diff"`
	Scans []*rehearse.Impact `json:"scans"`
}

// planDifference returns the lines in which a plan changes the files of the rules.
func planDifference(p *rules.Plan) string {
	var all strings.Builder
	for _, name := range slices.Concat(p.Added, p.Changed, p.Removed) {
		all.WriteString(difference(name, "folder", p.From.Data(name), p.Written(name)))
	}
	return all.String()
}

// surveyAll scans the stored nodes with the rules that a plan writes. The scans share the time limit.
func (f *impactFlags) surveyAll(ctx context.Context, env *cli.Env, c *client.Client, around rehearse.Config, p *rules.Plan,
	folder []*fileRule,
) []*rehearse.Impact {
	impacts, end := []*rehearse.Impact{}, time.Now().Add(f.timeLimit())
	for _, r := range folder {
		if p.Written(r.Name) != nil && r.Mode != admit.Off {
			left := max(time.Until(end), 0).Round(time.Millisecond)
			impacts = append(impacts, impactOf(ctx, env, c, p.From.Space+r.Name, withRule(around, r.Rule, r.Code), left))
		}
	}
	return impacts
}

// difference returns the lines in which the files of two rules differ. If one of them is nil, it leaves out the schema and
// the settings of the other.
func difference(name, label string, before, after []byte) string {
	was, _ := rulefolder.Render(name, rules.Meaning(before), nil) // what is no JSON has no files
	is, _ := rulefolder.Render(name, rules.Meaning(after), nil)
	files := []string{name + rulefolder.Suffix}
	if before != nil && after != nil {
		files = slices.AppendSeq(slices.Collect(maps.Keys(was)), maps.Keys(is))
		slices.Sort(files)
	}
	var all strings.Builder
	for _, file := range slices.Compact(files) {
		old, next := was[file], is[file]
		if file == name+rulefolder.DescriptorsSuffix {
			old, next = []byte(summarizeDescriptors(old)+"\n"), []byte(summarizeDescriptors(next)+"\n")
		}
		_, lines, _ := strings.Cut(textdiff.Unified("installed/"+file, old, label+"/"+file, next), "\n")
		all.WriteString(lines)
	}
	return all.String()
}

// err returns the first reason for which a scan has left nodes out.
func (v *preview) err() error {
	for _, s := range v.Scans {
		if s.Err != nil {
			return fmt.Errorf("%s: cannot check all existing nodes: %w", s.Rule, s.Err)
		}
	}
	return nil
}

// print prints the dry run of a change of one rule.
func (v *preview) print(out *cli.Output) error {
	return cmp.Or(out.PrintList(append(v.lines(), "dry run: nothing is changed"), v), v.err())
}

func (v *preview) lines() (lines []string) {
	for line := range strings.Lines(v.Diff) {
		lines = append(lines, strings.TrimSuffix(line, "\n"))
	}
	for _, s := range v.Scans {
		lines = append(lines, s.Lines()...)
	}
	return lines
}
