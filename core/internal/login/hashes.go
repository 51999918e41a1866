package login

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"hash/maphash"
	"runtime"
	"sync"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

const (
	maxRight   = 2 * access.MaxAccounts // remembered passwords that were right
	maxWrong   = 4096                   // and wrong
	maxHashing = 4                      // hashes at a time, on at most half of the processors
)

// hashCache compares passwords with slow hashes, and remembers the results, because HTTP sends its password with every
// request. A result belongs to one stored hash, so a password that was replaced finds none.
type hashCache struct {
	key    [32]byte // so that the cache is useless to someone who has only its entries
	seed   maphash.Seed
	places chan struct{}      // has a token for each hash that is being computed
	queues [256]chan struct{} // by address: one client that guesses delays the others by one hash

	mu           sync.RWMutex // guards the maps
	right, wrong map[[sha256.Size]byte]struct{}
}

func newHashCache() *hashCache {
	c := &hashCache{
		seed: maphash.MakeSeed(), places: make(chan struct{}, min(max(runtime.GOMAXPROCS(0)/2, 1), maxHashing)),
		right: map[[sha256.Size]byte]struct{}{}, wrong: map[[sha256.Size]byte]struct{}{},
	}
	rand.Read(c.key[:])
	for i := range c.queues {
		c.queues[i] = make(chan struct{}, 1)
	}
	return c
}

// matches reports whether a stored hash is that of the given secret. The error is that of ctx.
func (c *hashCache) matches(ctx context.Context, stored *access.Password, given *sdk.Credentials) (bool, error) {
	text := append(append(append(make([]byte, 0, 256), c.key[:]...), stored.Hash...), given.Secret...)
	entry := sha256.Sum256(text)
	for _, turn := range []chan struct{}{c.queues[maphash.String(c.seed, given.Address)%uint64(len(c.queues))], c.places} {
		if right, known := c.find(entry); known {
			return right, nil
		}
		select {
		case turn <- struct{}{}:
			defer func() { <-turn }()
		case <-ctx.Done():
			return false, ctx.Err()
		}
	}
	right, known := c.find(entry)
	if !known {
		right = stored.Matches(given.Secret)
		c.add(entry, right)
	}
	return right, nil
}

func (c *hashCache) find(entry [sha256.Size]byte) (right, known bool) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if _, right = c.right[entry]; right {
		return true, true
	}
	_, known = c.wrong[entry]
	return false, known
}

// add remembers a result. A full map starts again.
func (c *hashCache) add(entry [sha256.Size]byte, right bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	results, limit := c.wrong, maxWrong
	if right {
		results, limit = c.right, maxRight
	}
	if len(results) >= limit {
		clear(results)
	}
	results[entry] = struct{}{}
}
