package server

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"

	"github.com/grove-coordination/grove/adapters/nats"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/data/datakey"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/plugins"
)

// Check returns the error with which Run would refuse a configuration on this machine, or with which NATS could not start.
// It calls the functions that Run calls. It assumes that the paths in assumed exist, and omits the checks that need the
// files of cfg.Unread.
//
// Check changes nothing, and a server may be running. So it accepts ports and a data directory that are in use, and does
// not look for damaged data.
func Check(ctx context.Context, cfg config.Config, assumed []string) error {
	if err := cfg.CheckMachine(assumed); err != nil {
		return err
	}
	unread := cfg.Unread(assumed)
	in, err := checkInputs(ctx, cfg, unread)
	if err != nil || unread.Has("data.") {
		return err
	}
	return checkFolder(ctx, cfg, in.keys)
}

// CheckContents is Check without cfg.CheckMachine, for a caller that has loaded cfg.Keys. keys is nil if that has failed.
func CheckContents(ctx context.Context, cfg config.Config, keys *datakey.Keyring) error {
	_, err := checkInputs(ctx, cfg, append(cfg.Unread(nil), cfg.Keys.Setting()))
	if lacksKeys := keys == nil && (cfg.Keys.File != "" || len(cfg.Keys.Command) > 0); err != nil || lacksKeys {
		return err
	}
	return checkFolder(ctx, cfg, keys)
}

// checkInputs reads the files that the settings name, and checks the values.
func checkInputs(ctx context.Context, cfg config.Config, unread config.Unread) (inputs, error) {
	in, err := readInputs(ctx, &cfg, unread, slog.New(slog.DiscardHandler))
	if err != nil {
		return in, err
	}
	if cfg.Etcd.Listen != "" && !unread.Has("etcd.", "tls.certificate", "tls.key", "tls.client_ca") {
		if _, err := etcdSpec(&cfg, memoryBudget{}); err != nil {
			return in, err
		}
	}
	return in, checkValues(ctx, cfg, unread)
}

// checkFolder compares the settings and the keys with the data directory.
func checkFolder(ctx context.Context, cfg config.Config, keys *datakey.Keyring) error {
	conf := coreConfig(ctx, &cfg, new(listeners), nil)
	conf.Cipher = keys.Cipher()
	return core.CheckFolder(conf)
}

// CheckValues is the part of Check for any machine. The files and programs that the settings name need not exist.
func CheckValues(ctx context.Context, cfg config.Config) error {
	err := checkValues(ctx, cfg, config.Unread{"tls.certificate"})
	if errors.Is(err, fs.ErrNotExist) { // a missing file hides the later checks
		return checkValues(ctx, cfg, config.Unread{"tls.certificate", "nats.users_file"})
	}
	return err
}

// checkValues gives the settings to the core, the supervisor of the frontends, and NATS.
func checkValues(ctx context.Context, cfg config.Config, unread config.Unread) error {
	if err := core.Check(coreConfig(ctx, &cfg, new(listeners), nil)); err != nil {
		return err
	}
	if unread.Has("tls.certificate", "tls.key") {
		cfg.TLS.Certificate, cfg.TLS.Key = "", ""
	}
	specs, err := appendSpecs(nil, cfg.Frontends, &cfg, memoryBudget{})
	if err != nil {
		return err
	}
	if err := plugins.Check(specs); err != nil {
		return err
	}
	c := &cfg.NATS
	if !c.Enabled {
		return nil
	}
	if err := checkReplicated(c); err != nil {
		return err
	}
	if unread.Has("nats.") {
		c.UsersFile, c.Credentials, c.Secret, c.Token, c.TLSCA, c.TLSCert, c.TLSKey = "", "", "", "", "", "", ""
	}
	return configureNATS(&cfg)
}

// configureNATS gives the settings to a NATS frontend that never serves.
func configureNATS(cfg *config.Config) error {
	spec, err := natsSpec(cfg, nil, nil, 0)
	if err != nil {
		return fmt.Errorf("nats.writes: %w", err)
	}
	if err := nats.New().Configure(spec.Settings); err != nil {
		return fmt.Errorf("nats.%w", err)
	}
	return nil
}
