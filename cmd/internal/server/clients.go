package server

import (
	"crypto/tls"
	"fmt"
	"log/slog"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/sdk"
)

// clientFrontends serve ZooKeeper clients: one without TLS and one with TLS, each if it has a listener. instance names the
// process.
func clientFrontends(c config.Config, l *listeners, instance string, opts Options, counters zookeeper.Metrics, log *slog.Logger) ([]sdk.Frontend, zookeeper.AdminServer, error) {
	var commands zookeeper.AdminServer
	users, err := c.SASL.AllUsers()
	if err != nil {
		return nil, commands, err
	}
	keys, err := c.KerberosKeys()
	if err != nil {
		return nil, commands, err
	}
	cfg := zookeeper.Config{
		Listener:       l.zookeeper,
		MaxConnections: c.ZooKeeper.MaxConnections, MaxPerAddress: c.ZooKeeper.MaxPerAddress,
		FrameLimit: c.ZooKeeper.MaxFrame, CutOversized: c.ZooKeeper.CutOversized,
		HandshakeTimeout: c.ZooKeeper.HandshakeTimeout, WriteTimeout: c.ZooKeeper.WriteTimeout,
		Users: users, Kerberos: keys, AllowFailedSASL: c.SASL.AllowFailed, Require: c.ZooKeeper.Require, ReadOnly: c.Cluster.ReadOnly,
		Words: c.ZooKeeper.Words,
		About: zookeeper.About{
			Version: opts.Version, Built: opts.Built, DataDir: c.DataDir, Admin: listens(l.admin), Instance: instance,
			MinTimeout: c.Session.MinTimeout, MaxTimeout: c.Session.MaxTimeout,
		},
		Logger: log, Metrics: counters,
	}
	var frontends []sdk.Frontend
	if l.zookeeper != nil {
		commands.Plain = zookeeper.New(cfg)
		frontends = append(frontends, commands.Plain)
	}
	if l.tls == nil {
		return frontends, commands, nil
	}
	if cfg.TLS, err = clientTLS(c.TLS, log); err != nil {
		return nil, commands, err
	}
	cfg.Listener = l.tls
	commands.Secure = zookeeper.New(cfg)
	return append(frontends, commands.Secure), commands, nil
}

// clientTLS is how the TLS door proves itself, and what it asks of clients.
func clientTLS(c config.TLS, log *slog.Logger) (*tls.Config, error) {
	certificate, err := zookeeper.CertificateFiles(c.Certificate, c.Key, log)
	if err != nil {
		return nil, fmt.Errorf("tls.certificate, tls.key: %w", err)
	}
	cfg := &tls.Config{MinVersion: tls.VersionTLS12, GetCertificate: certificate}
	if c.ClientAuth == "none" {
		return cfg, nil
	}
	if cfg.ClientCAs, err = authorities("tls.client_ca", c.ClientCA); err != nil {
		return nil, err
	}
	cfg.ClientAuth = tls.VerifyClientCertIfGiven
	if c.ClientAuth == "need" {
		cfg.ClientAuth = tls.RequireAndVerifyClientCert
	}
	return cfg, nil
}
