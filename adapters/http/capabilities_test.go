package http_test

import (
	"context"

	"github.com/grove-coordination/grove/sdk"
)

// tampering is a host whose sessions pass each operation to a function first, which may change it or wait.
type tampering struct {
	sdk.Host
	before func(op *sdk.Op)
}

type tampered struct {
	sdk.Session
	before func(op *sdk.Op)
}

func (h tampering) Open(ctx context.Context, login sdk.Login) (sdk.Session, error) {
	s, err := h.Host.Open(ctx, login)
	return tampered{s, h.before}, err
}

func (s tampered) Submit(ctx context.Context, cookie uint64, op *sdk.Op) error {
	s.before(op)
	return s.Session.Submit(context.WithoutCancel(ctx), cookie, op)
}
