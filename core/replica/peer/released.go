package peer

import (
	"context"
	"maps"
	"time"

	"github.com/grove-coordination/grove/core/internal/question"
	"github.com/grove-coordination/grove/core/internal/sleep"
	"github.com/grove-coordination/grove/core/replica/cluster"
)

// This file keeps the names that only programs for earlier releases use.

// allCalls returns Calls with the handlers that have a field of their own.
func (h *Handlers) allCalls() question.Handlers {
	all := make(question.Handlers)
	for name, list := range map[question.Name]func() []byte{question.Clients: h.Clients, question.Denials: h.Denials, question.Vitals: h.Vitals} {
		all[name] = func(context.Context, []byte) ([]byte, error) {
			if list == nil {
				return nil, nil
			}
			return list(), nil
		}
	}
	for name, answer := range map[question.Name]func([]byte) []byte{question.Frontends: h.Frontends, question.Revisions: h.Revisions} {
		all[name] = func(_ context.Context, body []byte) ([]byte, error) {
			if answer == nil {
				return nil, nil
			}
			return answer(body), nil
		}
	}
	maps.Copy(all, h.Calls)
	return all
}

// Clients asks whichever node answers at an address who its clients are.
//
// Deprecated: Use Call, which checks who answers.
func (p *Port) Clients(ctx context.Context, addr string) ([]byte, error) {
	return p.Call(ctx, cluster.Member{Addr: addr}, question.Clients, nil)
}

// ClientsOf asks a member who its clients are.
//
// Deprecated: Use Call.
func (p *Port) ClientsOf(ctx context.Context, m cluster.Member) ([]byte, error) {
	return p.Call(ctx, m, question.Clients, nil)
}

// DenialsOf asks a member which writes it has refused.
//
// Deprecated: Use Call.
func (p *Port) DenialsOf(ctx context.Context, m cluster.Member) ([]byte, error) {
	return p.Call(ctx, m, question.Denials, nil)
}

// VitalsOf asks a member to describe its health.
//
// Deprecated: Use Call.
func (p *Port) VitalsOf(ctx context.Context, m cluster.Member) ([]byte, error) {
	return p.Call(ctx, m, question.Vitals, nil)
}

// AskFrontends passes an operator's request about frontends to a member.
//
// Deprecated: Use Call.
func (p *Port) AskFrontends(ctx context.Context, m cluster.Member, request []byte) ([]byte, error) {
	return p.Call(ctx, m, question.Frontends, request)
}

// AskRevisions asks a member for earlier revisions of keys.
//
// Deprecated: Use Call.
func (p *Port) AskRevisions(ctx context.Context, m cluster.Member, request []byte) ([]byte, error) {
	return p.Call(ctx, m, question.Revisions, request)
}

// NoteClient does nothing.
//
// Deprecated: The leader announces every commit at once.
func (t *Transport) NoteClient() {}

// Sleep waits for a time, and returns false when ctx ends first.
func Sleep(ctx context.Context, d time.Duration) bool { return sleep.For(ctx, d) }
