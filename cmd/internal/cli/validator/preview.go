package validator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/rogpeppe/go-internal/diff"

	"github.com/grove-coordination/grove/cmd/internal/rules"
	"github.com/grove-coordination/grove/cmd/internal/rules/rehearse"
	"github.com/grove-coordination/grove/cmd/internal/rules/rulefolder"
	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/core/admit"
)

// maxFindings limits the nodes that a preview lists for one rule.
const maxFindings = 100

// preview holds what apply --dry-run shows besides the plan.
type preview struct {
	Diff  string     `json:"diff"`
	Scans []ruleScan `json:"scans"`

	err error // of the first scan that has not ended
}

// ruleScan holds what a new or changed rule says of the existing nodes.
type ruleScan struct {
	Rule string     `json:"rule"`
	Mode admit.Mode `json:"mode"`
	rehearse.Count
	Findings []rehearse.Finding `json:"findings"`
}

func newPreview(ctx context.Context, nodes rehearse.Source, around rehearse.Config, p *rules.Plan, folder []*fileRule) *preview {
	defer timeout.Pause(ctx)()
	v := &preview{Scans: []ruleScan{}}
	for _, name := range slices.Concat(p.Added, p.Changed, p.Removed) {
		v.Diff += difference(name, p.From.Data(name), p.Written(name))
	}
	for _, r := range folder {
		if p.Written(r.Name) == nil || r.Mode == admit.Off {
			continue
		}
		s := ruleScan{Rule: p.From.Space + r.Name, Mode: r.Mode, Findings: []rehearse.Finding{}}
		if err := s.run(ctx, nodes, withRule(around, r.Rule, r.Code)); err != nil {
			v.err = cmp.Or(v.err, fmt.Errorf("%s: cannot check all existing nodes: %w", r.file, err))
		}
		v.Scans = append(v.Scans, s)
	}
	return v
}

// difference returns the lines in which the files of two rules differ. If one of them is nil, it leaves out the schema and
// the settings of the other.
func difference(name string, before, after []byte) string {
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
		_, lines, _ := strings.Cut(string(diff.Diff("installed/"+file, old, "folder/"+file, next)), "\n")
		all.WriteString(lines)
	}
	return all.String()
}

func (s *ruleScan) run(ctx context.Context, nodes rehearse.Source, cfg rehearse.Config) error {
	rule, err := openLocal(ctx, cfg)
	if err != nil {
		return err
	}
	s.Count, err = rule.Scan(ctx, nodes, "/", func(f rehearse.Finding) error {
		if len(s.Findings) < maxFindings {
			s.Findings = append(s.Findings, f)
		}
		return nil
	})
	return errors.Join(err, rule.close())
}

func (v *preview) lines() (lines []string) {
	for line := range strings.Lines(v.Diff) {
		lines = append(lines, strings.TrimSuffix(line, "\n"))
	}
	for _, s := range v.Scans {
		for _, f := range s.Findings {
			verb := "refuse"
			if f.Warning || s.Mode == admit.Warn {
				verb = "warn of"
			} else if s.Mode == admit.Audit {
				verb = "record"
			}
			lines = append(lines, fmt.Sprintf("%s would %s %s: %s", s.Rule, verb, f.Path, oneLine(strings.TrimPrefix(f.Reason, f.Path+": "))))
		}
		lines = append(lines, fmt.Sprintf("%s: %d of %d existing nodes break the rule", s.Rule, s.Refused, s.Judged))
		if s.Undecided > 0 {
			lines = append(lines, fmt.Sprintf("%s: %d are undecided, because their writers or earlier data are not known", s.Rule, s.Undecided))
		}
	}
	return lines
}
