package server

import (
	"context"
	"fmt"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/data/datakey"
)

// loadKeys returns the keys of the data folder, or nil if the configuration names none.
func loadKeys(ctx context.Context, cfg *config.Config) (*datakey.Keyring, error) {
	keys, err := cfg.Keys.Load(ctx)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", cfg.Keys.Setting(), err)
	}
	return keys, nil
}
