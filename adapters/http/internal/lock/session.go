package lock

import (
	"context"
	"errors"

	"github.com/grove-coordination/grove/sdk"
)

// Session is what the locks need of the caller's session, which other requests use too.
type Session interface {
	// Do carries out an operation. It returns an error if there is no reply, or if the server has refused a write and said why.
	Do(ctx context.Context, op sdk.Op) (sdk.Message, error)
	// Notify calls wake when a watch of the session fires for a path or the session ends, until stop is called.
	Notify(path string, wake func()) (stop func())
}

// errChanged says that the nodes are no longer as they were read. The reader looks again.
var errChanged = errors.New("the nodes of the lock have changed")

// ask carries out an operation, and returns its code as the error.
func ask(ctx context.Context, s Session, op sdk.Op) (sdk.Result, error) {
	m, err := s.Do(ctx, op)
	if err != nil {
		return sdk.Result{}, err
	}
	return m.Result, m.Code.Err()
}

// catchUp makes the next reads include every write that is committed by now.
func catchUp(ctx context.Context, s Session) error {
	_, err := ask(ctx, s, sdk.Op{Kind: sdk.OpSync, Path: "/"})
	return err
}

// commit carries out a transaction. It returns errChanged if a check fails or a node is missing.
func commit(ctx context.Context, s Session, ops []sdk.Op) error {
	result, err := ask(ctx, s, sdk.Op{Kind: sdk.OpMulti, Ops: ops})
	for _, r := range result.Multi {
		switch r.Code {
		case sdk.OK, sdk.CodeRuntimeInconsistency:
		case sdk.CodeBadVersion, sdk.CodeNoNode, sdk.CodeNodeExists:
			return errChanged
		default:
			return r.Code
		}
	}
	return err
}

// alarm wakes a request when one of the nodes that it has read changes.
type alarm struct {
	session Session
	rung    chan struct{}
	stops   []func()
}

func newAlarm(s Session) *alarm { return &alarm{session: s, rung: make(chan struct{}, 1)} }

// read carries out a read, and leaves a watch.
func (a *alarm) read(ctx context.Context, kind sdk.OpKind, path string) (sdk.Result, error) {
	a.stops = append(a.stops, a.session.Notify(path, func() {
		select {
		case a.rung <- struct{}{}:
		default:
		}
	}))
	return ask(ctx, a.session, sdk.Op{Kind: kind, Path: path, Watch: true})
}

// stop ends the notifications.
func (a *alarm) stop() {
	for _, stop := range a.stops {
		stop()
	}
}
