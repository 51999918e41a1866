package gate

import (
	"strings"

	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/sdk"
)

// AdmitNote returns the form of a noted operation that the log accepts, or else the refusal. Below feature level 9 it
// refuses a message, and removes a note without a message.
func (s *Session) AdmitNote(op *sdk.Op) (*sdk.Op, *sdk.Rejection) {
	bare := *op
	bare.Note = nil
	if !op.Kind.TakesNote() {
		return &bare, nil
	}
	if err := op.Note.Validate(); err != nil {
		return &bare, &sdk.Rejection{Op: -1, Code: sdk.CodeBadArguments, Reason: err.Error()}
	}
	switch {
	case s.cfg.Store.Level().Has(feature.Notes):
		return op, nil
	case op.Note.Message != "":
		const reason = "a message needs feature level 9: run 'grove member upgrade', or leave the message out"
		return &bare, &sdk.Rejection{Op: -1, Code: sdk.CodeBadArguments, Reason: reason}
	}
	return &bare, nil
}

// operator returns the sender of an operator's request, with the message for the audit log.
func (s *Session) operator(who []sdk.Identity, op *sdk.Op) sdk.Operator {
	by := sdk.Operator{Session: s.id, Identities: who}
	if op.Note != nil {
		by.Message = strings.Clone(op.Note.Message) // op is lent
	}
	return by
}
