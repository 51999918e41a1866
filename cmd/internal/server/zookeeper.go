package server

import (
	"context"
	"sync"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/adapters/zookeeper/sasl"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/server/credentials"
	"github.com/grove-coordination/grove/core"
)

// addZooKeeper adds a frontend for each open ZooKeeper port: the plain one and the one with TLS.
func (f *frontends) addZooKeeper(cfg *config.Config, opts frontendOptions) {
	conf := zookeeper.Config{
		MaxConnections:   cfg.ZooKeeper.MaxConnections,
		MaxPerAddress:    cfg.ZooKeeper.MaxPerAddress,
		FrameLimit:       cfg.ZooKeeper.MaxFrame,
		CutOversized:     cfg.ZooKeeper.CutOversized,
		HandshakeTimeout: cfg.ZooKeeper.HandshakeTimeout,
		WriteTimeout:     cfg.ZooKeeper.WriteTimeout,
		ReadOnly:         cfg.Cluster.ReadOnly,

		Users:           opts.credentials.Current().Users,
		Accounts:        saslAccounts(opts.node),
		Kerberos:        opts.credentials.Current().Kerberos,
		Logins:          opts.logins,
		AllowFailedSASL: cfg.SASL.AllowFailed,
		Require:         cfg.ZooKeeper.Require,

		Words: cfg.ZooKeeper.Words,
		About: zookeeper.About{
			Version: opts.version, Built: opts.built, Instance: f.instance,
			DataDir: cfg.DataDir, Admin: opts.ports.adminAddress(),
			MinTimeout: cfg.Session.MinTimeout, MaxTimeout: cfg.Session.MaxTimeout,
		},
		Directory: directory{cfg, opts.ports, opts.pluginStates}.list,

		Logger:  opts.log,
		Metrics: opts.metrics.ZooKeeper,
	}
	if conf.Listener = opts.ports.zookeeper; conf.Listener != nil {
		conf.Admit = opts.ports.admission.Admit
		f.commands.Plain = zookeeper.New(conf)
		f.all = append(f.all, f.commands.Plain)
	}
	if conf.Listener = opts.ports.zookeeperTLS; conf.Listener != nil {
		conf.Admit = nil // a client waits only once, before its handshake
		conf.TLS = opts.ports.admission.LimitTLS(opts.credentials.ClientTLS(cfg.TLS.ClientAuth))
		f.commands.Secure = zookeeper.New(conf)
		f.all = append(f.all, f.commands.Secure)
	}
}

// setUsers gives the ZooKeeper ports the users and the keytab of a reload.
func (f *frontends) setUsers(next *credentials.Set) {
	for _, port := range []*zookeeper.Server{f.commands.Plain, f.commands.Secure} {
		if port != nil {
			port.SetUsers(next.Users, next.Kerberos)
		}
	}
}

// shed sends the clients of the ZooKeeper ports away gradually, if the node serves and has other members to take them.
func (f *frontends) shed(ctx context.Context, node *core.Node) {
	status, err := node.Status(ctx)
	if err != nil || !status.Serving || len(status.Members) < 2 {
		return
	}
	var shedding sync.WaitGroup
	for _, port := range []*zookeeper.Server{f.commands.Plain, f.commands.Secure} {
		if port != nil {
			shedding.Go(func() { port.Shed(ctx) })
		}
	}
	shedding.Wait()
}

// saslAccounts returns the accounts of a cluster as DIGEST-MD5 needs them.
func saslAccounts(node *core.Node) sasl.Accounts {
	return func(user string) (secrets []sasl.Secret, exists bool) {
		found, exists := node.SASLSecrets(user)
		for _, s := range found {
			secret := sasl.Secret{Credential: s.Proves.ID}
			copy(secret.Hash[:], s.Secret)
			secrets = append(secrets, secret)
		}
		return secrets, exists
	}
}
