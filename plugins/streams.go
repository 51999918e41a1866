package plugins

import (
	"context"
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// AwaitStreams implements sdk.Host. The plugin may then claim the readers, like the identities of a login.
func (l *limited) AwaitStreams(ctx context.Context, known uint64) (sdk.Streams, error) {
	if err := l.grant.need("streams"); err != nil {
		return sdk.Streams{}, err
	}
	all, err := l.Host.AwaitStreams(ctx, known)
	for _, s := range all.List {
		l.logins.remember(s.Reader)
	}
	if err == nil {
		l.streams.Store(&all.List)
	}
	return all, err
}

// isStream reports whether some identities are the reader of a stream, whose feed is the plugin's own.
func (l *limited) isStream(who []sdk.Identity) bool {
	all := l.streams.Load()
	return all != nil && slices.ContainsFunc(*all, func(s sdk.Stream) bool { return slices.Equal(s.Reader, who) })
}

// StreamOf implements sdk.Host.
func (l *limited) StreamOf(ctx context.Context, who []sdk.Identity, add bool) (sdk.LoginStream, error) {
	if err := l.grant.need("streams"); err != nil {
		return sdk.LoginStream{}, err
	}
	who, err := l.operator(ctx, who)
	if err != nil {
		return sdk.LoginStream{}, err
	}
	return l.Host.StreamOf(ctx, who, add)
}
