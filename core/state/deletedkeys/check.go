package deletedkeys

import (
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// Permits reports whether an ACL at a path lets a client read. A nil ACL is unknown.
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
	switch {
	case permits(d.ACL, d.Path):
	case d.ACL == nil:
		v.UnknownUntil = max(v.UnknownUntil, d.Revision)
	default:
		v.Refused = true
	}
}

// Check judges a read at a revision. A range also depends on the nodes above its keys and its two ends, and a count only
// on those nodes.
func (t *Table) Check(root Root, read sdk.KeyRead, permits Permits) (v Verdict) {
	l, span, revision := t.find(root), read.Span, read.Revision
	switch {
	case l == nil || span == sdk.KeySpan{}:
		return v
	case span.Single():
		path := root.Path.Path(span.Start)
		v.UnknownUntil = l.checkMerged(path, revision, permits)
		l.judgeNode(&v, path, revision, permits)
		return v
	}
	above := []string{root.Path.Parent(span.Prefix()), root.Path.Parent(span.Start), root.Path.Parent(span.End)}
	if read.CountOnly {
		for _, path := range above {
			l.judgeNearest(&v, path, revision, permits)
		}
		return v
	}
	v.UnknownUntil = l.checkMerged(above[0], revision, permits)
	for i := len(l.records) - 1; i >= 0 && l.records[i].Revision > revision; i-- {
		if r := &l.records[i]; r.key != "" && span.Has(r.key) || slices.Contains(above, r.Path) {
			v.judge(&r.Deletion, permits)
		}
	}
	return v
}

// judgeNode judges the records of a path after a revision, and reports whether it has found any.
func (l *log) judgeNode(v *Verdict, path string, revision int64, permits Permits) (found bool) {
	for r := l.record(l.newest[path]); r != nil && r.Revision > revision; r = l.record(r.earlier) {
		v.judge(&r.Deletion, permits)
		found = true
	}
	return found
}

// judgeNearest judges the deletions of a node or else of its nearest deleted ancestor, but not those of its descendants.
func (l *log) judgeNearest(v *Verdict, path string, revision int64, permits Permits) {
	if path == string(l.root.Path) {
		return
	}
	for _, m := range l.merged {
		if m.Revision > revision && sdk.Below(path, m.Path) && !permits(m.ACL, path) {
			v.UnknownUntil = max(v.UnknownUntil, m.Revision)
		}
	}
	for len(path) > len(l.root.Path) && !l.judgeNode(v, path, revision, permits) {
		path, _ = sdk.SplitPath(path)
	}
}

// checkMerged returns Verdict.UnknownUntil for the merged records that concern a subtree.
func (l *log) checkMerged(path string, revision int64, permits Permits) (until int64) {
	for _, m := range l.merged {
		if sdk.Below(path, m.Path) {
			m.Path = path
		}
		if m.Revision > revision && sdk.Below(m.Path, path) && !permits(m.ACL, m.Path) {
			until = max(until, m.Revision)
		}
	}
	return until
}
