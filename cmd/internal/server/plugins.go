package server

import (
	"encoding/json"
	"fmt"

	"github.com/grove-coordination/grove/adapters/nats"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/plugins"
)

// pluginSpecs describes the plugin processes of a server: the NATS frontend, then the frontends of the configuration.
// relay and natsMemory are passed on to natsSpec.
func pluginSpecs(cfg *config.Config, relay *nats.Relay, natsMemory int64) ([]plugins.Spec, error) {
	var specs []plugins.Spec
	if cfg.NATS.Enabled {
		spec, err := natsSpec(cfg, relay, natsMemory)
		if err != nil {
			return nil, err
		}
		specs = append(specs, spec)
	}
	for _, f := range cfg.Frontends {
		spec, err := pluginSpec(withNATSIdentity(f))
		if err != nil {
			return nil, fmt.Errorf("frontends: %s: %w", f.Name, err)
		}
		specs = append(specs, spec)
	}
	for i := range specs {
		specs[i].Folder = cfg.DataDir
	}
	return specs, nil
}

// pluginSpec describes the process of one frontend for the supervisor.
func pluginSpec(f config.Frontend) (plugins.Spec, error) {
	grant, err := plugins.ParseGrant(f.Grant)
	if err != nil {
		return plugins.Spec{}, fmt.Errorf("grant: %w", err)
	}
	settings, err := json.Marshal(f.Config)
	if err != nil {
		return plugins.Spec{}, fmt.Errorf("config: %w", err)
	}
	if f.Config == nil {
		settings = nil
	}
	return plugins.Spec{
		Name: f.Name, Command: f.Command, Args: f.Args, Settings: settings, Grant: grant, SHA256: f.SHA256,
	}, nil
}
