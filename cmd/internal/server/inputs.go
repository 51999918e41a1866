package server

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/grove-coordination/grove/cmd/internal/access/openid"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/data/datakey"
	"github.com/grove-coordination/grove/cmd/internal/data/foreign"
	"github.com/grove-coordination/grove/cmd/internal/server/credentials"
	"github.com/grove-coordination/grove/core"
)

// inputs holds what a server reads before it opens a port or changes a file.
type inputs struct {
	credentials *credentials.Set
	providers   *openid.Set
	firstAdmin  *core.FirstAdmin // nil for none
	keys        *datakey.Keyring // nil for none
}

// readInputs reads the files that the settings name, for Run and for Check. It changes nothing. Only Check has unread files.
func readInputs(ctx context.Context, cfg *config.Config, unread config.Unread, log *slog.Logger) (in inputs, err error) {
	if !unread.Has("data.dir") {
		if err := foreign.Check(cfg.DataDir); err != nil {
			return in, fmt.Errorf("data.dir: %w", err)
		}
	}
	if in.credentials, err = credentials.ReadExcept(cfg, unread, log); err != nil {
		return in, err
	}
	if !unread.Has("oidc.") {
		if in.providers, err = openid.Read(cfg.Providers); err != nil {
			return in, err
		}
	}
	if !unread.Has("auth.first_admin") {
		if in.firstAdmin, err = cfg.ReadFirstAdmin(); err != nil {
			return in, err
		}
	}
	if !unread.Has("data.key_") {
		if in.keys, err = cfg.Keys.Load(ctx); err != nil {
			return in, fmt.Errorf("%s: %w", cfg.Keys.Setting(), err)
		}
	}
	return in, nil
}
