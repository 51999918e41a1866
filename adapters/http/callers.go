package http

import (
	"context"
	"time"

	"github.com/grove-coordination/grove/adapters/internal/bylogin"
	"github.com/grove-coordination/grove/sdk"
)

const (
	sessionTimeout = 12 * time.Second // asked for; the host may give another one
	sessionIdle    = 6 * time.Second  // without a request, after which a session is closed
	openTimeout    = 10 * time.Second // for a session to open
	closeTimeout   = time.Second      // for it to close
)

// callers are the sessions of all logins that have sent something lately.
type callers struct {
	host    sdk.Host
	maxData int // see Config.MaxData
	require sdk.Requirement
	ctx     context.Context // ends with the server
	table   *bylogin.Table[login, *caller]
}

// newCallers returns an empty set. The limits of an urgent one make it close idle sessions, but refuse none; the places of
// its requests limit the rest.
func newCallers(ctx context.Context, host sdk.Host, cfg *Config, urgent bool) *callers {
	limits := bylogin.Limits{Total: maxCallers, PerUser: maxPerUser, PerAddress: maxPerAddress, Soft: urgent, Idle: sessionIdle}
	return &callers{
		host: host, maxData: cfg.MaxData, require: sdk.Requirement{Schemes: cfg.Require}, ctx: ctx,
		table: bylogin.New[login, *caller](ctx, limits),
	}
}

// enter returns the session of a login, which it opens if there is none. The caller of enter must call Leave of its entry.
func (p *callers) enter(ctx context.Context, l login, proof *proof) (*caller, error) {
	create := func(entry *bylogin.Entry[login, *caller]) *caller {
		return &caller{entry: entry, address: l.address, proof: *proof, maxData: p.maxData, ready: make(chan struct{})}
	}
	entry, err := p.table.Add(l, l.owner(), create, p.run)
	if err != nil {
		return nil, busy(err)
	}
	c := entry.Value
	select {
	case <-c.ready:
		err = c.failed
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		entry.Leave()
		return nil, err
	}
	return c, nil
}

func (p *callers) run(c *caller) { c.run(p.host, p.require) }
