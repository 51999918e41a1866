package core

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/grove-coordination/grove/core/internal/control"
	"github.com/grove-coordination/grove/core/internal/footprint"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/sdk"
)

// errServesAgain ends the sessions that only read.
var errServesAgain = fmt.Errorf("%w: the cluster has a leader again", sdk.ErrSessionClosed)

// readOnlyCore is the node for sessions that can only read. It refuses every write.
type readOnlyCore struct{ *sessionCore }

var _ session.Core = readOnlyCore{}

// Judge implements session.Core. It refuses every write except closeSession, which ends a session that only this node knows.
// Of the operators' requests it accepts those of a migration, during which all sessions are read-only, and those about
// frontends, which need no leader.
func (n readOnlyCore) Judge(ctx context.Context, id int64, who []sdk.Identity, op *sdk.Op) session.Verdict {
	refusal := &sdk.Rejection{Op: -1, Code: sdk.CodeNotReadOnly, Reason: "the cluster has no leader, and this session can only read"}
	switch op.Kind {
	case sdk.OpCloseSession:
		refusal.Code = sdk.OK
	case sdk.OpReconfig:
		switch control.Decode(op.Members).(type) {
		case MigrationRequest, FrontendRequest:
			return n.sessionCore.Judge(ctx, id, who, op)
		}
	}
	n.AuditRefusal(id, who, op, refusal)
	return session.Verdict{Refusal: refusal}
}

// JudgeEagerly hides that of sessionCore, which would admit writes.
func (n readOnlyCore) JudgeEagerly(ctx context.Context, id int64, who []sdk.Identity, op *sdk.Op, _ footprint.Pending) session.Verdict {
	return n.Judge(ctx, id, who, op)
}

// JudgeLater implements session.Core.
func (n readOnlyCore) JudgeLater(op *sdk.Op) bool { return op.Kind == sdk.OpReconfig }

// Read implements session.Core. There is nothing to read while the cluster copies the data of an ensemble.
func (n readOnlyCore) Read(s *session.Served, who []sdk.Identity, op *sdk.Op) (sdk.Result, sdk.Code) {
	if n.state.Migration.Phase == fsm.PhaseCopying {
		return sdk.Result{}, sdk.CodeSystemError
	}
	return n.sessionCore.Read(s, who, op)
}

// openReader opens a session that reads what this node last applied, while there is no quorum; why says that there is
// none. A session the node knows is shown as it is and lives on; any other ends with its connection.
func (o *opener) openReader(login sdk.Login, why error) (s sdk.Session, err error) {
	o.store.Update(func(m *fsm.Machine) {
		var info sdk.SessionInfo
		if info, err = o.readerInfo(&m.State, login, why); err == nil {
			s = o.connections.add(func(id uint64) *session.Served {
				return session.NewServed(readOnlyCore{o.sessions}, info, 0, id, o.cfg.MaxUnanswered, login.Identities)
			})
		}
	})
	return s, err
}

// readerInfo checks the login of a read-only client, and returns its session. The caller holds the state.
func (o *opener) readerInfo(state *fsm.State, login sdk.Login, why error) (info sdk.SessionInfo, err error) {
	switch notServing := o.leadership.NotServing(); {
	case errors.Is(notServing, errStopping):
		return info, why
	case notServing == nil && !state.Migration.Follows(): // meanwhile: the client comes again, and gets a session
		return info, fmt.Errorf("%w: %w", sdk.ErrNotServing, errServesAgain)
	case login.LastZxid > state.Zxid:
		return info, sdk.ErrAhead
	}
	info = sdk.SessionInfo{ID: login.SessionID, Timeout: o.agreed(login.Timeout), ReadOnly: true}
	switch registered := state.Sessions.Get(login.SessionID); {
	case login.SessionID == 0:
		info.ID = strangeID()
		rand.Read(info.Password[:])
	case registered == nil || !registered.Opens(state.CurrentPassword(login.SessionID, login.Password)):
		return info, sdk.ErrNoSession
	default:
		info.Password = registered.Password
	}
	return info, nil
}

// strangeID is an id that no session of the cluster ever has: those are zxids, which are positive.
func strangeID() int64 {
	var b [8]byte
	rand.Read(b[:])
	return int64(binary.BigEndian.Uint64(b[:]) | 1<<63)
}
