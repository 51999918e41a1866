package treeclient

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

const (
	sessionTimeout = 6 * time.Second // also how long a killed adapter keeps its locks
	closeTimeout   = 2 * time.Second
	statusInterval = 250 * time.Millisecond
)

// Session is a session that keeps itself alive until Close. It has no login, unless its host is an [OwnHost].
type Session struct {
	*sdk.Caller
}

// Open opens a session.
func Open(ctx context.Context, host sdk.Host) (*Session, error) { return open(ctx, host) }

func open(ctx context.Context, host sdk.Host, who ...sdk.Identity) (*Session, error) {
	session, err := host.Open(ctx, sdk.Login{Timeout: sessionTimeout, Identities: who})
	if err != nil {
		return nil, fmt.Errorf("session: %w", err)
	}
	return &Session{Caller: sdk.NewCaller(session)}, nil
}

// Close ends the session and so deletes its ephemeral nodes, even if ctx has ended.
func (s *Session) Close(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
	defer cancel()
	_ = s.Caller.Close(ctx) // after a failure the session expires
}

// CreateParents creates the missing ancestors of a path, with the open ACL unless the host is an [OwnHost].
func (s *Session) CreateParents(ctx context.Context, path string) error {
	var ops []sdk.Op
	for parent, _ := sdk.SplitPath(path); parent != "/"; parent, _ = sdk.SplitPath(parent) {
		ops = append(ops, sdk.Op{Kind: sdk.OpCreate, Path: parent, ACL: sdk.OpenACL()})
	}
	slices.Reverse(ops)
	replies, err := s.CallAll(ctx, ops...)
	for _, m := range replies {
		if m.Code != sdk.OK && m.Code != sdk.CodeNodeExists {
			return m.Code
		}
	}
	return err
}

// AwaitStatus asks for the status until the Grove server answers, which it does not do while it starts.
func AwaitStatus(ctx context.Context, host sdk.Host) (sdk.Status, error) {
	for {
		status, err := host.Status(ctx)
		if err == nil {
			return status, nil
		}
		select {
		case <-time.After(statusInterval):
		case <-ctx.Done():
			return sdk.Status{}, fmt.Errorf("status: %w", err)
		}
	}
}
