package http

import (
	"context"
	"sync/atomic"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// unansweredKey finds the flag that says that a write of a request has got no answer. The flag is in the request's context,
// because a handler may reword or replace the error of that write.
type unansweredKey struct{}

// trackUnanswered returns a context with a new flag.
func trackUnanswered(ctx context.Context) context.Context {
	return context.WithValue(ctx, unansweredKey{}, new(atomic.Bool))
}

// noteUnanswered sets the flag, if ctx belongs to a request.
func noteUnanswered(ctx context.Context) {
	flag, ok := ctx.Value(unansweredKey{}).(*atomic.Bool)
	if ok {
		flag.Store(true)
	}
}

// hasUnanswered reports whether the flag is set.
func hasUnanswered(ctx context.Context) bool {
	flag, ok := ctx.Value(unansweredKey{}).(*atomic.Bool)
	return ok && flag.Load()
}

// changesState reports whether an operation can change something. A sync and a question about accounts only travel as
// writes.
func changesState(op *sdk.Op) bool {
	if op.Kind == sdk.OpReconfig {
		request, _, _ := access.Parse(op.Members) // another reconfig has no action, and so counts as a change
		return !request.Do.Reads()
	}
	return op.Kind.Writes() && op.Kind != sdk.OpSync
}
