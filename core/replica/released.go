package replica

import (
	"context"
	"time"

	"github.com/grove-coordination/grove/core/internal/question"
)

// This file keeps the methods that only programs for earlier releases call.

// LowSpace returns what Config.OtherShortage of this node reports.
//
// Deprecated: Members no longer tell the leader of a shortage. Use Config.Pause, and Status.LowSpace for this node's disk.
func (l *Log) LowSpace() bool { return l.cfg.OtherShortage != nil && l.cfg.OtherShortage() }

// Ask passes a text to Config.Answer of another member; see membership.Node.Ask.
//
// Deprecated: Use Call.
func (l *Log) Ask(ctx context.Context, id, question string, within time.Duration) (answer string, err error) {
	return l.members.Ask(ctx, id, question, within)
}

// Clients asks another member who its clients are.
//
// Deprecated: Use Call.
func (l *Log) Clients(ctx context.Context, id string) ([]byte, error) {
	return l.Call(ctx, id, question.Clients, nil)
}

// Denials asks another member which writes it has refused.
//
// Deprecated: Use Call.
func (l *Log) Denials(ctx context.Context, id string) ([]byte, error) {
	return l.Call(ctx, id, question.Denials, nil)
}

// Vitals asks another member to describe its health.
//
// Deprecated: Use Call.
func (l *Log) Vitals(ctx context.Context, id string) ([]byte, error) {
	return l.Call(ctx, id, question.Vitals, nil)
}

// AskFrontends passes a request about frontends to another member.
//
// Deprecated: Use Call.
func (l *Log) AskFrontends(ctx context.Context, id string, request []byte) ([]byte, error) {
	return l.Call(ctx, id, question.Frontends, request)
}

// AskRevisions asks another member for earlier revisions of keys.
//
// Deprecated: Use Call.
func (l *Log) AskRevisions(ctx context.Context, id string, request []byte) ([]byte, error) {
	return l.Call(ctx, id, question.Revisions, request)
}
