package plugins

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// Grove's core gives every login a credential, and checks it. A program that embeds the core may check passwords itself, and
// give none. Such a login gets a stand-in, which only the plugin sees: stand-in-REVOCATION-HASH, with the number of the
// user's last revocation before the check.
const standInFormat = "stand-in-%d-"

// revoker is a host that can revoke the users that it checks itself; see core.Node.Revocations.
type revoker interface {
	Revocations(who []sdk.Identity) (theirs, all uint64)
}

func (l *logins) revocations(who []sdk.Identity) (theirs, all uint64) {
	if host, ok := l.host.(revoker); ok {
		return host.Revocations(who)
	}
	return 0, 0
}

// withStandIn adds a stand-in to the identities of a login that has no credential. It takes the number of all revocations
// before the check began.
func (l *logins) withStandIn(before uint64, who []sdk.Identity) []sdk.Identity {
	if slices.ContainsFunc(who, isCredential) {
		return who
	}
	last, _ := l.revocations(who)
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", who))
	return append(slices.Clip(who), sdk.Identity{Scheme: sdk.SchemeCredential, ID: fmt.Sprintf(standInFormat+"%x", min(last, before), sum[:16])})
}

// standInRevocation returns the number in a stand-in, and false for any other identity. An account's credential has a slash.
func standInRevocation(id sdk.Identity) (number uint64, isStandIn bool) {
	if !isCredential(id) || !strings.HasPrefix(id.ID, "stand-in-") || strings.Contains(id.ID, "/") {
		return 0, false
	}
	_, err := fmt.Sscanf(id.ID, standInFormat, &number)
	return number, err == nil
}

// openAs opens a session, a feed or a snapshot for identities that a plugin has sent. It checks a stand-in once more
// afterwards, because the host ends only what is open when it revokes a user.
func openAs[T io.Closer](l *logins, who []sdk.Identity, open func(claim) (T, error)) (none T, err error) {
	c, err := l.resolve(who)
	if err != nil {
		return none, err
	}
	opened, err := open(c)
	if err != nil || len(c.who) == len(who) {
		return opened, err
	}
	if _, err := l.resolve(who); err != nil {
		return none, errors.Join(err, opened.Close())
	}
	return opened, nil
}
