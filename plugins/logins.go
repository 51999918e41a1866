package plugins

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// maxLogins is how many of the passwords and tokens that a plugin has used last the server remembers for sure.
const maxLogins = 1 << 15

var errNotLoggedIn = fmt.Errorf("%w, or this plugin has not made it: %w", sdk.ErrRevoked, sdk.CodeNoAuth)

// revoker is a host that can revoke the users of its configuration; see core.Node.Revocations.
type revoker interface {
	Revocations(who []sdk.Identity) (theirs, all uint64)
}

// logins is the sdk.Authenticator of one plugin. It remembers the identities that it has given to the plugin, which may then
// claim them together with their credential. A user of the configuration has no credential, so it gets one that only the
// plugin sees.
type logins struct {
	host   sdk.Host
	plugin string

	mu           sync.Mutex       // guards the maps
	newer, older map[string]proof // by credential; when newer is full, it replaces older
}

// proof is what a login has proved.
type proof struct {
	who        []sdk.Identity // never changed
	ofFile     bool           // the user is one of the configuration
	revocation uint64         // the last one of such a user before the login
}

// claim is a list of identities that a plugin has sent.
type claim struct {
	who       []sdk.Identity // without the credentials that the host does not know
	proved    []sdk.Identity // by the logins of all its credentials
	fileUsers []proof
}

// LogIn implements sdk.Authenticator.
func (l *logins) LogIn(ctx context.Context, c sdk.Credentials) ([]sdk.Identity, error) {
	c.Frontend = cmp.Or(l.plugin, c.Frontend)
	for {
		_, before := l.revocations(nil)
		who, err := sdk.LogIn(ctx, l.host, c)
		if err != nil {
			return nil, err
		}
		if last, _ := l.revocations(who); last <= before { // otherwise the password may have changed during the check
			return l.rememberAfter(last, who), nil
		}
	}
}

// AwaitRights implements sdk.Authenticator.
func (l *logins) AwaitRights(ctx context.Context, who []sdk.Identity, known uint64) (sdk.Rights, error) {
	host, ok := l.host.(sdk.Authenticator)
	if !ok {
		return sdk.Rights{}, fmt.Errorf("rights: %w", sdk.CodeUnimplemented)
	}
	c, err := l.resolve(who)
	if err != nil {
		return sdk.Rights{}, err
	}
	if c.fileUsers == nil {
		return host.AwaitRights(ctx, c.who, known)
	}
	// The host misses a revocation that comes before it has begun to wait, so look once more.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer time.AfterFunc(time.Second/2, func() {
		if l.revoked(c) {
			cancel()
		}
	}).Stop()
	rights, err := host.AwaitRights(ctx, c.who, known)
	if l.revoked(c) {
		return sdk.Rights{}, sdk.ErrRevoked
	}
	return rights, err
}

// openAs opens a session, a feed or a snapshot for identities that a plugin has sent. Once that is open, the host ends it
// when its login ends.
func openAs[T io.Closer](l *logins, who []sdk.Identity, open func(claim) (T, error)) (none T, err error) {
	c, err := l.resolve(who)
	if err != nil {
		return none, err
	}
	opened, err := open(c)
	if err == nil && l.revoked(c) {
		return none, errors.Join(sdk.ErrRevoked, opened.Close())
	}
	return opened, err
}

// remember records a login that has succeeded, and returns its identities for the plugin. It takes the number of all
// revocations before the check began: a later one of the user ends the login.
func (l *logins) remember(before uint64, who []sdk.Identity) []sdk.Identity {
	last, _ := l.revocations(who)
	return l.rememberAfter(min(last, before), who)
}

func (l *logins) rememberAfter(revocation uint64, who []sdk.Identity) []sdk.Identity {
	p := proof{who: slices.Clone(who)}
	at := slices.IndexFunc(who, func(id sdk.Identity) bool { return id.Scheme == sdk.SchemeCredential })
	if at < 0 {
		p.ofFile, p.revocation, at = true, revocation, len(who)
		sum := sha256.Sum256(fmt.Appendf(nil, "%d %q", revocation, who))
		who = append(slices.Clip(who), sdk.Identity{Scheme: sdk.SchemeCredential, ID: fmt.Sprintf("file-%x", sum[:16])})
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	earlier, _ := l.find(who[at].ID)
	for _, id := range earlier.who { // the scheme digest proves one identity more
		if !slices.Contains(p.who, id) {
			p.who = append(p.who, id)
		}
	}
	l.put(who[at].ID, p)
	return who
}

// resolve finds the logins behind the credentials among some identities. The error wraps sdk.ErrRevoked.
func (l *logins) resolve(who []sdk.Identity) (c claim, err error) {
	for _, id := range who {
		if id.Scheme != sdk.SchemeCredential {
			c.who = append(c.who, id)
			continue
		}
		l.mu.Lock()
		p, known := l.find(id.ID)
		l.mu.Unlock()
		switch {
		case !known:
			return claim{}, errNotLoggedIn
		case p.ofFile:
			c.fileUsers = append(c.fileUsers, p)
		default:
			c.who = append(c.who, id)
		}
		c.proved = append(c.proved, p.who...)
	}
	if l.revoked(c) {
		return claim{}, sdk.ErrRevoked
	}
	return c, nil
}

// revoked reports whether a user of the configuration was revoked after its login. The host checks accounts itself.
func (l *logins) revoked(c claim) bool {
	return slices.ContainsFunc(c.fileUsers, func(p proof) bool {
		last, _ := l.revocations(p.who)
		return last != p.revocation
	})
}

func (l *logins) revocations(who []sdk.Identity) (theirs, all uint64) {
	if host, ok := l.host.(revoker); ok {
		return host.Revocations(who)
	}
	return 0, 0
}

// find returns the proof of a credential, and counts that as a use. The caller holds mu.
func (l *logins) find(credential string) (proof, bool) {
	p, ok := l.newer[credential]
	if !ok {
		if p, ok = l.older[credential]; ok {
			l.put(credential, p)
		}
	}
	return p, ok
}

// put stores a proof. The caller holds mu.
func (l *logins) put(credential string, p proof) {
	if l.newer == nil || len(l.newer) >= maxLogins {
		l.older, l.newer = l.newer, make(map[string]proof)
	}
	l.newer[credential] = p
}
