package server

import (
	"fmt"
	"log/slog"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/plugins"
	"github.com/grove-coordination/grove/sdk"
)

// OwnFrontend describes a frontend of the program that embeds the server. Package embedded explains the fields.
type OwnFrontend struct {
	Name   string
	Grant  []string
	Config map[string]any
	New    func(*slog.Logger) sdk.Frontend
}

// withOwnFrontends inserts the program's frontends into the result of pluginSpecs. They precede those of the configuration,
// so a reload keeps them.
func withOwnFrontends(specs []plugins.Spec, own []OwnFrontend, cfg *config.Config) ([]plugins.Spec, error) {
	for _, f := range own {
		if err := config.CheckOwnFrontend(f.Name); err != nil {
			return nil, fmt.Errorf("frontends: %w", err)
		}
		if f.New == nil {
			return nil, fmt.Errorf("frontends: %s: New is missing", f.Name)
		}
		added, err := appendSpecs(nil, []config.Frontend{{Name: f.Name, Grant: f.Grant, Config: f.Config}}, cfg, memoryBudget{})
		if err != nil {
			return nil, err
		}
		added[0].Builtin, added[0].Explain = f.New, true
		specs = slices.Insert(specs, len(specs)-len(cfg.Frontends), added...)
	}
	return specs, nil
}
