package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/client"
)

// NoteUnanswered records that a write of the command has got no answer. The sessions of [Connection.Dial] do that
// themselves.
func (c *Connection) NoteUnanswered() { c.unanswered.Store(true) }

// MarkUnknownOutcome gives the error of a command the status [ExitUnknown] if one of its writes may have been applied. That
// write need not be the cause of err: its repeat may have found no server, or may have been refused. A status that the
// command has chosen stays.
func (c *Connection) MarkUnknownOutcome(err error) error {
	exit, failed := errors.AsType[*ExitError](err)
	reply, replied := errors.AsType[*access.Error](err)
	switch {
	case err == nil, failed && exit.Status != 0:
		return err
	case replied && errors.Is(reply, client.ErrUnknownOutcome): // the server's text says so
		return &ExitError{Err: err, Status: ExitUnknown}
	case c.unanswered.Load():
		return &ExitError{Err: fmt.Errorf("%w; a write got no answer, and may have been applied", err), Status: ExitUnknown}
	}
	return err
}

// onUnknownOutcome implements the function of that name in client.Config.
func (c *Connection) onUnknownOutcome(op sdk.Op) {
	if !subtree.IsTrial(&op) && (op.Kind != sdk.OpReconfig || !onlyAsks(op.Members)) {
		c.NoteUnanswered()
	}
}

// onlyAsks reports whether a reconfig carries a request that changes nothing.
func onlyAsks(change *sdk.Reshape) bool {
	subject, text, _ := strings.Cut(change.Members, "=")
	switch subject {
	case "backup", "ready", "changed":
		return true
	case "migrate", "frontend":
		var request struct{ Do string }
		err := json.Unmarshal([]byte(text), &request)
		return err == nil && (request.Do == "status" || request.Do == "list")
	}
	request, _, _ := access.Parse(change) // another reconfig has no action
	return request.Do.Reads()
}
