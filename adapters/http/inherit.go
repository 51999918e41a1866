package http

import (
	"context"
	"errors"
	"net/http"

	"github.com/grove-coordination/grove/sdk"
)

// heir lets sdk.DoInheriting use the session of a request.
type heir struct {
	call *call
	last sdk.Message // the reply to the last operation, which is the write
}

// Do implements sdk.Doer. It returns the code of a reply as the error, and leaves it to doInheriting to explain that.
func (h *heir) Do(ctx context.Context, op sdk.Op) (sdk.Result, error) {
	err := h.call.as(func(s *caller) (err error) {
		h.last, err = s.ask(ctx, &op)
		return err
	})
	return h.last.Result, err
}

// doInheriting is call.do for a write in which a create without an ACL gets that of its parent.
func doInheriting(c *call, op sdk.Op) (sdk.Message, error) {
	h := &heir{call: c}
	result, err := sdk.DoInheriting(c.ctx, h, op)
	m := sdk.Message{Kind: op.Kind, Zxid: h.last.Zxid, Result: result}
	c.warnings.add(&m)
	if hidden, ok := errors.AsType[*sdk.HiddenACLError](err); ok {
		return m, &failure{http.StatusForbidden, "NoAuth", hidden.Error()}
	}
	if err != nil && !errors.As(err, &m.Code) {
		return m, explained(err)
	}
	if err := c.refused(&m); err != nil {
		return m, err
	}
	return m, answered(m.Code, subject(&op, m.Code))
}
