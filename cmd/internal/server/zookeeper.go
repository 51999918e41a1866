package server

import (
	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/adapters/zookeeper/sasl"
	"github.com/grove-coordination/grove/cmd/internal/config"
)

// addZooKeeper adds a frontend for each open ZooKeeper port: the plain one and the one with TLS.
func (f *frontends) addZooKeeper(cfg *config.Config, users []sasl.User, opts frontendOptions) error {
	keys, err := cfg.KerberosKeys()
	if err != nil {
		return err
	}
	conf := zookeeper.Config{
		MaxConnections:   cfg.ZooKeeper.MaxConnections,
		MaxPerAddress:    cfg.ZooKeeper.MaxPerAddress,
		FrameLimit:       cfg.ZooKeeper.MaxFrame,
		CutOversized:     cfg.ZooKeeper.CutOversized,
		HandshakeTimeout: cfg.ZooKeeper.HandshakeTimeout,
		WriteTimeout:     cfg.ZooKeeper.WriteTimeout,
		ReadOnly:         cfg.Cluster.ReadOnly,

		Users:           users,
		Kerberos:        keys,
		AllowFailedSASL: cfg.SASL.AllowFailed,
		Require:         cfg.ZooKeeper.Require,

		Words: cfg.ZooKeeper.Words,
		About: zookeeper.About{
			Version: opts.version, Built: opts.built, Instance: f.instance,
			DataDir: cfg.DataDir, Admin: addressOf(opts.ports.admin),
			MinTimeout: cfg.Session.MinTimeout, MaxTimeout: cfg.Session.MaxTimeout,
		},
		Logger:  opts.log,
		Metrics: opts.metrics.ZooKeeper,
	}
	if conf.Listener = opts.ports.zookeeper; conf.Listener != nil {
		f.commands.Plain = zookeeper.New(conf)
		f.all = append(f.all, f.commands.Plain)
	}
	if conf.Listener = opts.ports.zookeeperTLS; conf.Listener != nil {
		if conf.TLS, err = clientTLS(cfg.TLS, opts.log); err != nil {
			return err
		}
		f.commands.Secure = zookeeper.New(conf)
		f.all = append(f.all, f.commands.Secure)
	}
	return nil
}
