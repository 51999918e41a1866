//go:build planted_early

package session

import "github.com/grove-coordination/grove/sdk"

// plantedEarlyAnswer is a bug that tests plant with the build tag planted_early: the session answers a setData when it
// proposes it, and not when Apply has applied it. A test that looks for lost writes must find it.
func (s *Served) plantedEarlyAnswer(p *pending) {
	if p.kind == sdk.OpSetData {
		s.put(sdk.Message{Cookie: p.cookie, Kind: p.kind})
		s.wakeFrontend()
	}
}

// plantedReplySent reports whether plantedEarlyAnswer has answered a write.
func plantedReplySent(p *pending) bool { return p.record != nil && p.kind == sdk.OpSetData }
