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

	"github.com/grove-coordination/grove/core/admit/denialcount"
	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/auth/public"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/usage"
)

// The marks at the beginning of a reason, for writes that were accepted.
const (
	markWarning  = "warning: "
	markAudit    = "audit: "
	markAllowed  = "allowed: "
	markBypassed = "bypassed: "
)

// hiddenReason replaces a reason for a client that may not see it.
const hiddenReason = "(hidden: the list of denials shows the reason to the writer, and to users who may read the node)"

// hiddenFromWriter replaces a reason for a writer that may not read what the rule has read.
const hiddenFromWriter = "(hidden: the rule has read a node that your roles do not let you read)"

// Record is a denial together with what decides who may see its reason. It has password hashes, so it is for members only.
type Record struct {
	Denial sdk.Denial
	Mark   string         // the beginning of the reason, which everybody may see
	Writer []sdk.Identity // what the writer has proved with a login
	ACLs   [][]sdk.ACL    // those of the private nodes that the reason may quote
	Secret bool           // there were too many of them to keep
	Trace  string         `json:",omitempty"` // of a module that has failed

	PathACL []sdk.ACL `json:",omitempty"` // the result of Door.aclOfPath at that time; nil from 0.10.0

	Paths   []string // on which a reader of the reason needs a role, if they are in a space
	Subject string   // for a refused rule, module or policy: the space or the subtree that it is about, or ""
	Version int64    // of the rules; removing a space changes it
}

// maxRecordEntries limits the entries of ACLs in one record.
const maxRecordEntries = 64

// newRecord describes a refusal, without the data that was refused.
func newRecord(validator string, session int64, who []sdk.Identity, op *sdk.Op, mark, reason string) Record {
	return Record{
		Mark: mark, Writer: logins(who),
		Denial: sdk.Denial{
			Time: time.Now().UnixMilli(), Validator: excerpt(validator), Path: excerpt(op.Path),
			Op: op.Kind.String(), Session: session, Who: public.Identities(stable(who)), Reason: excerpt(mark + reason),
		},
	}
}

// protect hides the reason from those whom one of the ACLs does not let read. It copies the ACLs.
func (r *Record) protect(acls [][]sdk.ACL) {
	entries := 0
	for _, acl := range acls {
		if slices.ContainsFunc(r.ACLs, func(kept []sdk.ACL) bool { return slices.Equal(kept, acl) }) {
			continue
		}
		if entries += len(acl); entries > maxRecordEntries {
			r.ACLs, r.Secret = nil, true
			return
		}
		acl = slices.Clone(acl)
		for i := range acl {
			acl[i].Identity = sdk.Identity{Scheme: excerpt(acl[i].Scheme), ID: excerpt(acl[i].ID)}
		}
		r.ACLs = append(r.ACLs, acl)
	}
}

// deny remembers a refusal.
func (d *Door) deny(record Record, owner denialOwner) {
	if d.cfg.Frontends != nil {
		record.Denial.Frontend = d.cfg.Frontends.Of(record.Denial.Session)
	}
	d.mu.Lock()
	d.denied.add(owner, record)
	d.mu.Unlock()
	denial := &record.Denial
	d.cfg.Logger.Debug("write refused", "validator", denial.Validator, "path", denial.Path, "op", denial.Op) // the reason may quote data
}

// maxExcerpt is how many bytes of a text from a client are kept.
const maxExcerpt = 1 << 10

// excerpt copies a text, or the beginning of a long one.
func excerpt(text string) string {
	if len(text) <= maxExcerpt {
		return strings.Clone(text)
	}
	return strings.ToValidUTF8(text[:maxExcerpt], "") + "…"
}

// logins returns the identities that stand for one user. An address can stand for many.
func logins(who []sdk.Identity) []sdk.Identity {
	return slices.DeleteFunc(slices.Clone(stable(who)), func(id sdk.Identity) bool { return id.Scheme == "ip" || id == sdk.Anyone })
}

// Records lists the last refusals of this node, oldest first.
func (d *Door) Records() []Record {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.denied.records()
}

// Denials lists the last refusals of this node with all their reasons, oldest first.
func (d *Door) Denials() []sdk.Denial { return d.Show(d.Records(), []sdk.Identity{sdk.Super}) }

