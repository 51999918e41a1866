package server

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/grove-coordination/grove/adapters/nats"
	"github.com/grove-coordination/grove/cmd/internal/config"
)

// CheckFrontends returns an error for settings that config.Load accepts, and with which NATS or another frontend could not
// start. The files and programs that the settings name need not exist.
func CheckFrontends(cfg config.Config) error {
	if _, err := appendSpecs(nil, cfg.Frontends, &cfg, memoryBudget{}); err != nil {
		return err
	}
	c := &cfg.NATS
	if !c.Enabled {
		return nil
	}
	if err := checkReplicated(c); err != nil {
		return err
	}
	err := configureNATS(&cfg)
	if errors.Is(err, fs.ErrNotExist) { // a missing file hides the later checks
		c.UsersFile, c.Credentials, c.Secret, c.Token, c.TLSCA, c.TLSCert, c.TLSKey = "", "", "", "", "", "", ""
		err = configureNATS(&cfg)
	}
	return err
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
