package accounts

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk/access"
)

// Jobs that never log out leave tokens behind. From feature level 6 on, those make room at a limit. To tell them from the
// token of a running service, the members report which tokens are in use, but only of users who have many.

const (
	// ManyTokens is the number of tokens from which those of a user are reported, and from which tokens with the same comment
	// count as a job's.
	ManyTokens = 100
	// loginTokens is how many tokens of logins a user can have, even if others fill its limit.
	loginTokens = 100
	// idleAfter is the number of milliseconds without a reported use after which a token is idle.
	idleAfter = 2 * 60 * 1000
	// firstUse is the number of milliseconds in which a member reports the use of a new token.
	firstUse = 10 * 1000
	// dropTogether divides the tokens that a full group can give up into those that it drops at once, so few logins sort them.
	dropTogether = 100
)

// isOfLogin reports whether a login has made the token, so that its client can get another one.
func (k *token) isOfLogin() bool {
	return k.Bound || k.External || strings.HasPrefix(k.Comment, access.LoginComment)
}

func (k *token) lastUse() int64 { return max(k.Used, k.Created) }

// neededUntil estimates that a token is needed for as long again as it has been in use. So a service that comes once an hour
// outlasts the jobs in between.
func (k *token) neededUntil() int64 { return 2*k.lastUse() - k.Created }

func (k *token) isIdle(now int64) bool { return k.Suspended != 0 || now-k.lastUse() > idleAfter }

func (k *token) isInUse(now int64) bool { return !k.isIdle(now) && k.neededUntil() > now }

// IsToken reports whether a credential is a token, also one that has ended.
func IsToken(credential string) bool {
	return strings.HasPrefix(credential[len(AccountOf(credential)):], "/token-")
}

// WantsUse reports whether a member should report that a token was in use at a time, and whether the token still works.
// A token in steady use is reported ever more seldom, down to once a minute.
func WantsUse(t *Table, credential string, at int64) (wanted, works bool) {
	k := t.credentials[credential].token
	if k == nil {
		return false, false
	}
	many := t.tokenCount(k.Account) >= ManyTokens || len(t.tokens) >= access.MaxTokens/4
	return many && at-k.lastUse() > min(k.lastUse()-k.Created, idleAfter)/2, true
}

// noteUses records the report of a member, whose clock may be ahead.
func (e *edit) noteUses(used map[string]int64) {
	for credential, at := range used {
		c := e.credentials[credential]
		if c.token == nil {
			continue
		}
		changed := *c.token // an Image may have the token
		changed.Used = max(changed.Used, min(at, e.at.Time))
		c.token = &changed
		e.tokens[changed.ID], e.credentials[credential] = &changed, c
	}
}

// dropIdle makes room for a token among those of its user, and in its owner's share of all tokens.
func (e *edit) dropIdle(k *token) *access.Error {
	own := e.tokenCount(k.Account)
	if own < access.MaxAccountTokens {
		return e.dropIdleOfOwner(k.Account)
	}
	spare := e.spareTokens(k.Account)
	few := len(spare) < loginTokens // then they are no leftovers, and logins would only displace each other
	switch {
	case few && e.dropSuspended(e.countedTokens(k.Account)):
		return nil
	case few && k.isOfLogin() && own < access.MaxAccountTokens+loginTokens:
		return e.dropIdleOfOwner(k.Account)
	case len(spare) == 0, !k.isOfLogin() && (few || own-len(spare) >= access.MaxAccountTokens):
		return invalid("%s has %d tokens, which is the limit: revoke one", UserOfAccount(e.Table, k.Account), own)
	}
	e.dropToken(slices.MinFunc(spare, e.compareNeed).ID)
	e.Logins = true
	return nil
}

// dropIdleOfOwner makes room if a user's group, or a user without one, has its share of the cluster's tokens.
func (e *edit) dropIdleOfOwner(user string) *access.Error {
	owner, group, own := UserOfAccount(e.Table, user), GroupOf(user), e.tokenCount(user)
	if group != "" {
		owner, own = group+"*", e.groupTokens[group]
	}
	if own < share(own, len(e.tokens), access.MaxTokens) {
		return nil
	}
	spare := e.spareTokens(user)
	for other := range e.tokensOf {
		if other != user && group != "" && GroupOf(other) == group {
			spare = append(spare, e.spareTokens(other)...)
		}
	}
	if len(spare) == 0 {
		if e.dropSuspended(maps.Keys(e.tokens)) {
			return nil
		}
		return invalid("%s has %d tokens, which is its share of the cluster's %d: revoke one", owner, own, access.MaxTokens)
	}
	slices.SortFunc(spare, e.compareNeed)
	for i, k := range spare[:1+len(spare)/dropTogether] {
		if i == 0 || !k.isInUse(e.at.Time) {
			e.dropToken(k.ID)
		}
	}
	e.Logins = true
	return nil
}

// spareTokens returns the tokens of a user that may make room, in any order: those of logins, and those of which the user
// itself has made many alike. Of tokens in use it returns only those whose clients log in again by themselves. It leaves out
// the revoked token of a provider, which would work again.
func (e *edit) spareTokens(user string) (spare []*token) {
	type job struct{ account, comment string }
	alike := map[job]int{}
	for id := range e.countedTokens(user) {
		if k := e.tokens[id]; k.Own && !k.isOfLogin() {
			alike[job{k.Account, k.Comment}]++
		}
	}
	for id := range e.countedTokens(user) {
		k := e.tokens[id]
		ofJob := k.isOfLogin() || k.Own && alike[job{k.Account, k.Comment}] >= ManyTokens
		if !k.Revoked && (k.Bound || k.External || ofJob && !k.isInUse(e.at.Time)) {
			spare = append(spare, k)
		}
	}
	return spare
}

// compareNeed puts the token first that is least likely to be used again.
func (e *edit) compareNeed(a, b *token) int {
	rank := func(k *token) int {
		switch {
		case k.Suspended != 0:
			return 0
		case k.neededUntil() < e.at.Time-firstUse:
			return 1
		case k.isIdle(e.at.Time):
			return 2
		}
		return 3
	}
	return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.neededUntil(), b.neededUntil()), strings.Compare(a.ID, b.ID))
}
