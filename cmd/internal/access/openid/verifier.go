package openid

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
)

// maxToken is the length of the longest token, in bytes.
const maxToken = 32 << 10

// Set holds the providers of one configuration.
type Set struct {
	providers []*provider
	verified  tokenCache
	replaced  chan struct{} // is closed when another set is in force
	next      *Set          // that set; read it only after replaced is closed
}

// Read reads and checks the files of the providers. It connects to none of them.
func Read(settings []config.Provider) (*Set, error) {
	set := &Set{replaced: make(chan struct{})}
	for _, one := range settings {
		p, err := newProvider(one)
		if err != nil {
			return nil, fmt.Errorf("oidc.providers: %s: %w", one.Name, err)
		}
		set.providers = append(set.providers, p)
	}
	return set, nil
}

// Verifier verifies tokens with the set of providers that is in force. Many goroutines may use it.
type Verifier struct {
	set atomic.Pointer[Set]
	log *slog.Logger

	followed *Set // Run goes through every set in turn, because a login may wait for its keyrings
}

// New returns a verifier. It has keys from the network only while Run runs.
func New(first *Set, log *slog.Logger) *Verifier {
	v := &Verifier{log: log, followed: first}
	v.set.Store(first)
	return v
}

// Run keeps the keys of the providers up to date until ctx ends.
func (v *Verifier) Run(ctx context.Context) {
	for ctx.Err() == nil {
		set := v.followed
		inForce, stop := context.WithCancel(ctx)
		var following sync.WaitGroup
		for _, p := range set.providers {
			following.Go(func() { p.keys.follow(inForce, v.log.With("provider", p.Name)) })
		}
		select {
		case <-set.replaced:
			v.followed = set.next
		case <-ctx.Done():
		}
		stop()
		following.Wait()
	}
}

// Replace puts a new set in force, which keeps the keys that were fetched. It returns the identities of the users whose
// provider was changed or removed: their connections must end. One goroutine calls it at a time.
func (v *Verifier) Replace(next *Set) (outdated []sdk.Identity) {
	old := v.set.Load()
	var changed []*provider
	for _, was := range old.providers {
		same := false
		for _, p := range next.providers {
			if p.Issuer == was.Issuer && p.KeysFile == "" && was.KeysFile == "" {
				p.keys.inherit(was.keys)
			}
			if reflect.DeepEqual(p.Provider, was.Provider) {
				p.users, same = was.users, true
			}
		}
		if !same {
			changed = append(changed, was)
		}
	}
	v.set.Store(next)
	old.next = next
	close(old.replaced)
	for _, p := range changed {
		outdated = append(outdated, p.users.identities()...)
	}
	return outdated
}

// Verify implements core.Config.VerifyToken. The caller must not change the roles.
func (v *Verifier) Verify(ctx context.Context, token string) (core.ProviderUser, error) {
	if len(token) > maxToken {
		return core.ProviderUser{}, fmt.Errorf("it has %d bytes, and the limit is %d", len(token), maxToken)
	}
	set := v.set.Load()
	if user, ok := set.verified.get(token); ok {
		return user, nil
	}
	p, err := set.providerOf(token)
	if err != nil {
		return core.ProviderUser{}, err
	}
	user, keys, err := p.verify(ctx, token)
	if v.set.Load() != set { // a reload came while the login was waiting for keys
		return v.Verify(ctx, token)
	}
	if err != nil {
		return core.ProviderUser{}, fmt.Errorf("provider %s: %w", p.Name, err)
	}
	set.verified.put(token, verified{user, p.keys, keys})
	return user, nil
}

// providerOf returns the provider that a token claims to come from.
func (s *Set) providerOf(token string) (*provider, error) {
	_, rest, _ := strings.Cut(token, ".")
	middle, _, _ := strings.Cut(rest, ".")
	var claims struct {
		Issuer   string       `json:"iss"`
		Audience jwt.Audience `json:"aud"`
	}
	if text, err := base64.RawURLEncoding.DecodeString(middle); err != nil || json.Unmarshal(text, &claims) != nil {
		return nil, fmt.Errorf("%w: it is no JSON Web Token", core.ErrNoProvider)
	}
	for _, p := range s.providers {
		if p.Issuer == claims.Issuer && slices.Contains(claims.Audience, p.Audience) {
			return p, nil
		}
	}
	return nil, fmt.Errorf("%w: oidc.providers has no entry with the issuer %.200q and the audience %.200q",
		core.ErrNoProvider, claims.Issuer, strings.Join(claims.Audience, ", "))
}

// State says whether a server has the keys of a provider.
type State struct {
	Name    string `json:"name"`
	HasKeys bool   `json:"has_keys"`
	Problem string `json:"problem,omitempty"` // why the last fetch has failed
}

// States returns the state of each provider.
func (v *Verifier) States() (states []State) {
	for _, p := range v.set.Load().providers {
		now := p.keys.state.Load()
		state := State{Name: p.Name, HasKeys: now.keys != nil}
		if now.err != nil {
			state.Problem = now.err.Error()
		}
		states = append(states, state)
	}
	return states
}

// ForConsole returns the providers that the console offers.
func (v *Verifier) ForConsole() (offered []http.Provider) {
	for _, p := range v.set.Load().providers {
		if at := p.keys.state.Load().endpoints; len(p.ConsoleScopes) > 0 {
			offered = append(offered, http.Provider{
				Name: p.Name, ClientID: p.Audience, Scopes: p.ConsoleScopes, AuthURL: at.Auth, TokenURL: at.Token,
			})
		}
	}
	return offered
}
