package treeclient

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// ownRoot is the root of the adapters' own nodes.
const ownRoot = sdk.FrontendsRoot + "/nats"

// identityInterval is how often an adapter without its identity asks for it again.
const identityInterval = 2 * time.Second

// identity is what the adapter's own sessions log in as. No client can log in so, or name it in an ACL.
var identity = sdk.Identity{Scheme: sdk.SchemeFrontend, ID: "nats"}

var errIdentityGranted = errors.New("the session has no login, and the adapter has got its identity since")

// OwnHost is the host for the nodes through which the adapters coordinate. Its sessions have the adapter's identity, and
// only that identity can change the nodes that they create. Before the first such session it closes the existing nodes.
//
// The Grove server refuses the identity if it is not granted. The
// sessions then have no login and create open nodes, and a goroutine waits for the identity until Close.
type OwnHost struct {
	sdk.Host
	log     *slog.Logger
	life    context.Context // ends with Close
	end     context.CancelFunc
	waiting sync.Once
	waiter  sync.WaitGroup

	mu     sync.Mutex // guards closed, and lets one goroutine at a time close the nodes
	closed bool       // the existing nodes are closed to clients
}

// NewOwnHost returns a host that opens its sessions on the given one. The caller must close it.
func NewOwnHost(ctx context.Context, host sdk.Host, log *slog.Logger) *OwnHost {
	h := &OwnHost{Host: host, log: log}
	h.life, h.end = context.WithCancel(ctx)
	return h
}

// WithoutIdentity returns the host behind an [OwnHost], whose sessions have no login and create no node by themselves.
func WithoutIdentity(host sdk.Host) sdk.Host {
	if own, ok := host.(*OwnHost); ok {
		return own.Host
	}
	return host
}

// Close stops waiting for the identity. It leaves the sessions open.
func (h *OwnHost) Close() {
	h.end()
	h.waiting.Do(func() {})
	h.waiter.Wait()
}

// Open implements sdk.Host.
func (h *OwnHost) Open(ctx context.Context, login sdk.Login) (sdk.Session, error) {
	session, err := h.openWithIdentity(ctx, login)
	if !errors.Is(err, sdk.CodeNoAuth) {
		return session, err
	}
	h.waiting.Do(func() { h.waiter.Go(h.awaitIdentity) })
	if session, err = h.Host.Open(ctx, login); err != nil {
		return nil, err
	}
	return anonymousSession{Session: session, host: h}, nil
}

func (h *OwnHost) openWithIdentity(ctx context.Context, login sdk.Login) (sdk.Session, error) {
	if err := h.closeNodesOnce(ctx); err != nil {
		return nil, err
	}
	login.Identities = []sdk.Identity{identity}
	session, err := h.Host.Open(ctx, login)
	if err != nil {
		return nil, err
	}
	return ownSession{session}, nil
}

// closeNodesOnce closes the existing nodes to clients, unless it has done so before. It returns sdk.CodeNoAuth while the
// adapter has no identity.
func (h *OwnHost) closeNodesOnce(ctx context.Context) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		return nil
	}
	s, err := open(ctx, h.Host, identity)
	if err != nil {
		return err
	}
	defer s.Close(ctx)
	c := closer{session: s}
	if err := c.run(ctx); err != nil {
		return err
	}
	if h.closed = true; c.changed > 0 {
		h.log.Info("clients can no longer change the nodes of the NATS publishers", "path", ownRoot, "nodes", c.changed)
	}
	return nil
}

func (h *OwnHost) awaitIdentity() {
	tick := time.NewTicker(identityInterval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			if h.closeNodesOnce(h.life) == nil {
				return
			}
		case <-h.life.Done():
			return
		}
	}
}

// ownSession gives each node that it creates the adapter's ACL.
type ownSession struct{ sdk.Session }

// Submit implements sdk.Session.
func (s ownSession) Submit(ctx context.Context, cookie uint64, op *sdk.Op) error {
	if op.Kind == sdk.OpCreate && op.Path != sdk.GroveRoot {
		closed := *op
		closed.ACL = ownACL()
		op = &closed
	}
	return s.Session.Submit(ctx, cookie, op)
}

// anonymousSession fails when it is refused because an adapter has closed the nodes. Its user then opens a new session,
// which has the identity.
type anonymousSession struct {
	sdk.Session
	host *OwnHost
}

// Next implements sdk.Session.
func (s anonymousSession) Next(ctx context.Context, dst []sdk.Message) (int, error) {
	n, err := s.Session.Next(ctx, dst)
	refused := slices.ContainsFunc(dst[:n], func(m sdk.Message) bool { return m.Code == sdk.CodeNoAuth })
	if refused && !errors.Is(s.host.closeNodesOnce(ctx), sdk.CodeNoAuth) {
		return 0, errIdentityGranted
	}
	return n, err
}
