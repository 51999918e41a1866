package admit

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/grove-coordination/grove/core/internal/accounts"
	"github.com/grove-coordination/grove/core/internal/denialcount"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// definitionOf identifies what a rule checks, in any mode and with any exclusions: an author who excludes a lock still
// needs the counts of the other paths. Created is the zxid that has created the rule's node.
func definitionOf(rule Rule, created int64) string {
	rule.Mode, rule.Previous, rule.Before, rule.Exclude = "", "", nil, nil
	text, _ := json.Marshal(rule) // the rule was parsed from JSON
	return fmt.Sprintf("%x-%.12x", created, sha256.Sum256(text))
}

// definitions returns the definition of each rule, by name.
func (set *ruleset) definitions() map[string]string {
	all := make(map[string]string, len(set.rules))
	for _, rule := range set.rules {
		all[rule.Name] = rule.definition
	}
	return all
}

// trialVersion is in the version with which a dry run tries an ACL.
const trialVersion = 1 << 30

// cannotSucceed reports whether a client sends a write only to have it judged, as dry runs do.
func cannotSucceed(op *sdk.Op) bool {
	if op.Kind != sdk.OpMulti || len(op.Ops) == 0 {
		return op.Kind == sdk.OpSetACL && op.Version >= trialVersion
	}
	last := &op.Ops[len(op.Ops)-1]
	return last.Kind == sdk.OpCheck && !strings.HasPrefix(last.Path, "/")
}

// countAudited counts a write that a rule in audit mode would refuse, and logs the first of its row. It leaves out a write
// that another rule refuses, because the reason may quote data that must not reach the disk.
func (j *judgement) countAudited(rule *active, record Record) {
	if slices.ContainsFunc(j.results, func(r result) bool { return r.record != nil && r.record.Mark == "" }) {
		return
	}
	denial, cfg := &record.Denial, &j.door.cfg
	if cfg.Frontends != nil {
		denial.Frontend = cfg.Frontends.Of(j.session)
	}
	record.Trace = ""
	if j.op.Kind == sdk.OpMulti { // the place in the transaction is no part of the cause
		_, denial.Reason, _ = strings.Cut(strings.TrimPrefix(denial.Reason, markAudit), ": ")
	}
	denial.Reason = strings.TrimPrefix(strings.TrimPrefix(denial.Reason, markAudit), denial.Path+": ")
	row := denialcount.Row[Record]{
		Scope: denialcount.Scope{
			Owner: rule.space, Rule: rule.Name, Definition: rule.definition, Space: j.set.scopes[j.set.spaces.of(denial.Path)].path,
		},
		User: userOrAddress(j.who), Writer: writerOf(denial), Path: denial.Path, Reason: denial.Reason,
		Count: 1, First: denial.Time, Last: denial.Time, Example: record, Version: record.Version, Bytes: record.size(),
	}
	j.door.roles.ViewAccounts(func(t *accounts.Table) { row.Since = min(t.LastRemoval(denial.Path), record.Version) })
	if j.door.counted.Add(row) { // the log gets no reason, which may quote data
		cfg.Logger.Info("a rule in audit mode would refuse a write",
			"validator", rule.Name, "writer", row.Writer, "path", denial.Path, "op", denial.Op)
	}
}

// userOrAddress returns a name that a client cannot choose freely.
func userOrAddress(who []sdk.Identity) string {
	user := access.UserOf(who)
	if at := slices.IndexFunc(who, func(id sdk.Identity) bool { return id.Scheme == "ip" }); user == "" && at >= 0 {
		user = "ip:" + who[at].ID
	}
	return excerpt(user)
}

// writerOf names the identities and the plugin of a writer. They stay the same from one session to the next.
func writerOf(denial *sdk.Denial) string {
	var words []string
	for _, id := range denial.Who {
		words = append(words, id.Scheme+":"+id.ID)
	}
	slices.Sort(words)
	if denial.Frontend != "" {
		words = append(words, "via", denial.Frontend)
	}
	return excerpt(strings.Join(words, " "))
}

// Counts returns what the rules in audit mode would have refused on this member.
func (d *Door) Counts() *denialcount.Table[Record] { return d.counted }

// ShowCounts adds up the counts of some members for the rules in force. A client sees of them what Show lets it see.
func (d *Door) ShowCounts(members map[string]denialcount.Snapshot[Record], who []sdk.Identity) sdk.DenialCounts {
	all := sdk.DenialCounts{Counts: []sdk.DenialCount{}, Missing: map[string]string{}, Overflow: map[string]int64{}}
	definitions, sums := d.rules.Load().definitions(), map[string]sdk.DenialCount{}
	for id, snapshot := range members {
		for _, row := range snapshot.Rows {
			if shown := d.Show([]Record{row.Example}, who); len(shown) > 0 && definitions[row.Rule] == row.Definition {
				addCount(sums, &row, &shown[0])
			}
		}
		for _, o := range snapshot.Overflows {
			space := Record{Denial: sdk.Denial{Path: cmp.Or(o.Space, "/")}, Version: o.Version}
			if definitions[o.Rule] == o.Definition && len(d.Show([]Record{space}, who)) > 0 {
				all.Overflow[o.Rule] += o.Count
			}
		}
		if snapshot.LostAt > 0 && d.auditsSince(snapshot.LostAt, who) {
			all.Missing[id] = "the member could not read its counts from before " + time.UnixMilli(snapshot.LostAt).UTC().Format(time.RFC3339)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(sums)) {
		all.Counts = append(all.Counts, sums[key])
	}
	return all
}

// addCount adds a row to the sum of the rows that look the same to a client.
func addCount(sums map[string]sdk.DenialCount, row *denialcount.Row[Record], shown *sdk.Denial) {
	key := fmt.Sprintf("%q %q %t %q %q", row.Rule, writerOf(shown), row.Others, shown.Path, shown.Reason)
	sum, found := sums[key]
	if !found {
		sum = sdk.DenialCount{
			Validator: row.Rule, Who: shown.Who, Frontend: shown.Frontend, Path: shown.Path,
			Reason: strings.TrimPrefix(shown.Reason, markAudit), Others: row.Others, First: row.First,
		}
	}
	sum.Count, sum.First, sum.Last = sum.Count+row.Count, min(sum.First, row.First), max(sum.Last, row.Last)
	sums[key] = sum
}

// auditsSince reports whether a rule that a client may see has been in audit mode since a time.
func (d *Door) auditsSince(millis int64, who []sdk.Identity) bool {
	return slices.ContainsFunc(d.rules.Load().rules, func(r *active) bool {
		path := sdk.JoinPath(RulesRoot, r.Name)
		return r.Mode == Audit && d.mayReadAll(who, path) && d.nodes.Get(path).Stat.Mtime <= millis
	})
}
