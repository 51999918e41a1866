package auth

import (
	"cmp"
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
	"github.com/grove-coordination/grove/adapters/internal/bylogin"
	"github.com/grove-coordination/grove/adapters/internal/share"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/usage"
)

const (
	// MaxCallers limits the tokens and certificates that have calls in flight at one member.
	MaxCallers = 1500
	// MaxAccountCallers limits those of one user, so that it cannot lock the others out.
	MaxAccountCallers = 150
	// idleTime is how long a caller keeps its sessions without a call.
	idleTime = time.Minute
)

// login tells callers apart. It has no secret.
type login struct {
	token       [sha256.Size]byte
	certificate client.Certificate
	link        string // the credential of a linked address or certificate
	listed      bool   // the client with that link needs no login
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
// a wrong one is ignored while the keys need no login. A call lasts if its wait has no limit.
func (g *Guard) enter(ctx context.Context, lasts bool) (*Caller, error) {
	token, from, listed := tokenOf(ctx), client.Of(ctx), g.isListed(ctx)
	open := listed && !g.anonymous.Rights().Limited()
	if token != "" && (!open || access.IsToken(token) || strings.Count(token, ".") == 2 && g.monitor.HasAccounts()) {
		key := login{token: sha256.Sum256([]byte(token))}
		c, err := g.enterByToken(ctx, key, token, open)
		if !open || !errors.Is(err, rpctypes.ErrGRPCInvalidAuthToken) {
			return c, err
		}
	}
	if open && !g.monitor.HasAccounts() {
		return g.enterWithoutAccounts(ctx, from.Certificate, lasts), nil
	}
	linked, err := g.linkedLogin(ctx, from, listed)
	key := login{certificate: from.Certificate}
	switch {
	case err != nil:
		return nil, store.Failure(err)
	case linked != nil:
		key = login{link: linked[1].ID, listed: listed}
	case !listed:
		return nil, rpctypes.ErrGRPCUserEmpty
	case key == (login{}):
		return g.anonymous, nil
	}
	if entry := g.callers.Join(key); entry != nil {
		return entry.Value, nil
	}
	if linked != nil {
		return g.add(ctx, key, linked, !listed)
	}
	return g.add(ctx, key, g.identitiesOf(from.Certificate), false)
}

// enterWithoutAccounts is enter while nobody has an account. A certificate then matters only to a call that may last until
// its user exists, and needs a login. Beyond MaxCallers, such a call goes on without its name.
func (g *Guard) enterWithoutAccounts(ctx context.Context, certificate client.Certificate, lasts bool) *Caller {
	if !lasts || certificate.CommonName == "" {
		return g.anonymous
	}
	key := login{certificate: certificate}
	if entry := g.callers.Join(key); entry != nil {
		return entry.Value
	}
	c, _ := g.add(ctx, key, g.identitiesOf(certificate), false)
	return cmp.Or(c, g.anonymous)
}

// isListed reports whether the client of a call gets in without a login.
func (g *Guard) isListed(ctx context.Context) bool {
	return g.listed == nil || g.listed(client.Of(ctx).Certificate)
}

// identitiesOf returns what the certificate of a listed client proves.
func (g *Guard) identitiesOf(certificate client.Certificate) (proved []sdk.Identity) {
	if subject := certificate.Subject; subject != "" {
		proved = append(proved, sdk.Identity{Scheme: "x509", ID: subject})
	}
	if name := certificate.CommonName; name != "" {
		proved = append(proved, access.KeyUser(g.store.Root, name))
	}
	return proved
}

// linkedLogin returns the login of a client without a token: that of its certificate, or else that of its address. It
// returns nil if neither is linked, and for the linked certificate of a listed client, whose sessions find the link.
func (g *Guard) linkedLogin(ctx context.Context, from *client.Client, listed bool) ([]sdk.Identity, error) {
	byAddress, err := sdk.LinkedLogin(ctx, g.host, sdk.Identity{Scheme: "ip", ID: from.Address})
	if err != nil || listed && byAddress == nil {
		return nil, err
	}
	for _, id := range g.identitiesOf(from.Certificate) {
		switch byCertificate, err := sdk.LinkedLogin(ctx, g.host, id); {
		case err != nil, byCertificate != nil && listed:
			return nil, err
		case byCertificate != nil && id.Scheme != sdk.SchemeKeys:
			return byCertificate, nil
		}
	}
	return byAddress, nil
}

// enterByToken is enter for a token. While the keys are open it remembers a wrong one, which clients go on sending.
func (g *Guard) enterByToken(ctx context.Context, key login, token string, open bool) (*Caller, error) {
	if entry := g.callers.Join(key); entry != nil {
		return entry.Value, nil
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
	return g.add(ctx, key, proved, g.listed != nil && proved[0].Scheme != sdk.SchemeKeys)
}

func (g *Guard) credentials(ctx context.Context, user, secret string) sdk.Credentials {
	return sdk.Credentials{User: user, Secret: secret, Frontend: frontendName, Address: client.Of(ctx).Address, Keys: g.store.Root}
}

// add makes the caller of a new login, and adds a call to it.
func (g *Guard) add(ctx context.Context, key login, proved []sdk.Identity, byAccount bool) (*Caller, error) {
	ctx, cancel := context.WithTimeout(ctx, store.Timeout)
	defer cancel()
	fresh := &Caller{guard: g, proved: proved, byAccount: byAccount, byToken: key.token != [sha256.Size]byte{}, logged: newRefusalLimit()}
	fresh.nameless = key.certificate.Subject != "" && key.certificate.CommonName == ""
	if err := fresh.refresh(ctx); err != nil {
		return nil, store.Failure(err)
	}
	fresh.user = access.FindUser(ctx, g.host, proved)
	entry, err := g.callers.Add(key, share.OwnerOf(fresh.user, client.Of(ctx).Address), fresh.occupy, (*Caller).run)
	switch _, atLimit := errors.AsType[*share.LimitError](err); {
	case atLimit:
		return nil, client.AtLimit(err)
	case err != nil:
		return nil, errEnded
	}
	return entry.Value, nil
}

// Uses returns how many tokens and certificates of each user have calls in flight.
func (g *Guard) Uses() []usage.Use { return g.callers.Report().Uses(usage.EtcdLogins) }

// occupy makes a new caller the one of an entry, and returns it.
func (c *Caller) occupy(entry *bylogin.Entry[login, *Caller]) *Caller {
	c.entry, c.life, c.end = entry, entry.Context(), entry.End
	c.sessions, c.alone = c.guard.store.NewSessions(c.withFrontend()), c.guard.store.NewSessions(c.proved)
	return c
}

// run follows the rights until the login ends, and then closes the sessions.
func (c *Caller) run() {
	c.follow()
	c.sessions.Close()
	c.alone.Close()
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

// errLater asks a client to repeat its login. Most clients go by the code, but etcd's Go client also needs this very text.
var errLater = status.Error(codes.Unavailable, "there is no connection available")

// loginFailure returns etcd's error for that of sdk.LogIn.
func loginFailure(err, ifWrong error) error {
	switch {
	case errors.Is(err, sdk.ErrWrongLogin):
		return ifWrong
	case errors.Is(err, sdk.ErrTooManyLogins):
		return errLater
	}
	return store.Failure(err)
}

// Retain keeps the sessions of a caller open for work that outlasts its call, until release is called or the login ends.
func (c *Caller) Retain() (release func()) {
	if c.entry != nil {
		c.entry.Retain()
	}
	return func() { c.guard.leave(c, nil) }
}

// leave ends a call with its error.
func (g *Guard) leave(c *Caller, err error) {
	if c.entry == nil {
		return
	}
	if errors.Is(err, rpctypes.ErrGRPCInvalidAuthToken) { // the server has revoked or forgotten the login
		c.end()
	}
	c.entry.Leave()
}
