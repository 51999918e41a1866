package rules

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"strconv"
	"strings"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
)

// defaultEdition returns the edition of a new rule whose author names none. A module is a program that may have been written
// for an earlier release, so it gets a later edition only on request.
func defaultEdition(r *admit.Rule) int {
	if r.Kind() == "module" {
		return 1
	}
	return admit.NewestEdition
}

// keepModuleEdition gives a rule the edition of the one that it replaces, if both have a module.
func keepModuleEdition(r, was *admit.Rule) {
	if r.Module != "" && was.Module != "" {
		r.Edition = was.Edition
	}
}

// SetEdition gives a rule an edition, or its default for 0. A rule of edition 1 lacks the key, so every release reads it.
func SetEdition(r *admit.Rule, edition int) {
	r.Edition = cmp.Or(edition, defaultEdition(r))
	if r.Edition == 1 {
		r.Edition = 0
	}
}

// editionOrNil returns the value of a rule's key edition.
func editionOrNil(r *admit.Rule) json.RawMessage {
	if r.Edition == 0 {
		return nil
	}
	return json.RawMessage(strconv.Itoa(r.Edition))
}

// LacksEditions reports whether a cluster has refused a rule for the key edition. Releases before 0.3.0 give no reason, so
// it also reports true for a refusal without one.
func LacksEditions(err error) bool {
	refusal, explained := errors.AsType[*sdk.Refusal](err)
	if !explained {
		return errors.Is(err, sdk.CodeBadArguments)
	}
	return NeedsLevel(err) && strings.Contains(refusal.Reason, "the key edition") || strings.Contains(refusal.Reason, `unknown field "edition"`)
}

// LowerEdition gives a rule edition 1, for a cluster that has no other. It returns a warning if that matters.
func LowerEdition(r *admit.Rule) (warnings []string) {
	SetEdition(r, 1)
	outdated := r.Outdated(admit.UsualKeyRoot)
	if outdated == "" || defaultEdition(r) == 1 {
		return nil
	}
	return []string{"the rule " + outdated + ", because the cluster is below feature level 6"}
}

// EditionWarning returns how the verdicts of a rule differ from those of release 0.5.0, or "". It is for a rule whose
// author has named no edition. The caller adds how to name an edition.
func EditionWarning(ctx context.Context, server Requester, r *admit.Rule) string {
	if r.Edition < 2 || r.Module != "" {
		return ""
	}
	outdated := r.Outdated(keyRoots(ctx, server, r.Paths)...)
	if outdated == "" {
		return ""
	}
	return "the rule gets edition 2, which changes verdicts. Only edition 1 " + outdated
}

// Edition returns the key edition of an installed rule, or 0.
func (in *Installed) Edition(name string) int {
	var r admit.Rule
	_ = json.Unmarshal(in.Data(name), &r) // a missing or broken rule has no edition
	return r.Edition
}

// KeepEdition gives a rule edition 1 if it then equals the installed one. A module keeps the installed edition.
func (in *Installed) KeepEdition(r *Named) {
	var was admit.Rule
	_ = json.Unmarshal(in.Data(r.Name), &was) // a missing or broken rule has no edition to keep
	keepModuleEdition(&r.Rule, &was)
	earlier := r.Rule
	SetEdition(&earlier, 1)
	data, err := json.Marshal(earlier)
	if err == nil && bytes.Equal(Meaning(data), Meaning(in.Data(r.Name))) {
		r.Rule = earlier
	}
}
