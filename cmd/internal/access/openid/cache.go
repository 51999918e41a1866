package openid

import (
	"strings"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core"
)

// maxCached is the size of all tokens in a cache, in bytes.
const maxCached = 16 << 20

// tokenCache remembers verified tokens, so that a repeated request costs no signature. The zero value is empty.
type tokenCache struct {
	mu     sync.RWMutex // guards the fields below
	tokens map[string]verified
	bytes  int
}

// verified holds the outcome for a token. It counts as long as the keyring has the same keys.
type verified struct {
	user core.ProviderUser
	ring *keyring
	keys *keySet
}

func (c *tokenCache) get(token string) (core.ProviderUser, bool) {
	c.mu.RLock()
	v, ok := c.tokens[token]
	c.mu.RUnlock()
	return v.user, ok && v.ring.state.Load().keys == v.keys && time.Now().Before(v.user.Expires)
}

// put adds a token. A full cache drops random ones.
func (c *tokenCache) put(token string, v verified) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.tokens == nil {
		c.tokens = make(map[string]verified)
	}
	for other := range c.tokens {
		if c.bytes+len(token) <= maxCached {
			break
		}
		delete(c.tokens, other)
		c.bytes -= len(other)
	}
	if _, ok := c.tokens[token]; !ok {
		c.bytes += len(token)
	}
	c.tokens[strings.Clone(token)] = v
}
