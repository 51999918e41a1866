package unread

import (
	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/subscriptions"
	"github.com/grove-coordination/grove/sdk"
)

// permissions decides which changes the reader of a selection gets. It is valid while its user holds the state.
type permissions struct {
	state *fsm.State
	table *accounts.Table // nil for a frontend, which gets all changes outside spaces
	who   []sdk.Identity
	super bool
}

func permissionsOf(s *fsm.State, selection *subscriptions.Selection) permissions {
	p := permissions{state: s}
	if selection.Reader.Account != "" {
		p.table, p.who = selection.Reader.In(s.Accounts)
		p.super = sdk.IsSuper(p.who)
	}
	return p
}

// shows reports whether the reader gets an entry, and whether that is known. It marks the entry as private if a later ACL
// has closed its node. The changes of ACLs in the state count from the zxid since on. shutOut says whether an earlier
// change of an ACL, after the entry, has shut the reader out. It removes the note unless the reader may read the node.
func (p *permissions) shows(e *Entry, since int64, shutOut bool) (shown, known bool) {
	s, zxid := p.state, e.At.Zxid
	if p.table == nil {
		e.Private = e.Private || shutOut || s.WasClosed(e.Path, since)
		return !s.InSpace(e.Path, zxid), true
	}
	if sdk.Below(e.Path, sdk.ZooKeeperRoot) { // the rights do not tell when the reader gains one of these nodes
		return false, true
	}
	if p.super {
		return true, true
	}
	change := sdk.Change{Kind: e.Kind, Path: e.Path, Private: e.Private}
	visibility := s.Visibility(p.table, p.who, &change, zxid, func() []sdk.ACL { return e.ACL }, since)
	if visibility == fsm.Shown && shutOut {
		_, regardless := p.table.Rights(p.who, e.Path)
		switch {
		case regardless&sdk.PermRead != 0:
		case e.Kind == sdk.Created || e.Kind == sdk.Changed:
			visibility = fsm.HiddenLater
		default:
			visibility = fsm.ShownWithoutPrevious
		}
	}
	if visibility != fsm.Shown {
		e.Note = nil
	}
	return visibility == fsm.Shown || visibility == fsm.ShownWithoutPrevious, visibility != fsm.Unknown
}

// mayReadBelow reports whether the reader might get a change with a zxid in a subtree.
func (p *permissions) mayReadBelow(root string, zxid int64) bool {
	if !p.state.InSpace(root, zxid) {
		return true
	}
	if p.table == nil {
		return false
	}
	most, _ := p.table.Rights(p.who, root)
	return most&sdk.PermRead != 0 || p.table.LeadsTo(p.who, root)
}

// shutsOut reports whether an entry is the change of an ACL that keeps the reader out, whatever its roles allow now.
func (p *permissions) shutsOut(e *Entry) bool {
	if e.Kind != sdk.ACLChanged || !e.Private {
		return false
	}
	if p.table == nil {
		return !p.state.InSpace(e.Path, e.At.Zxid)
	}
	return fsm.ShutsOut(p.table, p.who, e.Path, e.ACL)
}
