package admit

import (
	"slices"
	"strings"
	"unicode"

	"github.com/grove-coordination/grove/sdk"
)

// maxWarning limits the bytes of the reason of a warning.
const maxWarning = 512

// remark is a warning as a validator gives it.
type remark struct {
	op     int // of call.write
	reason string
}

// warning is what the client gets, and what the rule lists, if the write succeeds.
type warning struct {
	sdk.Warning
	rule   *active
	record *Record // nil unless this is the rule's first warning about the write
}

// Warn implements sdk.WriteListener. A rule in mode audit tells the client nothing.
func (c *call) Warn(op int, reason string) {
	if len(c.remarks) < sdk.MaxWarnings && c.rule.Mode != Audit {
		c.remarks = append(c.remarks, remark{op: c.first + op, reason: reason})
	}
}

// BeginWarnings notes that the rule has accepted the write, and now runs its checks that only warn. Their reads do
// not use up the limits of the other rules, and a read that the server refuses becomes a warning.
func (c *call) BeginWarnings() {
	if c.view.err != nil {
		return
	}
	c.onlyWarns = true
	if c.rule.Mode != Audit {
		c.noteReads()
		c.view.guards = c.guardsOfWarnings()
		c.readsBefore = c.view.guards.reads
	}
	if c.later != (laterReads{}) {
		c.read(c.later.old, c.later.params)
	}
}

// warner is a validator that says whether only its checks that warn need the old nodes, and the parameters.
type warner interface{ ReadsOnlyToWarn() (old, params bool) }

// laterReads names the nodes that are read in BeginWarnings, so that a failure to read them refuses nothing.
type laterReads struct{ old, params bool }

// guardsOfWarnings returns the set for the reads of all that only warns.
func (j *judgement) guardsOfWarnings() *guardSet {
	if j.warnGuards == nil {
		j.warnGuards = new(guardSet)
	}
	return j.warnGuards
}

// warnsOnly reports whether a rule is in mode warn, or has nothing but checks that warn.
func (r *Rule) warnsOnly() bool {
	return r.Mode == Warn || r.Schema == nil && r.CEL == "" && len(r.Checks) > 0 &&
		!slices.ContainsFunc(r.Checks, func(c Check) bool { return !c.Warn })
}

// keepWarnings adds the remarks of the validator to the judgement. acls protect what they may quote.
func (c *call) keepWarnings(acls [][]sdk.ACL) {
	for _, r := range c.remarks {
		c.keepWarning(r, acls)
	}
}

func (c *call) keepWarning(r remark, acls [][]sdk.ACL) {
	place, reason := c.at[min(max(r.op, 0), len(c.at)-1)], shortLine(r.reason)
	w := warning{rule: c.rule, Warning: sdk.Warning{Validator: c.rule.Name, Reason: c.forWriter(reason), Op: place, Path: excerpt(part(c.op, place).Path)}}
	if !slices.ContainsFunc(c.warnings, func(other warning) bool { return other.rule == c.rule }) {
		w.record = c.record(place, markWarning, reason, acls)
	}
	if !slices.ContainsFunc(c.warnings, func(other warning) bool { return other.Warning == w.Warning }) {
		c.warnings = append(c.warnings, w)
	}
}

// tell adds the warnings to an admission. The function Warned keeps nothing of the write, which is only lent.
func (j *judgement) tell(verdict *Verdict) {
	if len(j.warnings) == 0 {
		return
	}
	door, version, all := j.door, j.set.version, j.warnings
	for _, w := range all[:min(len(all), sdk.MaxWarnings-len(verdict.Warnings))] {
		verdict.Warnings = append(verdict.Warnings, w.Warning)
	}
	listed := slices.DeleteFunc(slices.Clone(all), func(w warning) bool { return w.record == nil })
	owners := make([]denialOwner, len(listed))
	for i, w := range listed {
		owners[i] = door.ownerOfDenial(j.who, w.record.Denial.Path)
	}
	verdict.Warned = func() {
		for i, w := range listed {
			w.rule.counts.warned.Add(1)
			w.record.Version = version
			door.deny(*w.record, owners[i])
		}
	}
}

// shortLine returns a copy of the beginning of a reason, as valid UTF-8 without control characters.
func shortLine(reason string) string {
	return strings.Clone(strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, strings.ToValidUTF8(reason[:min(len(reason), maxWarning)], "")))
}
