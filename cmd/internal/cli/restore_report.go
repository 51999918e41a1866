package cli

import (
	"fmt"

	"github.com/grove-coordination/grove/cmd/internal/data/dirimport"
	"github.com/grove-coordination/grove/cmd/internal/data/hotfix"
)

// maxRestoreWarnings limits the warnings that a restore prints as text.
const maxRestoreWarnings = 10

// restoreReport holds what a [SubtreeWriter] prints.
type restoreReport struct {
	ID          string        `json:"plan,omitempty"`
	Steps       []restoreStep `json:"steps"`
	Ephemerals  []string      `json:"ephemerals,omitempty"` // nodes of the source that are left out
	Newer       []string      `json:"newer,omitempty"`
	Unfinished  []string      `json:"unfinished,omitempty"`
	Warnings    []string      `json:"warnings,omitempty"`
	Untried     int           `json:"untried,omitempty"`
	Unprotected []string      `json:"unprotected,omitempty"`

	Conflicts []*hotfix.Conflict `json:"conflicts,omitempty"`

	Refused      []refusedNode `json:"refused,omitempty"`
	Applied      int           `json:"applied,omitempty"` // steps, after a failure
	Written      []restoreStep `json:"written,omitempty"` // those steps
	MoreRefusals bool          `json:"moreRefusals,omitempty"`
}

type restoreStep struct {
	Do   string `json:"do"`
	Path string `json:"path"`
}

type refusedNode struct {
	Path   string `json:"path"`
	Rule   string `json:"refusedBy"`
	Reason string `json:"reason"`
}

// newRestoreReport describes a plan whose import has returned err.
func newRestoreReport(plan *dirimport.Plan, err error) *restoreReport {
	r := &restoreReport{
		Steps: make([]restoreStep, len(plan.Changes)), Newer: plan.Newer, Unfinished: plan.Unfinished, Warnings: plan.Notices,
		Untried: plan.Untried, Unprotected: plan.Unprotected, MoreRefusals: plan.MoreRefusals, Conflicts: plan.Conflicts,
	}
	for i, c := range plan.Changes {
		r.Steps[i] = restoreStep{c.Do, c.Path}
		if c.Rule != "" {
			r.Refused = append(r.Refused, refusedNode{c.Path, c.Rule, c.Reason})
		}
	}
	if err != nil {
		r.Applied = plan.Applied
		r.Written = r.Steps[:plan.Applied]
	}
	return r
}

// notes returns what a command tells its user besides the changes, one line for each.
func (r *restoreReport) notes() (notes []string) {
	note := func(format string, args ...any) { notes = append(notes, fmt.Sprintf(format, args...)) }
	for _, c := range r.Conflicts {
		if c.Overwrite {
			note("overwrite: %s", c)
		} else {
			note("conflict: %s", c)
		}
	}
	if len(r.Ephemerals) > 0 {
		note("%s left out, such as %s: they belong to sessions or leases", counted(len(r.Ephemerals), "ephemeral node"), r.Ephemerals[0])
	}
	if len(r.Newer) > 0 {
		note("%s not in the backup, such as %s: --delete deletes them", counted(len(r.Newer), "node"), r.Newer[0])
	}
	for _, warning := range r.Warnings[:min(len(r.Warnings), maxRestoreWarnings)] {
		note("warning: %s", warning)
	}
	if more := len(r.Warnings) - maxRestoreWarnings; more > 0 {
		note("%s more, which --json lists", counted(more, "warning"))
	}
	if r.Untried > 0 {
		note("%s not tried, because the server would have to apply earlier ones first", counted(r.Untried, "change"))
	}
	return notes
}

func (r *restoreReport) stepLines() []string {
	lines := make([]string, len(r.Steps))
	for i, step := range r.Steps {
		lines[i] = fmt.Sprintf("%-6s %s", step.Do, step.Path)
	}
	return lines
}

func counted(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}
