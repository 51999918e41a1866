package upgradecheck

import (
	"context"
	"encoding/json"

	"github.com/grove-coordination/grove/cmd/internal/doctor"
	"github.com/grove-coordination/grove/cmd/internal/rules"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk/validators/schema"
)

const (
	renewHelp = "grove validator upgrade NAME"
	scanHelp  = "grove validator scan NAME, with the new binary"
)

// ruleSteps lists the kinds of stored rules that need a step.
var ruleSteps = []struct {
	concerns   func(*Cluster, *admit.Rule) bool
	text, help string
}{
	{
		func(c *Cluster, r *admit.Rule) bool { return r.HasOldDefaultReads() && !c.hasNewVitals() },
		"the modules of these rules do not get the old node, so they can accept a write unchecked", renewHelp,
	},
	{
		func(_ *Cluster, r *admit.Rule) bool { return r.Outdated(admit.UsualKeyRoot) != "" },
		"these rules are outdated, and keep the verdicts of an earlier release", "grove validator status NAME, then " + renewHelp,
	},
	{
		func(_ *Cluster, r *admit.Rule) bool { return isFromCRD(r) },
		"these rules from CRDs treat null as Kubernetes does in the new release", scanHelp,
	},
	{
		func(_ *Cluster, r *admit.Rule) bool { return r.Format == "yaml" || r.Format == "yaml-documents" },
		"in the new release, these rules read YAML that has only comments as null, or as an empty list of documents", scanHelp,
	},
}

// checkRules names the rules that need a step.
func checkRules(ctx context.Context, c *Cluster) (found doctor.Findings, err error) {
	session, err := c.fullSession(ctx)
	if err != nil {
		return nil, err
	}
	stored, err := rules.ReadAll(ctx, session)
	if err != nil {
		return nil, err
	}
	for _, step := range ruleSteps {
		var names []string
		for _, r := range stored {
			if r.Mode != admit.Off && step.concerns(c, withDefaults(r)) {
				names = append(names, r.Name)
			}
		}
		if len(names) > 0 {
			found = append(found, warning(step.help, "%s: %s", step.text, list(names)))
		}
	}
	return found, nil
}

// withDefaults returns a rule as a member reads it. Doctor's check of the validators reports a rule that is not valid.
func withDefaults(r rules.Named) *admit.Rule {
	data, _ := json.Marshal(r.Rule) // all parts were JSON
	if parsed, err := admit.ParseRule(r.Name, data); err == nil {
		return parsed
	}
	return new(admit.Rule)
}

func isFromCRD(r *admit.Rule) bool {
	var keywords map[string]any
	_ = json.Unmarshal(r.Schema, &keywords) // a rule without a schema has none
	return keywords[schema.CRDKeyword] == true
}
