package core

import (
	"crypto/rand"
	"encoding/binary"
	"fmt"

	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/sdk"
)

// errServesAgain ends the sessions that only read.
var errServesAgain = fmt.Errorf("%w: the cluster has a leader again", sdk.ErrSessionClosed)

// openReader opens a session that reads what this node last applied, while there is no quorum; why says that there is
// none. A session the node knows is shown as it is and lives on; any other ends with its connection.
func (o *opener) openReader(login sdk.Login, why error) (s sdk.Session, err error) {
	o.store.Update(func(m *fsm.Machine) {
		var info sdk.SessionInfo
		if info, err = o.readerInfo(&m.State, login, why); err == nil {
			if login.Frontend != "" {
				o.plugins.Set(info.ID, login.Frontend, login.Address)
			}
			s = o.serve(&login, info, 0)
		}
	})
	return s, err
}

// readerInfo checks the login of a read-only client, and returns its session. The caller holds the state.
func (o *opener) readerInfo(state *fsm.State, login sdk.Login, why error) (info sdk.SessionInfo, err error) {
	outage, _ := o.leadership.outage.Current()
	switch notServing := o.leadership.NotServing(); {
	case refusesReaders(outage):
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
