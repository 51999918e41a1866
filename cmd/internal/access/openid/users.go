package openid

import (
	"maps"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
)

// userList knows the users of a provider that may have connections to this server. The zero value is empty.
type userList struct {
	mu      sync.Mutex           // guards the fields below
	expires map[string]time.Time // of each user's last token
	kept    int                  // users after the expired ones were last dropped
}

func (l *userList) add(user core.ProviderUser) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.expires == nil {
		l.expires = make(map[string]time.Time)
	}
	if len(l.expires) > 2*l.kept {
		now := time.Now()
		maps.DeleteFunc(l.expires, func(_ string, at time.Time) bool { return at.Before(now) })
		l.kept = len(l.expires)
	}
	if user.Expires.After(l.expires[user.Name]) {
		l.expires[user.Name] = user.Expires
	}
}

// identities returns what the users prove.
func (l *userList) identities() (list []sdk.Identity) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for name := range l.expires {
		list = append(list, sdk.Identity{Scheme: sdk.SchemeSASL, ID: name})
	}
	return list
}
