package session

import "github.com/grove-coordination/grove/sdk"

// auditor is a Core with an audit log.
type auditor interface {
	// AuditRefusal records a refused write. The caller holds no lock.
	AuditRefusal(session int64, who []sdk.Identity, op *sdk.Op, refusal *sdk.Rejection)
}

var _ sdk.Auditor = (*Served)(nil)

// AuditRefusal implements sdk.Auditor.
func (s *Served) AuditRefusal(op *sdk.Op, refusal sdk.Rejection) {
	if a, ok := s.core.(auditor); ok {
		a.AuditRefusal(s.info.ID, s.Identities(), op, &refusal)
	}
}
