package session

import "github.com/grove-coordination/grove/sdk"

// rationer is a Core that refuses writes when it lacks disk space or memory.
type rationer interface {
	// Shortage returns the refusal of a write for which there is no room, or nil. The caller holds no lock.
	Shortage(session int64, who []sdk.Identity, op *sdk.Op) *sdk.Rejection
}

// checkShortage refuses an admitted write if the node has run out of room while the write waited for the log. Otherwise each
// waiting session could add one more write to the data.
func (s *Served) checkShortage(verdict *Verdict, who []sdk.Identity, op *sdk.Op) {
	if r, ok := s.core.(rationer); ok && op.Kind != sdk.OpReconfig { // judging a reconfiguration has carried it out
		verdict.Refusal = r.Shortage(s.info.ID, who, op)
	}
}
