package store

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"sync"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/adapters/etcd/internal/client"
	"github.com/grove-coordination/grove/adapters/etcd/internal/events"
	"github.com/grove-coordination/grove/sdk"
)

// ErrRootDeleted says that the keys, and the revisions with them, are gone.
var ErrRootDeleted = status.Error(codes.Unavailable, "etcdserver: the root node of the keys was deleted")

var errStopped = rpctypes.ErrGRPCStopped

// Sessions are those of the clients with one login.
type Sessions struct{ clients, renewals *sdk.CallerPool }

func newSessions(host sdk.Host, who []sdk.Identity, clients, renewals int) *Sessions {
	login := sdk.Login{Identities: who}
	return &Sessions{sdk.NewCallerPool(host, login, clients), sdk.NewCallerPool(host, login, renewals)}
}

// NewSessions returns the sessions for a login, which open when they are needed. They must be closed.
func (s *Store) NewSessions(who []sdk.Identity) *Sessions {
	return newSessions(s.upkeep.host, who, clientSessions/loginShare, renewalSessions/loginShare)
}

// Close ends the sessions.
func (s *Sessions) Close() {
	var closing sync.WaitGroup // each may wait for a cluster that does not answer
	closing.Go(s.clients.Close)
	closing.Go(s.renewals.Close)
	closing.Wait()
}

type sessionsKey struct{}

// WithSessions returns a context in which a store uses these sessions. Nil means those of clients without a login.
func WithSessions(ctx context.Context, s *Sessions) context.Context {
	return context.WithValue(ctx, sessionsKey{}, s)
}

func (s *Store) sessionsOf(ctx context.Context) *Sessions {
	own, _ := ctx.Value(sessionsKey{}).(*Sessions)
	return cmp.Or(own, s.anonymous)
}

// sessionTries is the number of sessions on which call tries operations that it may repeat.
const sessionTries = 3

// call sends operations in one session. If the session ends first, it takes a new one, provided that the operations may be
// repeated or were not sent.
func call(ctx context.Context, sessions *sdk.ReopeningCaller, ops []sdk.Op, repeatable bool) ([]sdk.Message, error) {
	for try := 1; ; try++ {
		caller, err := sessions.Current(ctx)
		if err != nil {
			return nil, Failure(err)
		}
		replies, err := caller.CallAll(ctx, ops...)
		if c := client.CallOf(ctx); c != nil && !repeatable && !errors.Is(err, sdk.ErrNotSent) {
			c.Wrote.Store(true)
		}
		if !errors.Is(err, sdk.ErrSessionClosed) || try == sessionTries || !repeatable && !errors.Is(err, sdk.ErrNotSent) {
			return replies, Failure(err)
		}
		select {
		case <-caller.Done(): // so that Current opens a new one
		case <-ctx.Done():
		}
	}
}

// callInPool works like call, in the session that a pool lends to the client in ctx.
func callInPool(ctx context.Context, pool *sdk.CallerPool, ops []sdk.Op, repeatable bool) ([]sdk.Message, error) {
	sessions, giveBack := pool.Borrow(client.Of(ctx))
	defer giveBack()
	return call(ctx, sessions, ops, repeatable)
}

// Failure returns etcd's error for a request that got no answer from the cluster, or nil for nil.
func Failure(err error) error {
	if _, ok := status.FromError(err); ok {
		return err
	}
	switch {
	case errors.Is(err, context.Canceled):
		return rpctypes.ErrGRPCCanceled
	case errors.Is(err, context.DeadlineExceeded):
		return rpctypes.ErrGRPCTimeout
	case errors.Is(err, events.ErrStopped):
		return errStopped
	case errors.As(err, new(*sdk.KeysCompactedError)):
		return rpctypes.ErrGRPCCompacted
	case errors.Is(err, sdk.CodeFuture):
		return rpctypes.ErrGRPCFutureRev
	case errors.Is(err, sdk.CodeNoKey):
		return rpctypes.ErrGRPCKeyNotFound
	case errors.Is(err, sdk.CodeTooLarge):
		return rpctypes.ErrGRPCRequestTooLarge
	case errors.Is(err, sdk.CodeNoNode):
		return ErrRootDeleted
	case errors.Is(err, sdk.ErrRevoked) && (!errors.Is(err, sdk.ErrSessionClosed) || errors.Is(err, sdk.ErrNotSent)):
		return rpctypes.ErrGRPCInvalidAuthToken // the client repeats the request, so it must have had no effect
	case errors.Is(err, sdk.CodeQuotaExceeded) && !errors.Is(err, sdk.ErrSessionClosed): // the user has too many sessions
		return status.Error(codes.ResourceExhausted, "etcdserver: "+err.Error())
	case errors.Is(err, sdk.ErrNotServing):
		return rpctypes.ErrGRPCNoLeader
	case errors.Is(err, sdk.ErrSessionClosed):
		return rpctypes.ErrGRPCTimeoutDueToLeaderFail
	}
	return status.Error(codes.Unavailable, "etcdserver: "+err.Error())
}

// Refusal returns etcd's error for a reply, or nil if the operation has succeeded. The reason of a validator is its text.
func Refusal(reply *sdk.Message) error {
	code, _ := Outcome(reply)
	refusal := reply.Result.Refusal
	// Clients know etcd's errors for a missing permission and for a quota by their exact text.
	if refusal != nil && (refusal.Validator != "" || code != sdk.CodeNoAuth && !strings.HasPrefix(refusal.Reason, sdk.ReasonQuota)) {
		return status.Error(codes.InvalidArgument, refusal.Error())
	}
	switch code {
	case sdk.OK:
		return nil
	case sdk.CodeNoLease:
		return rpctypes.ErrGRPCLeaseNotFound
	case sdk.CodeNoAuth:
		return rpctypes.ErrGRPCPermissionDenied
	case sdk.CodeTooLarge, sdk.CodeFuture, sdk.CodeNoKey, sdk.CodeNoNode:
		return Failure(code)
	case sdk.CodeQuotaExceeded, sdk.CodeSystemError: // the second for little disk space or memory
		return rpctypes.ErrGRPCNoSpace
	case sdk.CodeSessionExpired, sdk.CodeConnectionLoss, sdk.CodeOperationTimeout:
		return rpctypes.ErrGRPCTimeout
	}
	return status.Error(codes.FailedPrecondition, "etcdserver: "+code.Error())
}

// Outcome returns the code of a reply. For a multi it returns that of the operation which has failed, and its index;
// otherwise the index is -1.
func Outcome(reply *sdk.Message) (code sdk.Code, index int) {
	for i := range reply.Result.Multi {
		if part := &reply.Result.Multi[i]; part.Code != sdk.OK {
			return part.Code, i
		}
	}
	return reply.Code, -1
}
