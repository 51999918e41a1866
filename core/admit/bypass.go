package admit

import "github.com/grove-coordination/grove/sdk"

// Super says what a rule does about writes of the super identity.
type Super string

// What it may do.
const (
	SuperJudged Super = "judge"  // they are judged as all are
	SuperPasses Super = "bypass" // they are not judged, and every one of them is recorded
)

// passes reports whether a write goes by the rule without being judged: super writes, and the rule lets it.
func (r *Rule) passes(who []sdk.Identity) bool {
	return r.Super == SuperPasses && sdk.IsSuper(who)
}

// bypass notes the operations that were not judged: in a multi each that the rule matches.
func (j *judgement) bypass(rule *active, at []int) {
	for _, place := range at {
		record := newRecord(rule.Name, j.session, j.who, part(j.op, place), markBypassed, "the rule does not judge writes of auth.super")
		j.results = append(j.results, result{rule: rule, record: &record})
	}
}
