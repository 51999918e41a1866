package rules

import (
	"bytes"
	"encoding/json"
	"strconv"

	"github.com/grove-coordination/grove/core/admit"
)

// HiddenKeys removes the keys with which the stored format tells a new rule from the rules that keep earlier verdicts.
// Authors do not see them. core/admit/DESIGN.md describes them.
var HiddenKeys = Edits{"edition": nil, "strict": nil, "level7_reads": nil, "reads_chosen": nil}

// Renew gives a rule the meaning of every new rule.
func Renew(r *admit.Rule) {
	_, unlessStrict := r.Weaknesses()
	r.Edition, r.Strict, r.Level7Reads = admit.NewestEdition, len(unlessStrict) > 0, false
}

// IsRenewed reports whether a rule has the meaning of every new rule.
func IsRenewed(r admit.Rule) bool {
	renewed := r
	Renew(&renewed)
	return r.Edition == renewed.Edition && r.Strict == renewed.Strict && !r.Level7Reads
}

// setEdition sets the key edition. The stored format leaves out the value 1.
func setEdition(r *admit.Rule, edition int) {
	r.Edition = edition
	if edition == 1 {
		r.Edition = 0
	}
}

// hiddenKeysOf returns the edits that give a stored rule the hidden keys of r.
func hiddenKeysOf(r *admit.Rule) Edits {
	e := Edits{"edition": nil, "strict": TrueOrNil(r.Strict), "level7_reads": TrueOrNil(r.Level7Reads)}
	if r.Edition != 0 {
		e["edition"] = json.RawMessage(strconv.Itoa(r.Edition))
	}
	return e
}

// ForAuthor returns the rule without the hidden keys, also in the rule before it.
func (r Named) ForAuthor() Named {
	r.Edition, r.Strict, r.Level7Reads, r.ReadsChosen = 0, false, false, false
	if before, err := HiddenKeys.Apply(r.Before); err == nil {
		r.Before = before
	}
	return r
}

// KeepMeaning gives a rule from a file the hidden keys of the installed rule, if they then differ at most in the mode. So a
// file that has not changed changes no verdict. It leaves alone the keys that the file has. It reports whether the rules are
// so alike.
func (in *Installed) KeepMeaning(r *Named, file map[string]json.RawMessage) bool {
	var was admit.Rule
	_ = json.Unmarshal(in.Data(r.Name), &was) // a missing or broken rule equals no file
	kept := r.Rule
	kept.Mode, kept.Level7Reads = was.Mode, was.Level7Reads
	if file["edition"] == nil {
		kept.Edition = was.Edition
	}
	if file["strict"] == nil {
		kept.Strict = was.Strict
	}
	if kept.Reads == "" && was.Reads == admit.ReadsNone && was.Module == "" { // a module would stay blind
		kept.Reads = was.Reads
	}
	data, err := json.Marshal(kept)
	if err != nil || !bytes.Equal(Meaning(data), Meaning(in.Data(r.Name))) {
		return false
	}
	r.Edition, r.Strict, r.Level7Reads, r.Reads = kept.Edition, kept.Strict, kept.Level7Reads, kept.Reads
	return true
}
