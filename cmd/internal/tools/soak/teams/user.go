package teams

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

const maxBackoff = 3 * writeEvery

// user is what writers, watchers and consumers share: it keeps a connection of one protocol to any server.
type user struct {
	team     *team
	role     string // such as "writer"
	protocol protocol
	secret   secretKind

	server    string // of the present connection; it changes only between two connections
	successes atomic.Int64
	lastError atomic.Value // a string
}

func (u *user) name() string {
	return fmt.Sprintf("the %s %s of %s", u.protocol.name, u.role, u.team.name)
}

// run connects and calls use, again and again until ctx ends. It backs off while nothing succeeds, because the handshakes
// of all clients would starve servers that start.
func (u *user) run(ctx context.Context, use func(context.Context, conn) error) {
	for wait := writeEvery; sleep.For(ctx, wait); {
		before := u.successes.Load()
		l := u.team.login(u.secret)
		u.server = l.server.ID
		opening, cancel := context.WithTimeout(ctx, callTimeout)
		c, err := u.protocol.open(opening, l)
		cancel()
		if err == nil {
			err = use(ctx, c)
			c.close()
		}
		u.lastError.Store(fmt.Sprintf("%s: %v", u.server, err))
		wait = min(2*wait, maxBackoff)
		if u.successes.Load() > before {
			wait = writeEvery
		}
	}
}

func (u *user) note(check Check, passed bool, format string, args ...any) {
	u.team.all.Report.Note(check, passed, "%s at %s "+format, append([]any{u.name(), u.server}, args...)...)
}
