package core

import (
	"strconv"
	"strings"

	"github.com/grove-coordination/grove/core/internal/auditonce"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/tree"
	"github.com/grove-coordination/grove/core/txn"
	"github.com/grove-coordination/grove/sdk"
)

// endAuditor reports the nodes that the server deletes when a session, a lease or a node's own time ends. Apply holds the
// state during each call.
type endAuditor struct {
	audit       auditor
	chooser     *auditonce.Chooser
	connections *connections
	leadership  *leadership
	state       *fsm.State
}

// session reports the ephemeral nodes of a session that ends. The state still has them.
func (e *endAuditor) session(id int64) {
	if e.audit == nil || e.state.Migration.Follows() { // the sessions belong to the ensemble, which audits them
		return
	}
	a, known := &Audited{Session: id}, false
	for path := range tree.EachEphemeral(e.state.Tree, id) {
		a.add(nodeEnded, path, 0)
	}
	if len(a.Ended) > 0 {
		a.Who, known = e.connections.client(id)
		e.report(a, known)
	}
}

// nodes reports the effects of a sweep, or of the revocation of a lease.
func (e *endAuditor) nodes(notice fsm.Notice) {
	if e.audit == nil {
		return
	}
	a, own := &Audited{Cause: "nodeExpired"}, e.leadership.OwnTerm() != 0
	switch t := notice.Record; {
	case notice.Kind == fsm.LeaseRevoked:
		a.Cause, a.Op.Lease, a.Session = "leaseRevoked", t.Op.Lease, t.Session
		a.Who, own = e.connections.client(t.Session)
	case t.Kind == txn.Discard:
		a.Cause = "moduleUnused"
	case sdk.Below(t.Op.Path, sdk.LeasesRoot):
		_, name := sdk.SplitPath(t.Op.Path)
		a.Cause = "leaseExpired"
		a.Op.Lease, _ = strconv.ParseInt(name, 10, 64) // the name of a lease is its id
	}
	for effect := range tree.All(notice.Effects) {
		switch {
		case sdk.Below(effect.Path, sdk.LeasesRoot):
		case effect.Kind == sdk.Deleted:
			a.add(nodeDeleted, strings.Clone(effect.Path), 0)
		case effect.Kind == sdk.Changed:
			a.add(nodeCleared, strings.Clone(effect.Path), 0)
		}
	}
	if len(a.Deleted)+len(a.Cleared) > 0 {
		e.report(a, own)
	}
}

// report writes the lines of the current transaction if they are this server's, and otherwise offers them.
func (e *endAuditor) report(a *Audited, own bool) {
	a.Reply.Zxid = e.state.Zxid
	line := auditonce.Line{Zxid: e.state.Zxid, Time: e.state.Time, Write: func() { e.audit(a) }}
	if own {
		e.chooser.Write(line)
	} else {
		e.chooser.Offer(line)
	}
}
