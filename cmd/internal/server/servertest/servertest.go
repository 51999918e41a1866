// Package servertest has the settings and the users of a small server for Grove's stories, which can run on virtual time.
// Package grovetest starts whole servers on real ports.
package servertest

import (
	"context"
	"strings"

	"github.com/grove-coordination/grove/adapters/zookeeper/sasl"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/server"
	"github.com/grove-coordination/grove/cmd/internal/system/network"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/shared/digest"
)

// Config returns the settings of a server on free ports, without NATS and HTTP. The login super:secret is a superuser.
func Config(dataDir string) config.Config {
	cfg := config.Default()
	cfg.DataDir, cfg.NATS.Enabled = dataDir, false
	cfg.Listen = config.Listen{ZooKeeper: "127.0.0.1:0", Admin: "127.0.0.1:0", Peer: "127.0.0.1:0"}
	cfg.Super = []sdk.Identity{digest.Identity([]byte("super:secret"))}
	return cfg
}

// Secured returns the settings of Config for a server that has a closed root, and serves no client without a login. Its
// user reader:secret has no rights.
func Secured(dataDir string) config.Config {
	cfg := Config(dataDir)
	cfg.Super, cfg.SASL.Users = nil, []sasl.User{{Name: "super", Password: "secret"}, {Name: "reader", Password: "secret"}}
	cfg.ZooKeeper.Require, cfg.CloseRoot = []string{sdk.SchemeSASL}, true
	return cfg
}

// AddAuthor adds the account olga to a secured server, and returns a token of it. She is no superuser. She has the right
// rules, and ACLs let her create nodes below the root.
func (s *Server) AddAuthor(ctx context.Context) (token string, err error) {
	login := client.Credential{Scheme: sdk.SchemeAccount, Secret: []byte("super:secret")}
	super, err := network.DialSession(ctx, client.Config{Servers: []string{s.ZooKeeper}, Auth: []client.Credential{login}})
	if err != nil {
		return "", err
	}
	defer super.Close()
	token, hash := access.NewToken()
	for _, request := range []access.Request{
		{Do: access.AddAccount, Name: "admin", Roles: []string{access.AdminRole}, Identities: []sdk.Identity{{Scheme: "x509", ID: "CN=admin"}}},
		{Do: access.AddRole, Name: "authors", Rights: []access.Right{access.RightRules}},
		{Do: access.AddAccount, Name: "olga", Roles: []string{"authors"}},
		{Do: access.AddToken, Name: "olga", TokenHash: hash},
	} {
		if _, err := access.Do(ctx, super, request); err != nil {
			return "", err
		}
	}
	acl := []sdk.ACL{{Perms: sdk.PermRead, Identity: sdk.Anyone}, {Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: sdk.SchemeSASL, ID: "olga"}}}
	_, err = super.Do(ctx, sdk.Op{Kind: sdk.OpSetACL, Path: "/", ACL: acl, Version: sdk.AnyVersion})
	return token, err
}

// Server holds the addresses of a running server.
type Server struct {
	ZooKeeper, Admin, Peer string

	// Stop ends the server, and returns its error. A test may call it again.
	Stop func() error
}

// Start calls server.Start, and discards the log. The server takes the network from ctx, and runs until Stop.
func Start(ctx context.Context, cfg config.Config, opts server.Options) (*Server, error) {
	s, err := server.Start(ctx, cfg, opts)
	if err != nil {
		return nil, err
	}
	at := s.Addresses()
	return &Server{ZooKeeper: at.ZooKeeper, Admin: strings.TrimPrefix(at.Admin, "http://"), Peer: at.Peer, Stop: s.Stop}, nil
}
