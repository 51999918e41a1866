package http

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/adapters/internal/bylogin"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/budget"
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

// sessionCost is what a session takes without its login, in bytes. Most of it is the stacks of its goroutines.
const sessionCost = 32 << 10

// caller is the session of one login, which all its requests share.
type caller struct {
	entry   *bylogin.Entry[login, *caller] // ends when the session is to be closed
	address string                         // of the client
	proof   proof                          // only until the session is open, because it can have a password
	maxData int                            // see Config.MaxData; 0 once the gate is known to allow no more

	waiters waiters
	givenUp atomic.Pointer[error] // why the budget has ended the session

	ready   chan struct{}  // closed when the session is open, or has failed to open
	failed  error          // why it has not opened; read it when ready is closed
	session *sdk.Caller    // likewise
	proved  []sdk.Identity // likewise: as ACLs name them, without what the host derives from them
}

// run opens the session and passes on its events. It closes the session when its entry ends.
func (c *caller) run(host sdk.Host, require sdk.Requirement) {
	client := host.Admit(frontend, c.address, func(why error) {
		c.givenUp.Store(&why)
		c.entry.End()
	})
	defer client.Close()
	c.failed = c.start(host, client, require)
	if c.failed != nil {
		c.entry.End() // before others are told, so that they do not meet it again
		close(c.ready)
		return
	}
	close(c.ready)
	defer c.waiters.end()
	for {
		select {
		case <-c.session.Done(): // as when the node has lost its leader
			return
		case event := <-c.session.Events():
			c.waiters.wake(event.Path)
		case <-c.entry.Context().Done():
			closeSession(c.session)
			return
		}
	}
}

// start opens the session and logs in.
func (c *caller) start(host sdk.Host, client sdk.Client, require sdk.Requirement) error {
	p := c.proof
	c.proof = proof{}
	ctx, cancel := context.WithTimeout(c.entry.Context(), openTimeout)
	defer cancel()
	if err := client.Hold().Set(ctx, sdk.ForState, sessionCost+len(p.user)); err != nil {
		return err
	}
	if most := client.MaxWrite(); most > 0 && most <= c.maxData {
		c.maxData = 0
	}
	who, err := p.withLocalCredential(ctx, host, p.who)
	if err != nil {
		return err
	}
	discard := func(s sdk.Session) error { closeSession(sdk.NewCaller(s)); return nil }
	session, err := callAs(ctx, host, &p, &who, discard, func() (sdk.Session, error) {
		return host.Open(ctx, sdk.Login{Timeout: sessionTimeout, Identities: who, Client: client, Require: require, AnyKeyUser: true})
	})
	if errors.Is(err, sdk.CodeQuotaExceeded) { // the text names the user and its limit
		return explained(err).saying("%v", err)
	}
	if err != nil {
		return err
	}
	c.session, c.proved = sdk.NewCaller(session), who
	if p.digest {
		var m sdk.Message
		m, err = c.ask(ctx, &sdk.Op{Kind: sdk.OpAuth, Scheme: sdk.SchemeDigest, Data: []byte(p.user + ":" + p.password)})
		c.proved = slices.Concat(who, m.Result.Who)
	}
	if err != nil {
		closeSession(c.session)
	}
	return err
}

// closeSession closes a session. If the host does not answer, the session expires.
func closeSession(session *sdk.Caller) {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	_ = session.Close(ctx)
}

// do carries out an operation and waits for the reply. errNotSent says that the operation had no effect.
func (c *caller) do(ctx context.Context, op *sdk.Op) (sdk.Message, error) {
	return c.doFor(ctx, nil, op)
}

// doFor works like do, and lets the host reserve a large result in the memory of a request, which may be nil.
func (c *caller) doFor(ctx context.Context, memory budget.Reserver, op *sdk.Op) (m sdk.Message, err error) {
	if !op.Kind.Info().Costly {
		return c.submit(ctx, op)
	}
	err = budget.Do(ctx, memory, func(ctx context.Context) (err error) {
		m, err = c.submit(ctx, op)
		return err
	})
	return m, err
}

// submit makes one attempt of do.
func (c *caller) submit(ctx context.Context, op *sdk.Op) (sdk.Message, error) {
	if c.maxData > 0 && op.Kind.Writes() && op.Size() > c.maxData {
		return sdk.Message{}, errTooLarge(fmt.Sprintf("%s: it has more than %d bytes", sdk.ReasonTooLarge, c.maxData))
	}
	m, err := c.session.Call(ctx, *op)
	sent := !errors.Is(err, sdk.ErrNotSent)
	if err != nil && sent && changesState(op) {
		noteUnanswered(ctx)
	}
	why := c.givenUp.Load()
	if why != nil && errors.Is(err, sdk.ErrSessionClosed) {
		err = fmt.Errorf("%w: %w", sdk.ErrSessionClosed, *why)
	}
	switch {
	case err == nil:
		return m, nil
	case sent && ctx.Err() != nil:
		return m, errLate
	case errors.Is(err, sdk.ErrRevoked) && (!sent || !op.Kind.Writes()):
		return m, fmt.Errorf("%w: %w", errNotSent, err)
	case errors.Is(err, sdk.ErrRevoked):
		return m, errLoginChanged
	case sent && errors.Is(err, sdk.ErrOverwhelmed):
		return m, cutOff{errLost.saying("%v; a write may have been applied", err)}
	case sent:
		return m, errLost
	case errors.Is(err, sdk.ErrSessionClosed), c.session.Err() != nil:
		return m, fmt.Errorf("%w: %w", errNotSent, err)
	}
	return m, err
}

// cutOff is errLost with another cause: the session has taken too much memory.
type cutOff struct{ *failure }

func (c cutOff) Unwrap() []error { return []error{c.failure, errLost} }

// errNotSent says that the session had ended before the operation, which another session can carry out.
var errNotSent = errors.New("the session has ended")

// ask is do for an operation that must succeed.
func (c *caller) ask(ctx context.Context, op *sdk.Op) (sdk.Message, error) {
	m, err := c.do(ctx, op)
	if err == nil {
		err = m.Code.Err()
	}
	return m, err
}

// waiters are the requests that wait for the watches of one session.
type waiters struct {
	mu     sync.Mutex // guards the fields below
	byPath map[string]map[*func()]struct{}
	ended  bool
}

// add calls wake for each event of a path and when the session ends, until stop is called. wake must not block.
func (w *waiters) add(path string, wake func()) (stop func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.ended {
		wake()
	}
	if w.byPath == nil {
		w.byPath = make(map[string]map[*func()]struct{})
	}
	if w.byPath[path] == nil {
		w.byPath[path] = make(map[*func()]struct{})
	}
	w.byPath[path][&wake] = struct{}{}
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		if delete(w.byPath[path], &wake); len(w.byPath[path]) == 0 {
			delete(w.byPath, path)
		}
	}
}

// wake wakes the requests that wait for a path.
func (w *waiters) wake(path string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for wake := range w.byPath[path] {
		(*wake)()
	}
}

// end wakes all requests, because the session and its watches are gone.
func (w *waiters) end() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.ended = true
	for _, all := range w.byPath {
		for wake := range all {
			(*wake)()
		}
	}
}
