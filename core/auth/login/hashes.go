package login

import (
	"context"
	"crypto/sha256"
	"hash/maphash"
	"runtime"
	"sync"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

const (
	maxRight   = 2 * access.MaxAccounts // remembered passwords that were right
	maxWrong   = 4096                   // and wrong
	maxHashing = 4                      // hashes at a time, on at most half of the processors
	maxRest    = time.Second            // after a hash
	maxNews    = 1024                   // right passwords that wait for the Exchange
)

// fingerprint identifies a secret together with a stored hash. That hash has a random salt, so a fingerprint is useless
// without the hash, and also once the password is replaced. It starts with the [hashID].
type fingerprint [sha256.Size]byte

func fingerprintOf(stored *access.Password, secret string) fingerprint {
	text := append(append(append(make([]byte, 0, 256), stored.Hash...), 0), secret...)
	key, id := sha256.Sum256(text), sha256.Sum256(text[:len(stored.Hash)])
	copy(key[:], id[:len(hashID{})])
	return key
}

// hashCache compares passwords with slow hashes, and remembers the results in memory, because HTTP sends its password with
// every request, and many clients can share one.
type hashCache struct {
	compare func(stored *access.Password, secret string) bool
	rests   bool // after a hash, its place stays empty for as long as the hash took
	seed    maphash.Seed
	places  chan struct{}      // has a token for each hash that is being computed
	queues  [256]chan struct{} // by address: one client that guesses delays the others by one hash
	news    chan fingerprint   // of the passwords that this member has found right
	guesses *guessIndex

	mu           sync.RWMutex // guards the maps, and the counts in awaited
	right, wrong map[fingerprint]struct{}
	awaited      map[fingerprint]*result
}

// result is the outcome of a comparison for which logins wait.
type result struct {
	logins int
	right  bool          // valid when known is closed
	known  chan struct{} // closed by add
}

// newHashCache returns an empty cache. Go reports two processors also for a container that has a part of one. Hashes without
// a rest would use up its quota, and stop raft for the remainder of each period.
func newHashCache() *hashCache {
	processors := runtime.GOMAXPROCS(0)
	c := &hashCache{
		compare: (*access.Password).Matches, rests: processors <= 2, seed: maphash.MakeSeed(),
		places: make(chan struct{}, min(max(processors/2, 1), maxHashing)), news: make(chan fingerprint, maxNews),
		right: map[fingerprint]struct{}{}, wrong: map[fingerprint]struct{}{}, awaited: map[fingerprint]*result{},
		guesses: newGuessIndex(),
	}
	for i := range c.queues {
		c.queues[i] = make(chan struct{}, 1)
	}
	return c
}

// isRight reports whether a secret is known to fit a stored hash. It does not wait.
func (c *hashCache) isRight(stored *access.Password, secret string) bool {
	key := fingerprintOf(stored, secret)
	c.mu.RLock()
	defer c.mu.RUnlock()
	_, right := c.right[key]
	return right
}

// matches reports whether a stored hash is that of the given secret. A login leaves the queue as soon as another login or
// another member has the result. The error is that of ctx.
func (c *hashCache) matches(ctx context.Context, stored *access.Password, given *sdk.Credentials) (bool, error) {
	key := fingerprintOf(stored, given.Secret)
	r, right := c.join(key)
	if r == nil {
		return right, nil
	}
	defer c.leave(key, r)
	queue := c.queues[maphash.String(c.seed, given.Address)%uint64(len(c.queues))]
	if r.awaitTurn(ctx, queue) {
		if r.awaitTurn(ctx, c.places) {
			c.compute(key, stored, given.Secret)
		}
		<-queue
	}
	if !r.isKnown() {
		return false, ctx.Err()
	}
	return r.right, nil
}

// awaitTurn puts a token into a channel. It reports false, and leaves none, if the result is known or ctx has ended.
func (r *result) awaitTurn(ctx context.Context, turn chan struct{}) bool {
	select {
	case turn <- struct{}{}:
		if !r.isKnown() && ctx.Err() == nil {
			return true
		}
		<-turn
	case <-r.known:
	case <-ctx.Done():
	}
	return false
}

func (r *result) isKnown() bool {
	select {
	case <-r.known:
		return true
	default:
		return false
	}
}

// compute makes the slow hash, and frees the place that the caller has taken.
func (c *hashCache) compute(key fingerprint, stored *access.Password, secret string) {
	began := time.Now()
	right := c.compare(stored, secret)
	c.add(key, right)
	if took := time.Since(began); c.rests && took > 0 {
		time.AfterFunc(min(took, maxRest), func() { <-c.places })
	} else {
		<-c.places
	}
	if right {
		select {
		case c.news <- key:
		default: // the other members compute it themselves
		}
	}
}

// join returns the result for which a login must wait until it calls leave, or else nil and the known outcome.
func (c *hashCache) join(key fingerprint) (r *result, right bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, right = c.right[key]
	if _, wrong := c.wrong[key]; right || wrong {
		return nil, right
	}
	r = c.awaited[key]
	if r == nil {
		r = &result{known: make(chan struct{})}
		c.awaited[key] = r
	}
	r.logins++
	return r, false
}

func (c *hashCache) leave(key fingerprint, r *result) {
	c.mu.Lock()
	defer c.mu.Unlock()
	r.logins--
	if r.logins == 0 && c.awaited[key] == r {
		delete(c.awaited, key)
	}
}

// add remembers a result, and wakes the logins that wait for it. A full map loses a random entry.
func (c *hashCache) add(key fingerprint, right bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	results, limit := c.wrong, maxWrong
	if right {
		results, limit = c.right, maxRight
	}
	if _, known := results[key]; known {
		return
	}
	for other := range results {
		if len(results) < limit {
			break
		}
		delete(results, other)
		if right {
			c.guesses.forget(other)
		}
	}
	if right {
		c.guesses.learn(key)
	}
	results[key] = struct{}{}
	if r := c.awaited[key]; r != nil {
		r.right = right
		close(r.known)
		delete(c.awaited, key)
	}
}

// allRight returns the fingerprints of all right passwords, one after the other.
func (c *hashCache) allRight() []byte {
	c.mu.RLock()
	defer c.mu.RUnlock()
	list := make([]byte, 0, len(c.right)*sha256.Size)
	for key := range c.right {
		list = append(list, key[:]...)
	}
	return list
}
