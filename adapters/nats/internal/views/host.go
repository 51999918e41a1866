package views

import (
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"

	"github.com/grove-coordination/grove/adapters/internal/readrights"
	"github.com/grove-coordination/grove/sdk"
)

var errRightsChanged = errors.New("permissions or spaces have changed: ask again")

// loginHost is a host whose sessions, feeds and snapshots have the identities of one login. It does not embed Host,
// because the other methods ignore that login.
type loginHost struct {
	sdk.UnimplementedHost
	Host  sdk.Host
	who   []sdk.Identity // nil for the clients without an account, unless the publisher has a token
	nodes sdk.Host       // opens the feeds and the snapshots

	sessions atomic.Pointer[sdk.ReopeningCaller] // for readableAt; nil until the view answers requests, and in Shared

	mu       sync.Mutex // guards the fields below
	known    readrights.State
	ofRights period // ends when the login has other rights
	ofState  period // also ends when a space is added or removed
}

// Status implements sdk.Host.
func (h *loginHost) Status(ctx context.Context) (sdk.Status, error) { return h.Host.Status(ctx) }

// Sync implements sdk.Host. It shows nothing, so it needs no login.
func (h *loginHost) Sync(ctx context.Context) error { return h.Host.Sync(ctx) }

// period is a context that begins again after each end. It needs the lock of its owner.
type period struct {
	ctx    context.Context // nil until current is called
	cancel context.CancelFunc
}

func (p *period) current() context.Context {
	if p.ctx == nil || p.ctx.Err() != nil {
		p.ctx, p.cancel = context.WithCancel(context.Background())
	}
	return p.ctx
}

func (p *period) end() {
	if p.ctx != nil {
		p.cancel()
	}
}

// currentPeriod returns a context that ends when awaitRights notices other rights.
func (h *loginHost) currentPeriod() context.Context {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.ofRights.current()
}

// knownState returns the last known state, and a context that ends when awaitRights notices another.
func (h *loginHost) knownState() (readrights.State, context.Context) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.known, h.ofState.current()
}

// awaitRights returns when the rights of the login or the spaces differ from the known ones, and so at once at first.
func (h *loginHost) awaitRights(ctx context.Context) (sdk.Rights, error) {
	before, _ := h.knownState()
	now, err := readrights.Await(ctx, h.Host, h.who, before)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.known = now
	if err != nil || now.Own.Version != before.Own.Version {
		h.ofRights.end()
	}
	h.ofState.end()
	return now.Own, err
}

// KnownRights implements fanout.Login.
func (h *loginHost) KnownRights() (rights sdk.Rights, outdated <-chan struct{}) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.known.Own, h.ofRights.current().Done()
}

// CurrentRights implements fanout.Login.
func (h *loginHost) CurrentRights(ctx context.Context) (sdk.Rights, error) {
	return h.Host.AwaitRights(ctx, h.who, 0)
}

// followRights returns when the login or ctx ends.
func (h *loginHost) followRights(ctx context.Context) (err error) {
	for err == nil {
		_, err = h.awaitRights(ctx)
	}
	return err
}

// Open implements sdk.Host.
func (h *loginHost) Open(ctx context.Context, login sdk.Login) (sdk.Session, error) {
	login.Identities = h.who
	return h.Host.Open(ctx, login)
}

// Follow implements sdk.Host.
func (h *loginHost) Follow(ctx context.Context, want sdk.Following) (sdk.Feed, error) {
	return h.nodes.Follow(ctx, want)
}

// Snapshot implements sdk.Host.
func (h *loginHost) Snapshot(ctx context.Context, path string) (sdk.Snapshot, error) {
	rights, err := h.readableAt(ctx, path)
	if err != nil {
		return nil, err
	}
	s, err := h.nodes.Snapshot(ctx, path)
	if err != nil {
		return nil, err
	}
	return loginSnapshot{s, h, rights}, nil
}

// loginSnapshot fails after the rights of its login have changed, because a plugin reads ahead of a slow client.
type loginSnapshot struct {
	sdk.Snapshot
	host   *loginHost
	rights readable
}

// Rights implements snapshot.OfLogin.
func (s loginSnapshot) Rights() string { return s.rights.digest }

// Next implements sdk.Snapshot.
func (s loginSnapshot) Next(ctx context.Context, dst []sdk.Change) (int, error) {
	if s.rights.period.Err() != nil {
		return 0, errRightsChanged
	}
	n, err := s.Snapshot.Next(ctx, dst)
	if errors.Is(err, io.EOF) {
		if err := s.host.confirm(ctx, s.rights); err != nil {
			return 0, err
		}
	}
	return n, err
}
