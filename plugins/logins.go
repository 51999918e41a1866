package plugins

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/grove-coordination/grove/sdk"
)

// maxLogins is how many of the passwords and tokens that a plugin has used last the server remembers for sure.
const maxLogins = 1 << 15

var errNotLoggedIn = fmt.Errorf("%w, or this plugin has not made it: %w", sdk.ErrRevoked, sdk.CodeNoAuth)

// logins remembers the identities that logins have given to one plugin. The plugin may then claim them together with their
// credential. The host decides whether that credential still holds.
type logins struct {
	host   sdk.Host
	plugin string

	mu           sync.Mutex                      // guards the maps; the lists in them never change
	newer, older map[sdk.Identity][]sdk.Identity // what a credential proves; when newer is full, it replaces older
}

// claim is a list of identities that a plugin has sent.
type claim struct {
	who    []sdk.Identity // without stand-ins
	proved []sdk.Identity // by the logins of all its credentials
}

// LogIn works like sdk.Host.LogIn.
func (l *logins) LogIn(ctx context.Context, c sdk.Credentials) ([]sdk.Identity, error) {
	if l.plugin != "" {
		c.Frontend, c.AnyKeyUser = l.plugin, false
	}
	_, before := l.revocations(nil)
	who, err := sdk.LogIn(ctx, l.host, c)
	if err != nil {
		return nil, err
	}
	who = l.withStandIn(before, who)
	l.remember(who)
	return who, nil
}

func isCredential(id sdk.Identity) bool { return id.Scheme == sdk.SchemeCredential }

// remember records a login that has succeeded.
func (l *logins) remember(who []sdk.Identity) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, key := range who {
		if !isCredential(key) {
			continue
		}
		proved := slices.Clone(l.find(key)) // the scheme digest proves one identity more
		for _, id := range who {
			if !slices.Contains(proved, id) {
				proved = append(proved, id)
			}
		}
		l.put(key, proved)
	}
}

// resolve finds the logins behind the credentials among some identities. The error wraps sdk.ErrRevoked.
func (l *logins) resolve(who []sdk.Identity) (claim, error) {
	var c claim
	for _, id := range who {
		revocation, isStandIn := standInRevocation(id)
		if !isStandIn {
			c.who = append(c.who, id)
		}
		if !isCredential(id) {
			continue
		}
		l.mu.Lock()
		proved := l.find(id)
		l.mu.Unlock()
		if proved == nil {
			return claim{}, errNotLoggedIn
		}
		if isStandIn {
			if last, _ := l.revocations(proved); last != revocation {
				return claim{}, sdk.ErrRevoked
			}
		}
		c.proved = append(c.proved, proved...)
	}
	return c, nil
}

// find returns what a credential proves, or nil, and counts that as a use. The caller holds mu.
func (l *logins) find(credential sdk.Identity) []sdk.Identity {
	if proved := l.newer[credential]; proved != nil {
		return proved
	}
	proved := l.older[credential]
	if proved != nil {
		l.put(credential, proved)
	}
	return proved
}

// put stores what a credential proves. The caller holds mu.
func (l *logins) put(credential sdk.Identity, proved []sdk.Identity) {
	if l.newer == nil || len(l.newer) >= maxLogins {
		l.older, l.newer = l.newer, make(map[sdk.Identity][]sdk.Identity)
	}
	l.newer[credential] = proved
}
