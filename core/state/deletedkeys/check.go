package deletedkeys

import (
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// Permits reports whether an ACL at a path lets a client read.
type Permits func(acl []sdk.ACL, path string) bool

// Verdict says whether a client may read the keys of a span that were deleted after a revision. The zero value says yes.
type Verdict struct {
	Refused bool // the last ACL of a deleted node does not let the client read

	// UnknownUntil is 0, or the last revision whose deletions the table cannot judge. The client may read if the span has lost
	// no key up to that revision.
	UnknownUntil int64
}

// judge adds what a deletion at a path means for a client.
func (v *Verdict) judge(d *Deletion, permits Permits) {
	if d.ACL == nil {
		v.UnknownUntil = max(v.UnknownUntil, d.Revision)
	} else if !permits(d.ACL, d.Path) {
		v.Refused = true
	}
}

// Check judges a read of a span at a revision. A range also depends on the nodes above its keys and its two ends.
func (t *Table) Check(root Root, span sdk.KeySpan, revision int64, permits Permits) (v Verdict) {
	l := t.find(root)
	switch {
	case l == nil || span == sdk.KeySpan{}:
		return v
	case span.Single():
		path := root.Path.Path(span.Start)
		v.UnknownUntil = l.checkMerged(path, revision, permits)
		for r := l.record(l.newest[path]); r != nil && r.Revision > revision; r = l.record(r.earlier) {
			v.judge(&r.Deletion, permits)
		}
		return v
	}
	above := []string{root.Path.Parent(span.Prefix()), root.Path.Parent(span.Start), root.Path.Parent(span.End)}
	v.UnknownUntil = l.checkMerged(above[0], revision, permits)
	for i := len(l.records) - 1; i >= 0 && l.records[i].Revision > revision; i-- {
		if r := &l.records[i]; r.key != "" && span.Has(r.key) || slices.Contains(above, r.Path) {
			v.judge(&r.Deletion, permits)
		}
	}
	return v
}

// checkMerged returns Verdict.UnknownUntil for the merged records that concern a subtree.
func (l *log) checkMerged(path string, revision int64, permits Permits) (until int64) {
	for _, m := range l.merged {
		if sdk.Below(path, m.Path) {
			m.Path = path
		}
		if m.Revision > revision && sdk.Below(m.Path, path) && (m.ACL == nil || !permits(m.ACL, m.Path)) {
			until = max(until, m.Revision)
		}
	}
	return until
}
