package rules

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"strconv"
	"strings"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
)

// SetEdition gives a rule an edition, or the newest one for 0. A rule of edition 1 lacks the key, so every release reads it.
func SetEdition(r *admit.Rule, edition int) {
	r.Edition = cmp.Or(edition, admit.NewestEdition)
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
	if outdated == "" {
		return nil
	}
	return []string{"the rule " + outdated + ", because the cluster is below feature level 6"}
}

// KeepEdition gives a rule edition 1 if it then equals the installed one.
func (in *Installed) KeepEdition(r *Named) {
	earlier := r.Rule
	SetEdition(&earlier, 1)
	data, err := json.Marshal(earlier)
	if err == nil && bytes.Equal(Meaning(data), Meaning(in.Data(r.Name))) {
		r.Rule = earlier
	}
}
