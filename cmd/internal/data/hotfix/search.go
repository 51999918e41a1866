package hotfix

import (
	"cmp"
	"slices"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/history"
)

// search goes back through the history of a node to its accepted state. DESIGN.md has the rule.
type search struct {
	Node
	baseline

	begun    bool       // the history has the change that gave the node its present state
	conflict *Conflict  // the last change by hand that led to the present state
	reverts  []sdk.Note // of the later reverts that were not reverted themselves
}

// visit takes the next older entry, and reports whether the search needs more.
func (s *search) visit(c history.Change) bool {
	if c.Kind == sdk.ACLChanged || s.Live != nil && c.Zxid > s.Live.Stat.Mzxid { // the import's guards notice a later change
		return true
	}
	if !s.begun && s.Live != nil && c.Zxid < s.Live.Stat.Mzxid {
		return false
	}
	s.begun = true
	if s.isReverted(c.Zxid) {
		return true
	}
	if c.Note.Marker == sdk.MarkRevert {
		s.reverts = append(s.reverts, c.Note)
	}
	isPresent := !c.HasData()
	if s.Live != nil {
		isPresent = c.HasData() && sameText(c.Data, s.Live.Data)
	}
	if s.isAccepted(c) {
		if isPresent {
			s.conflict = nil
		}
		return false
	}
	if isPresent && s.conflict == nil && c.Note.Marker != sdk.MarkRevert {
		s.conflict = newConflict(s.Path, c)
	}
	if s.Live == nil && c.Kind == sdk.Created && c.Number == 0 && c.Session != 0 { // the node did not exist before either
		s.conflict = nil
	}
	return true
}

func (s *search) isReverted(zxid int64) bool {
	return slices.ContainsFunc(s.reverts, func(n sdk.Note) bool { return zxid <= n.Reverts && zxid > cmp.Or(n.BackTo, n.Reverts-1) })
}

// isAccepted reports whether an import may replace the state that a change has left.
func (s *search) isAccepted(c history.Change) bool {
	switch {
	case c.Zxid <= s.accepted, c.Note.Marker == sdk.MarkImport, c.Note.Marker == sdk.MarkCopy:
		return true
	case c.Kind == sdk.Deleted: // the server deletes a node when its session, lease or time ends
		return len(c.Who) == 0 && c.From == "" || c.Attributes.Lease != 0
	}
	return c.Session == 0 && c.Zxid <= s.stored // a new history begins with the earlier data, without its writer and its mark
}
