package client

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// isChecked reports whether the server refuses a wrong secret. It does so for a token also in the scheme digest.
func (a Credential) isChecked() bool {
	return a.Scheme == sdk.SchemeAccount || a.Scheme == sdk.SchemeDigest && bytes.Contains(a.Secret, []byte(":grove_"))
}

// logInAccount logs in to an account, on a connection that has its session and nothing else on its way. It waits for the
// answer, so that no call is sent without the login.
func logInAccount(line *patient, frames *wire.Reader, a Credential) error {
	request, err := wire.AppendRequest(nil, wire.XidGrove, &sdk.Op{Kind: sdk.OpAuth, Scheme: a.Scheme, Data: a.Secret})
	if err != nil {
		return err
	}
	if _, err := line.Write(request); err != nil {
		return err
	}
	frame, err := frames.Next()
	if errors.Is(err, io.EOF) {
		return fmt.Errorf("the server has closed the connection at the login, as it does after too many failed ones: %w", err)
	} else if err != nil {
		return err
	}
	h, _, err := wire.DecodeReplyHeader(frame)
	switch {
	case err != nil:
		return err
	case h.Code == sdk.CodeAuthFailed:
		return sdk.ErrWrongLogin
	case h.Code == sdk.CodeQuotaExceeded:
		return fmt.Errorf("the user has as many sessions as the server's session.max_per_user allows, or as its memory.clients does: %w", h.Code)
	}
	return h.Code.Err()
}