// Show returns the denials of records, without the reasons that a client with these identities may not see. It leaves out
// the denials at paths that roles or ACLs hide from the client. Outside the spaces of a cluster that has some, a team sees
// only its own writes, and only operators learn who else wrote.
func (d *Door) Show(records []Record, who []sdk.Identity) []sdk.Denial {
	list := make([]sdk.Denial, 0, len(records))
	for i := range records {
		r := &records[i]
		var listed, quoted, foreign bool
		d.roles.ViewAccounts(func(t *accounts.Table) {
			foreign = r.foreignTo(t, who)
			listed = r.openTo(t, who, r.Denial.Path) && r.subjectOpenTo(t, who) && !(foreign && accounts.InTeam(t, who))
			quoted = r.openTo(t, who, r.Paths...)
		})
		if !listed || !d.showsPath(r, who) {
			continue
		}
		denial := r.Denial
		if !quoted || !d.maySee(r, who) {
			denial.Reason = r.Mark + hiddenReason
		}
		denial.Trace = d.traceFor(r, who)
		if foreign {
			denial.Who = []sdk.Identity{}
		}
		list = append(list, denial)
	}
	return list
}

// foreignTo reports whether a cluster with spaces has refused the write of another client outside them, and this one is no
// operator.
func (r *Record) foreignTo(t *accounts.Table, who []sdk.Identity) bool {
	return t.HasSpaces() && readsAll(t, nil, []string{r.Denial.Path}) && !r.writtenBy(who) && !t.HasRight(who, access.RightRules)
}

// subjectOpenTo reports false for the settings of a space that is gone, which a later space of its name must not inherit.
func (r *Record) subjectOpenTo(t *accounts.Table, who []sdk.Identity) bool {
	return r.Subject == "" || sdk.IsSuper(who) || !t.WasInSpace(r.Subject, r.Version+1)
}

// writtenBy reports whether a client has all logins of the writer.
func (r *Record) writtenBy(who []sdk.Identity) bool {
	return len(r.Writer) > 0 && !slices.ContainsFunc(r.Writer, func(id sdk.Identity) bool { return !slices.Contains(who, id) })
}

// openTo reports whether roles let a client read some paths of the record, and none was in a space that is gone.
func (r *Record) openTo(t *accounts.Table, who []sdk.Identity, paths ...string) bool {
	return readsAll(t, who, paths) &&
		(sdk.IsSuper(who) || !slices.ContainsFunc(paths, func(path string) bool { return t.WasInSpace(path, r.Version+1) }))
}

// maySee reports whether a client made the write, or may read its nodes as they were then and its node as it is now.
func (d *Door) maySee(r *Record, who []sdk.Identity) bool {
	return sdk.IsSuper(who) || r.writtenBy(who) || d.aclsAllow(r, who)
}

// aclsAllow reports whether ACLs let a client read the nodes of a record as they were then, and its node as it is now.
func (d *Door) aclsAllow(r *Record, who []sdk.Identity) bool {
	_, now := d.nodes.GetWithACL(r.Denial.Path)
	now = effectiveACL(d.roles, now, r.Denial.Path)
	return mayRead(who, now) && r.showedReason(who)
}

// showedReason reports whether ACLs let a client read the nodes of a record as they were then.
func (r *Record) showedReason(who []sdk.Identity) bool {
	return !r.Secret && !slices.ContainsFunc(r.ACLs, func(acl []sdk.ACL) bool { return !mayRead(who, acl) })
}

func mayRead(who []sdk.Identity, acl []sdk.ACL) bool { return tree.Permits(acl, who, sdk.PermRead) }

// traced is the failure of a module together with what the module has printed: its log lines, and the message and the place
// of its panic. That can quote whatever the rule has read, so it is no part of the error's text.
type traced interface {
	error
	Trace() string
}

// traceFor returns the trace of a record if a client manages the rule and may read all that the rule has read. Having made
// the write is not enough.
func (d *Door) traceFor(r *Record, who []sdk.Identity) string {
	if r.Trace == "" || sdk.IsSuper(who) {
		return r.Trace
	}
	var open bool
	d.roles.ViewAccounts(func(t *accounts.Table) { open = r.openTo(t, who, r.Paths...) })
	if !open || !d.aclsAllow(r, who) || !d.manages(who, r.Denial.Validator) {
		return ""
	}
	return r.Trace
}

// manages reports whether a client may change a rule.
func (d *Door) manages(who []sdk.Identity, rule string) bool {
	return d.nodes.Allowed(who, &sdk.Op{Kind: sdk.OpSetData, Path: sdk.JoinPath(RulesRoot, rule)}) == sdk.OK
}

const (
	keepDenials    = 256     // of one owner
	maxDenialBytes = 2 << 20 // of all owners
	minDenialBytes = 2 << 10 // what a small record counts

	// Only denials younger than this count as a use, so that the doctor names a flood, and not a list that has filled in months.
	recentDenials = time.Minute
)

// denialOwner is the space or the user against which a denial counts.
type denialOwner struct{ space, user string }

