package auth

import (
	"context"
	"crypto/sha256"
	"errors"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/adapters/etcd/internal/client"
	"github.com/grove-coordination/grove/adapters/etcd/internal/store"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

const (
	// MaxCallers limits the tokens and certificates that have calls in flight at one member.
	MaxCallers = 1500
	// MaxAccountCallers limits those of one account, so that it cannot lock the others out.
	MaxAccountCallers = 150
	// idleTime is how long a caller keeps its sessions without a call.
	idleTime = time.Minute
)

var errManyCallers = status.Errorf(codes.ResourceExhausted, "etcdserver: too many requests: %d logins have calls in flight", MaxCallers)

var errManyTokens = status.Errorf(codes.ResourceExhausted,
	"etcdserver: too many requests: %d tokens of this account have calls in flight", MaxAccountCallers)

// login tells callers apart. It has no secret.
type login struct {
	token       [sha256.Size]byte
	certificate client.Certificate
}

func tokenOf(ctx context.Context) string {
	for _, field := range []string{rpctypes.TokenFieldNameGRPC, rpctypes.TokenFieldNameSwagger} {
		if values := metadata.ValueFromIncomingContext(ctx, field); len(values) > 0 {
			return strings.TrimPrefix(values[0], "Bearer ")
		}
	}
	return ""
}

// enter finds the caller of a call, and counts the call until leave. As in etcd, a token comes before a certificate, and
// a wrong one is ignored while the keys need no login.
func (g *Guard) enter(ctx context.Context) (*Caller, error) {
	token, from, open := tokenOf(ctx), client.Of(ctx), !g.anonymous.Rights().Limited()
	if token != "" && (!open || access.IsToken(token) || strings.Count(token, ".") == 2 && g.monitor.HasAccounts()) {
		key := login{token: sha256.Sum256([]byte(token))}
		c, err := g.enterByToken(ctx, key, token, open)
		if !open || !errors.Is(err, rpctypes.ErrGRPCInvalidAuthToken) {
			return c, err
		}
	}
	key := login{certificate: from.Certificate}
	if key == (login{}) || open && !g.monitor.HasAccounts() {
		return g.anonymous, nil
	}
	if c, _ := g.join(key, nil); c != nil {
		return c, nil
	}
	var proved []sdk.Identity
	if subject := key.certificate.Subject; subject != "" {
		proved = append(proved, sdk.Identity{Scheme: "x509", ID: subject})
	}
	if name := key.certificate.CommonName; name != "" {
		proved = append(proved, access.KeyUser(g.store.Root, name))
	}
	return g.add(ctx, key, proved)
}

// enterByToken is enter for a token. While the keys are open it remembers a wrong one, which clients go on sending.
func (g *Guard) enterByToken(ctx context.Context, key login, token string, open bool) (*Caller, error) {
	if c, _ := g.join(key, nil); c != nil {
		return c, nil
	}
	if open && g.wrong.has(key) {
		return nil, rpctypes.ErrGRPCInvalidAuthToken
	}
	ctx, cancel := context.WithTimeout(ctx, store.Timeout)
	defer cancel()
	proved, err := sdk.LogIn(ctx, g.host, g.credentials(ctx, "", token))
	if open && errors.Is(err, sdk.ErrWrongLogin) {
		g.wrong.add(key)
	}
	if err != nil {
		return nil, loginFailure(err, rpctypes.ErrGRPCInvalidAuthToken)
	}
	return g.add(ctx, key, proved)
}

func (g *Guard) credentials(ctx context.Context, user, secret string) sdk.Credentials {
	return sdk.Credentials{User: user, Secret: secret, Frontend: frontendName, Address: client.Of(ctx).Address, Keys: g.store.Root}
}

// add makes the caller of a new login, and adds a call to it.
func (g *Guard) add(ctx context.Context, key login, proved []sdk.Identity) (*Caller, error) {
	ctx, cancel := context.WithTimeout(ctx, store.Timeout)
	defer cancel()
	fresh := &Caller{guard: g, proved: proved}
	if err := fresh.refresh(ctx); err != nil {
		return nil, store.Failure(err)
	}
	return g.join(key, fresh)
}

// loginSet has up to MaxCallers logins. When it is full, it starts again.
type loginSet struct {
	mu  sync.RWMutex // guards all
	all map[login]bool
}

func (s *loginSet) has(key login) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.all[key]
}

func (s *loginSet) add(key login) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.all == nil || len(s.all) >= MaxCallers {
		s.all = map[login]bool{}
	}
	s.all[key] = true
}

// loginFailure returns etcd's error for that of sdk.LogIn.
func loginFailure(err, ifWrong error) error {
	switch {
	case errors.Is(err, sdk.ErrWrongLogin):
		return ifWrong
	case errors.Is(err, sdk.ErrTooManyLogins):
		return status.Error(codes.ResourceExhausted, "etcdserver: "+err.Error())
	}
	return store.Failure(err)
}

// join adds a call to the caller of a login. If there is none, fresh becomes that caller, unless it is nil.
func (g *Guard) join(key login, fresh *Caller) (*Caller, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if c := g.callers[key]; c != nil && c.life.Err() == nil {
		c.calls++
		return c, nil
	}
	if fresh == nil {
		return nil, nil
	}
	if !g.makeRoomFor(fresh.proved[0]) {
		return nil, errManyTokens
	}
	if len(g.callers) >= MaxCallers {
		if g.dropIdle(0); len(g.callers) >= MaxCallers {
			return nil, errManyCallers
		}
	}
	fresh.life, fresh.end = context.WithCancel(g.life)
	fresh.calls, fresh.sessions, g.callers[key] = 1, g.store.NewSessions(fresh.Identities()), fresh
	g.running.Go(func() {
		fresh.follow()
		fresh.sessions.Close()
	})
	return fresh, nil
}

// makeRoomFor reports whether an account may have another caller. At the limit, it ends one that has no call. The caller
// holds mu.
func (g *Guard) makeRoomFor(account sdk.Identity) bool {
	var count int
	var idle *Caller
	for _, c := range g.callers {
		if c.proved[0] != account || c.life.Err() != nil {
			continue
		}
		if count++; c.calls == 0 {
			idle = c
		}
	}
	if count >= MaxAccountCallers && idle != nil {
		idle.end()
		count--
	}
	return count < MaxAccountCallers
}

// Retain keeps the sessions of a caller open for work that outlasts its call, until release is called or the login ends.
func (c *Caller) Retain() (release func()) {
	if c != c.guard.anonymous {
		c.guard.mu.Lock()
		defer c.guard.mu.Unlock()
		c.calls++
	}
	return func() { c.guard.leave(c, nil) }
}

// leave ends a call with its error.
func (g *Guard) leave(c *Caller, err error) {
	if c == g.anonymous {
		return
	}
	if errors.Is(err, rpctypes.ErrGRPCInvalidAuthToken) { // the server has revoked or forgotten the login
		c.end()
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	c.calls, c.used = c.calls-1, time.Now()
}

// dropIdle ends the callers that have had no call for some time. The caller holds mu.
func (g *Guard) dropIdle(limit time.Duration) {
	for key, c := range g.callers {
		if c.life.Err() != nil || c.calls == 0 && time.Since(c.used) >= limit {
			c.end()
			delete(g.callers, key)
		}
	}
}
