package gate

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/core/auth/login"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/budget"
)

// Client is one connection or request at a frontend. It implements sdk.Client.
type Client struct {
	gate       *Gate
	frontend   *frontend
	address    string
	account    *budget.Account
	disconnect func(error)  // nil for none
	waiting    atomic.Int32 // calls of Set

	mu       sync.Mutex // guards the fields below; no other lock is taken under it
	sessions []*Session
	why      error // the budget has given the client up
}

var _ sdk.Client = (*Client)(nil)

// Admit works like sdk.Host.Admit.
func (g *Gate) Admit(name, address string, disconnect func(error)) *Client {
	c := &Client{gate: g, frontend: g.frontend(name), address: address, disconnect: disconnect}
	c.account = g.cfg.Budget.Open(address, c.giveUp)
	return c
}

// giveUp ends the client's sessions and its connection, because it holds too much memory.
func (c *Client) giveUp(why error) {
	c.count(why)
	level := slog.LevelDebug
	if now := time.Now(); now.Sub(c.gate.warned) >= time.Second {
		level, c.gate.warned = slog.LevelWarn, now
	}
	c.gate.cfg.Logger.Log(context.Background(), level, "a client is disconnected",
		"frontend", c.frontend.name, "address", c.address, "why", why, "setting", "memory.clients")
	c.mu.Lock()
	c.why = why
	sessions := slices.Clone(c.sessions)
	c.mu.Unlock()
	for _, s := range sessions {
		s.end(fmt.Errorf("%w: %w", sdk.ErrSessionClosed, why))
	}
	if c.disconnect != nil {
		c.disconnect(why)
	}
}

// count counts a refusal of the budget.
func (c *Client) count(why error) {
	if exceeded, ok := errors.AsType[*budget.Exceeded](why); ok {
		c.frontend.limited[[...]reason{stalled, memory, unread, memory}[exceeded.Use]].Add(1)
	}
}

// Hold implements sdk.Client.
func (c *Client) Hold() sdk.Hold { return countedHold{c.account.Hold(), c} }

// countedHold counts the calls that wait, and the sizes that are beyond one client's limit.
type countedHold struct {
	*budget.Hold
	client *Client
}

// Set implements sdk.Hold.
func (h countedHold) Set(ctx context.Context, use sdk.MemoryUse, bytes int) error {
	h.client.waiting.Add(1)
	defer h.client.waiting.Add(-1)
	err := h.Hold.Set(ctx, use, bytes)
	if err != nil && int64(bytes) > h.client.gate.cfg.Budget.ClientLimit() {
		h.client.frontend.limited[memory].Add(1)
	}
	return err
}

// MaxWrite implements sdk.Client.
func (c *Client) MaxWrite() int { return c.frontend.maxWrite }

// RefuseLarge implements sdk.Client.
func (c *Client) RefuseLarge(who []sdk.Identity, op *sdk.Op) *sdk.Rejection {
	refusal, plugin := c.frontend.refuseLarge(), ""
	if len(who) > 0 && who[0].Scheme == sdk.SchemeFrontend {
		plugin, who = who[0].ID, who[1:]
	}
	if !c.gate.cfg.Revocations.Holds(who) {
		who = nil
	}
	c.gate.cfg.Audit(0, plugin, login.WithoutLocal(who), op, refusal)
	return refusal
}

// Close implements sdk.Client.
func (c *Client) Close() { c.account.Close() }
