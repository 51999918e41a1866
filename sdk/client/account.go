package client

import (
	"errors"
	"fmt"
	"io"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/wire"
)

// logInAccount logs in to an account, on a connection that has its session and nothing else on its way. It waits for the
// answer, so that no call is sent without the login.
func logInAccount(line *patient, frames *wire.Reader, secret []byte) error {
	request, err := wire.AppendRequest(nil, wire.XidAuth, &sdk.Op{Kind: sdk.OpAuth, Scheme: sdk.SchemeAccount, Data: secret})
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
	}
	return h.Code.Err()
}