// ownerOfDenial returns the space of a path. Outside spaces, or if roles let the client write nothing there, it returns the
// client's user. So it does in the space of etcd's auth enable, which all teams share. The caller does not
// hold the state.
func (d *Door) ownerOfDenial(who []sdk.Identity, path string) denialOwner {
	owner := denialOwner{user: excerpt(access.UserOf(who))}
	d.roles.ViewAccounts(func(t *accounts.Table) {
		space := t.SpaceOf(path)
		most, _ := t.Rights(who, path)
		if space != nil && !space.ForKeys && most&^sdk.PermRead != 0 {
			owner = denialOwner{space: space.Name}
		}
	})
	return owner
}

// size returns about how much memory a record takes.
func (r *Record) size() int {
	const perItem = 48
	size := len(r.Denial.Validator) + len(r.Denial.Path) + len(r.Denial.Reason) + len(r.Trace) + len(r.Subject)
	for _, id := range slices.Concat(r.Denial.Who, r.Writer) {
		size += perItem + len(id.ID)
	}
	for _, entry := range append(slices.Concat(r.ACLs...), r.PathACL...) {
		size += perItem + len(entry.ID)
	}
	for _, path := range r.Paths {
		size += perItem + len(path)
	}
	return min(max(size, minDenialBytes), maxDenialBytes)
}

// denialLog keeps the last denials of each owner. When it is full, the owner that has most loses its oldest. The zero value
// is empty.
type denialLog struct {
	owners map[denialOwner]*ownDenials
	bytes  int
	added  uint64
}

// ownDenials has the denials of one owner, oldest first, and at least one.
type ownDenials struct {
	owner denialOwner
	list  []*keptDenial
	bytes int
}

type keptDenial struct {
	record Record
	number uint64 // orders the denials of all owners
	bytes  int
}

func (l *denialLog) add(owner denialOwner, record Record) {
	if l.owners == nil {
		l.owners = map[denialOwner]*ownDenials{}
	}
	own := l.owners[owner]
	if own == nil {
		own = &ownDenials{owner: owner}
		l.owners[owner] = own
	}
	size := record.size()
	l.added++
	own.list = append(own.list, &keptDenial{record, l.added, size})
	own.bytes += size
	l.bytes += size
	if len(own.list) > keepDenials {
		l.dropOldest(own)
	}
	for l.bytes > maxDenialBytes {
		l.dropOldest(l.largest())
	}
}

// largest returns the denials that take most memory. Among equals, it returns those that begin earliest.
func (l *denialLog) largest() (found *ownDenials) {
	for _, own := range l.owners {
		if found == nil || own.bytes > found.bytes || own.bytes == found.bytes && own.list[0].number < found.list[0].number {
			found = own
		}
	}
	return found
}

func (l *denialLog) dropOldest(own *ownDenials) {
	own.bytes -= own.list[0].bytes
	l.bytes -= own.list[0].bytes
	own.list = slices.Delete(own.list, 0, 1)
	if len(own.list) == 0 {
		delete(l.owners, own.owner)
	}
}

// records returns the denials of all owners, oldest first.
func (l *denialLog) records() []Record {
	var all []*keptDenial
	for _, own := range l.owners {
		all = append(all, own.list...)
	}
	slices.SortFunc(all, func(a, b *keptDenial) int { return cmp.Compare(a.number, b.number) })
	records := make([]Record, len(all))
	for i, kept := range all {
		records[i] = kept.record
	}
	return records
}

// uses returns how many recent denials each user and space has.
func (l *denialLog) uses(now time.Time) (uses []usage.Use) {
	since := now.Add(-recentDenials).UnixMilli()
	for owner, own := range l.owners {
		first := slices.IndexFunc(own.list, func(kept *keptDenial) bool { return kept.record.Denial.Time > since })
		if first >= 0 && owner != (denialOwner{}) {
			uses = append(uses, usage.Use{
				Resource: usage.Denials, User: owner.user, Space: owner.space, Amount: int64(len(own.list) - first), Limit: keepDenials,
			})
		}
	}
	return uses
}

// DenialUses returns how many denials of the last minute this node keeps for each user and space.
func (d *Door) DenialUses() []usage.Use {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.denied.uses(time.Now())
}

// definitionOf identifies what a rule checks, in any mode and with any exclusions: an author who excludes a lock still
// needs the counts of the other paths. Created is the zxid that has created the rule's node.
func definitionOf(rule Rule, created int64) string {
	rule.Mode, rule.Previous, rule.Before, rule.Exclude, rule.Level7Reads = "", "", nil, nil, false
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
