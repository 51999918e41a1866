package accounts

import (
	"reflect"

	"github.com/grove-coordination/grove/sdk/access"
)

// These times are in milliseconds.
const (
	hourMillis = 3600 * 1000

	// recentUse is how long a token counts as in use after its last use. It covers a daily job.
	recentUse = 25 * hourMillis
	// shortLifetime is the longest lifetime of a token that never causes a warning.
	shortLifetime = 24 * hourMillis
	// longestNotice limits how long before the expiry of a token the warning begins.
	longestNotice = 14 * 24 * hourMillis
	// serviceUse is the length of a continuous use that tells a service from a person's commands.
	serviceUse = hourMillis
	// rolloutTime is how long clients may take to change to a new token.
	rolloutTime = 24 * hourMillis
)

// TokenUse is the latest period in which the clients of one member have used a token without a pause. It is not replicated.
type TokenUse struct{ Since, Last int64 }

// Extended returns the period after another use.
func (u TokenUse) Extended(now int64) TokenUse {
	if now-u.Last > idleAfter {
		u.Since = now
	}
	u.Last = now
	return u
}

// IsRecent reports whether the token counts as in use.
func (u TokenUse) IsRecent(now int64) bool { return now-u.Last <= recentUse }

// ExpiringToken returns the token of a credential if its expiry will soon stop a client, or nil.
// The token must not be changed.
func ExpiringToken(t *Table, credential string, use TokenUse, now int64) *access.Token {
	k := t.credentials[credential].token
	switch {
	case k == nil || !k.isLongLived() || !k.expiresSoon(now) || !use.IsRecent(now):
		return nil
	case k.isOfLogin() && use.Last-use.Since < serviceUse:
		return nil
	case now-use.Last > idleAfter && isReplaced(t, k, use, now):
		return nil
	}
	return &k.Token
}

// isLongLived is false for bound and external tokens, because their clients log in again by themselves.
func (k *token) isLongLived() bool {
	return !k.Bound && !k.External && k.Expires-k.Created > shortLifetime
}

func (k *token) expiresSoon(now int64) bool {
	return k.Expires-now < min((k.Expires-k.Created)/4, longestNotice)
}

// isReplaced reports whether the account has a newer token for the same purpose. A new token does not count if clients have
// still used the old token after the time for a rollout.
func isReplaced(t *Table, old *token, use TokenUse, now int64) bool {
	for id := range t.tokensOf[old.Account] {
		k := t.tokens[id]
		if k.Created < use.Last-rolloutTime || k.expiresSoon(now) || !k.isLongLived() {
			continue
		}
		if k.Comment == old.Comment && (k.Comment != "" || reflect.DeepEqual(k.Limit, old.Limit)) {
			return true
		}
	}
	return false
}
