package server

import (
	"encoding/json"
	"fmt"

	"github.com/grove-coordination/grove/adapters/nats"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/plugins"
)

// pluginSpecs are the plugin processes of a server: NATS, which is this executable again, and those of the configuration.
// The relay is nil if the embedded NATS server is alone.
func pluginSpecs(c config.Config, relay *nats.Relay) ([]plugins.Spec, error) {
	var specs []plugins.Spec
	if c.NATS.Enabled {
		spec, err := natsSpec(c, relay)
		if err != nil {
			return nil, err
		}
		specs = append(specs, spec)
	}
	for _, f := range c.Frontends {
		spec, err := pluginSpec(f)
		if err != nil {
			return nil, fmt.Errorf("frontends: %s: %w", f.Name, err)
		}
		specs = append(specs, spec)
	}
	for i := range specs {
		specs[i].Folder = c.DataDir
	}
	return specs, nil
}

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
