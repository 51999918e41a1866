package server

import (
	"crypto/subtle"
	"log/slog"
	"net"
	"os"
	"slices"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/adapters/zookeeper/sasl"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
)

// httpFrontends serve the HTTP API on the ports that are open.
func httpFrontends(c config.Config, l *listeners, node *core.Node, log *slog.Logger) ([]sdk.Frontend, error) {
	users, err := c.SASL.AllUsers()
	if err != nil {
		return nil, err
	}
	cfg := http.Config{
		Hosts: hostNames(&c), Require: c.ZooKeeper.Require, MaxData: c.ZooKeeper.MaxFrame, Subject: zookeeper.Subject,
		Login:         func(user, password string) []sdk.Identity { return saslIdentity(users, user, password) },
		ShowAddresses: zookeeper.Config{Words: c.ZooKeeper.Words, Require: c.ZooKeeper.Require}.Answers("cons"),
		Validators:    func(super bool) any { return shownRules(node.Rules(), super) }, Denials: node.Denials, Logger: log,
	}
	var frontends []sdk.Frontend
	if l.httpTLS != nil {
		secured := cfg
		secured.Listener = l.httpTLS
		if secured.TLS, err = clientTLS(c.TLS, log); err != nil {
			return nil, err
		}
		frontends = append(frontends, http.New(secured))
	}
	if l.http != nil {
		cfg.Listener = l.http
		if c.LoginRequired() && len(cfg.Require) == 0 { // ZooKeeper clients need a certificate, which nobody can show here
			cfg.Require = []string{"x509"}
		}
		frontends = append(frontends, http.New(cfg))
	}
	return frontends, nil
}

// shownRules leaves out what can quote paths and data, unless super asks.
func shownRules(rules []admit.RuleStatus, super bool) []admit.RuleStatus {
	shown := append([]admit.RuleStatus{}, rules...)
	for i := range shown {
		if !super {
			shown[i].LastDenial, shown[i].LastFault = nil, ""
		}
	}
	return shown
}

// saslIdentity is the identity of a SASL user who has given the right password.
func saslIdentity(users []sasl.User, user, password string) []sdk.Identity {
	for _, u := range users {
		if u.Name == user && subtle.ConstantTimeCompare([]byte(u.Password), []byte(password)) == 1 {
			return []sdk.Identity{{Scheme: "sasl", ID: user}}
		}
	}
	return nil
}

// hostNames are the names by which clients can call this server.
func hostNames(c *config.Config) []string {
	names := slices.Clone(c.HTTP.Hosts)
	if own, err := os.Hostname(); err == nil {
		names = append(names, own)
	}
	for _, address := range []string{c.Listen.HTTP, c.Cluster.Clients} {
		if host, _, err := net.SplitHostPort(address); err == nil && host != "" {
			names = append(names, host)
		}
	}
	return names
}
