package nats

import (
	"context"
	"errors"

	"github.com/grove-coordination/grove/sdk"
)

var errOutdated = errors.New("a reload has turned TLS, client certificates or the need for a login on or off, or the server has too many unused accounts")

// GuardLogins passes the logins at the embedded server through guard. It must be called before Serve.
func (f *Frontend) GuardLogins(guard sdk.LoginGuard) { f.guard = guard }

// Reconfigure takes the users and the TLS files of the embedded server from new settings, and reads the files again. It
// ignores the other settings, and changes nothing after an error. It may be called at any time after Configure.
func (f *Frontend) Reconfigure(settings []byte) error {
	s, err := parseSettings(settings)
	if err != nil || f.access == nil {
		return err
	}
	return f.access.Reload(s.embeddedConfig())
}

// untilOutdated returns a context that ends with errOutdated when the embedded server must restart after Reconfigure.
func (b *broker) untilOutdated(ctx context.Context) (_ context.Context, stop func()) {
	if b.server == nil {
		return ctx, func() {}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	go func() { // ends with ctx
		select {
		case <-b.server.Outdated():
			cancel(errOutdated)
		case <-ctx.Done():
		}
	}()
	return ctx, func() { cancel(nil) }
}
