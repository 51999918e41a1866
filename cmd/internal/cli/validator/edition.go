package validator

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strconv"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/rules"
	"github.com/grove-coordination/grove/cmd/internal/rules/rehearse"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// commitInEdition1 carries out a plan that a cluster below feature level 6 has refused. The cases must hold in that edition.
func (a *application) commitInEdition1(ctx context.Context, env *cli.Env, c *client.Client, refused *rules.Plan,
	cfg rehearse.Config, folder []*fileRule,
) error {
	var lowered []*fileRule
	wanted := make([]rules.Wanted, len(folder))
	for i, r := range folder {
		if !r.hasEdition && refused.Written(r.Name) != nil {
			lowered = append(lowered, r)
			for _, warning := range rules.LowerEdition(&r.Rule) {
				fmt.Fprintf(env.Out.Stderr, "warning: %s: %s\n", r.file, warning)
			}
		}
		wanted[i] = r.Wanted
	}
	_, err := testFolder(ctx, env.Out, cfg, lowered, func(*fileRule) bool { return false }, a.allowWeak)
	if err != nil {
		return err
	}
	p, err := rules.NewPlan(refused.From, wanted)
	if err != nil {
		return err
	}
	return a.commit(ctx, env, c, p)
}

// warnOfEditions names the rules whose verdicts change because a plan gives them the default edition.
func warnOfEditions(ctx context.Context, out *cli.Output, c *client.Client, p *rules.Plan, folder []*fileRule) {
	for _, r := range folder {
		if r.hasEdition || p.From.Edition(r.Name) == r.Edition {
			continue
		}
		warning := rules.EditionWarning(ctx, c, &r.Rule)
		if warning != "" {
			fmt.Fprintf(out.Stderr, "warning: %s: %s. To keep the verdicts of release 0.5.0, as --edition 1 does for install, "+
				"add 'edition: 1' to the file; 'edition: 2' hides this warning\n", r.file, warning)
		}
	}
}

// exportedEdition returns the key edition for the file of a rule, or nil if the rule needs none to keep its verdicts.
func exportedEdition(r *admit.Rule) json.RawMessage {
	if r.Module != "" && r.Edition > 1 {
		return json.RawMessage(strconv.Itoa(r.Edition))
	}
	if r.Module != "" || r.Edition == admit.NewestEdition || r.Outdated(admit.UsualKeyRoot) == "" {
		return nil
	}
	return json.RawMessage("1")
}

// HoldsKeys implements admit.KeyNodes.
func (h *harness) HoldsKeys(path string) bool {
	return sdk.Below(path, cmp.Or(h.keyRoot, admit.UsualKeyRoot))
}
