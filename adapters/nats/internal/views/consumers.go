package views

import (
	"context"

	"github.com/grove-coordination/grove/adapters/nats/internal/consumers"
	"github.com/grove-coordination/grove/sdk"
)

// consumerViewer returns whose subscriptions and consumers the login may manage now.
func (w *view) consumerViewer(ctx context.Context) (consumers.Viewer, error) {
	rights, err := w.Config.Host.AwaitRights(ctx, w.host.who, 0)
	if err != nil {
		return consumers.Viewer{}, err
	}
	streams, err := w.streamOf(ctx, false)
	if err != nil {
		return consumers.Viewer{}, err
	}
	v := consumers.Viewer{Login: w.account, Who: w.host.who, Streams: streams.Visible}
	if w.shared || rights.At("/") == sdk.PermAll { // a token that may do less has only its own stream
		v.Accounts = []string{w.account}
	}
	if rights.Admin && w.Consumers != nil { // so has the limited token of an administrator, which only a session tells apart
		sessions := sdk.NewReopeningCaller(w.host, sdk.Login{})
		defer sessions.Close()
		v.All, _, err = isAdmin(ctx, sessions)
	}
	return v, err
}
