package login

import (
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/sdk"
)

// errGuess says that the guard must count a password as wrong before its slow hash gives the verdict.
var errGuess = fmt.Errorf("%w", sdk.ErrWrongLogin)

// hashID identifies a stored hash, also in a fingerprint from another member.
type hashID [8]byte

func (f fingerprint) id() hashID { return hashID(f[:]) }

// isGuess reports whether a client learns something about a secret without waiting for the answer. A cached password
// succeeds at once, so a delay rules it out. If the account has no cached password, a delay reveals nothing.
func (c *hashCache) isGuess(passwords []accounts.Password, secret string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	var unused []fingerprint
	for i := range passwords {
		key := fingerprintOf(&passwords[i].Password, secret)
		if _, right := c.right[key]; right { // another login has just checked it
			return false
		}
		if c.guesses.cached[key.id()] == 0 {
			unused = append(unused, key)
		}
	}
	return len(unused) < len(passwords) && !slices.ContainsFunc(unused, c.guesses.tryFirst)
}

// guessIndex holds what isGuess needs to know about each stored hash. hashCache.mu guards it.
type guessIndex struct {
	cached map[hashID]int         // the number of right secrets in the cache; bcrypt can accept several
	first  map[hashID]fingerprint // see tryFirst
}

func newGuessIndex() *guessIndex {
	return &guessIndex{cached: map[hashID]int{}, first: map[hashID]fingerprint{}}
}

// tryFirst records the first secret that is tried for an unused password, and reports whether this is that secret. It is
// no guess, so that clients can change to an account's second password without a failure in the log.
func (g *guessIndex) tryFirst(key fingerprint) bool {
	if _, tried := g.first[key.id()]; !tried && len(g.first) < maxRight {
		g.first[key.id()] = key
	}
	return g.first[key.id()] == key
}

// learn records that the cache has gained a right password.
func (g *guessIndex) learn(key fingerprint) {
	g.cached[key.id()]++
	delete(g.first, key.id())
}

// forget records that the cache has dropped a right password.
func (g *guessIndex) forget(key fingerprint) {
	g.cached[key.id()]--
	if g.cached[key.id()] == 0 {
		delete(g.cached, key.id())
	}
}
