package server

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/adapters/nats"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/data/datakey"
	"github.com/grove-coordination/grove/plugins"
	"github.com/grove-coordination/grove/sdk"
)

// pluginSpecs describes the supervised frontends of a server: the built-in frontends, then those of the configuration.
// relay, keys and natsMemory are passed on to natsSpec, and memory to etcdSpec.
func pluginSpecs(cfg *config.Config, relay *nats.Relay, keys *datakey.Keyring, natsMemory int64, memory memoryBudget) ([]plugins.Spec, error) {
	var specs []plugins.Spec
	if cfg.NATS.Enabled {
		spec, err := natsSpec(cfg, relay, keys, natsMemory)
		if err != nil {
			return nil, err
		}
		spec.Folder, spec.FeedMemory = cfg.DataDir, memory.ofFeeds()
		specs = append(specs, spec)
	}
	if cfg.Etcd.Listen != "" {
		spec, err := etcdSpec(cfg, memory)
		if err != nil {
			return nil, err
		}
		specs = append(specs, spec)
	}
	return appendSpecs(specs, cfg.Frontends, cfg, memory)
}

// reloadSpecs is pluginSpecs with the frontends and the certificate of now. All other keys keep the values of cfg, and the
// built-in frontends keep their specs, which are the first of initial.
func reloadSpecs(cfg *config.Config, initial []plugins.Spec, now *config.Config, memory memoryBudget) ([]plugins.Spec, error) {
	next := *cfg
	next.TLS = now.TLS
	return appendSpecs(slices.Clone(initial[:len(initial)-len(cfg.Frontends)]), now.Frontends, &next, memory)
}

// settingsOf returns the settings of the plugin with a name, or nil.
func settingsOf(specs []plugins.Spec, name string) []byte {
	if i := slices.IndexFunc(specs, func(s plugins.Spec) bool { return s.Name == name }); i >= 0 {
		return specs[i].Settings
	}
	return nil
}

func appendSpecs(specs []plugins.Spec, frontends []config.Frontend, cfg *config.Config, memory memoryBudget) ([]plugins.Spec, error) {
	for _, f := range frontends {
		f, err := cfg.WithRequiredLogin(f)
		if err != nil {
			return nil, fmt.Errorf("frontends: %s: %w", f.Name, err)
		}
		spec, err := pluginSpec(withAnonymous(withNATSIdentity(f)))
		if err != nil {
			return nil, fmt.Errorf("frontends: %s: %w", f.Name, err)
		}
		if f.TLS {
			spec.CertificateFile, spec.KeyFile = cfg.TLS.Certificate, cfg.TLS.Key
		}
		spec.Listen, spec.FeedMemory = f.Listen, memory.ofFeeds()
		spec.Folder, spec.DigestLogin = cfg.DataDir, slices.Contains(cfg.ZooKeeper.Require, sdk.SchemeDigest)
		specs = append(specs, spec)
	}
	return specs, nil
}

// anonymousGrant lets a plugin act without a login at a server that requires one.
const anonymousGrant = "as:world:anyone"

// withAnonymous adds that grant to Grove's own frontends for NATS and etcd, whose settings say who must log in.
func withAnonymous(f config.Frontend) config.Frontend {
	if f.GroveProtocol() != "" {
		f.Grant = append(slices.Clip(f.Grant), anonymousGrant)
	}
	return f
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
	env, err := plugins.ParseEnv(f.Env)
	if err != nil {
		return plugins.Spec{}, fmt.Errorf("env: %w", err)
	}
	return plugins.Spec{
		Name: f.Name, Command: f.Command, Args: f.Args, Env: env, Settings: settings, Grant: grant, SHA256: f.SHA256,
		Inherited: inheritedEnv(f), Trusted: f.Trusted,
	}, nil
}
