package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/config/parse"
)

// conflict returns an error for the first values that contradict each other, and the key that the user should change.
func (c *Config) conflict() (key string, err error) {
	if c.Session.MinTimeout > c.Session.MaxTimeout {
		return "session.max_timeout", fmt.Errorf("%s is less than session.min_timeout, %s",
			c.Session.MaxTimeout, c.Session.MinTimeout)
	}
	if c.Keys.File != "" && len(c.Keys.Command) > 0 {
		return "data.key_command", errors.New("set this key or data.key_file, not both")
	}
	self := func(m Member) bool { return m.ID == c.NodeID }
	if len(c.Members) > 0 && !slices.ContainsFunc(c.Members, self) {
		return "cluster.members", fmt.Errorf("node.id %q is not in this list", c.NodeID)
	}
	if c.Listen.ZooKeeper == "" && c.Listen.ZooKeeperTLS == "" {
		return "listen.zookeeper", errors.New("no clients can connect: set this key or listen.zookeeper_tls to an address")
	}
	if c.Listen.ZooKeeperTLS+c.Listen.HTTPTLS != "" && c.TLS.ClientAuth != "none" && c.TLS.ClientCA == "" {
		return "tls.client_auth", errors.New("needs tls.client_ca, the file with the authorities that sign the clients' certificates")
	}
	if c.FrontendsUseTLS() && c.TLS.Certificate == "" {
		return "frontends", errors.New("tls needs tls.certificate and tls.key")
	}
	if c.TLS.Admin != "off" && c.TLS.Certificate == "" {
		return "tls.admin", errors.New("needs tls.certificate and tls.key")
	}
	if c.TLS.AdminUsesClientCA() && c.TLS.ClientCA == "" {
		return "tls.admin", errors.New("needs tls.client_ca, the file with the authorities that sign the clients' certificates")
	}
	if c.CloseRoot && c.lacksSuperuser() {
		return "auth.close_root", errors.New("needs auth.super, auth.first_admin or a SASL user named super, or no client could create a node")
	}
	if err := checkHashes(c.Super, c.Digest); err != nil {
		return "auth.super", err
	}
	if key, err := c.loginConflict(); err != nil {
		return key, err
	}
	if key, err := c.etcdConflict(); err != nil {
		return key, err
	}
	if key, err := c.kubernetesConflict(); err != nil {
		return key, err
	}
	return c.clusterConflict()
}

// CheckClientTLS returns an error if a port for clients uses TLS without a certificate. Load accepts that, because a command
// can read the file of a server that gets its certificate from flags.
func (c *Config) CheckClientTLS() error {
	switch {
	case c.TLS.Certificate != "" && c.TLS.Key != "":
		return nil
	case c.Listen.ZooKeeperTLS != "":
		return errors.New("listen.zookeeper_tls needs tls.certificate and tls.key")
	case c.Listen.HTTPTLS != "":
		return errors.New("listen.http_tls needs tls.certificate and tls.key")
	case c.TLS.AdminClientAuth() != "":
		return errors.New("tls.admin needs tls.certificate and tls.key")
	case c.FrontendsUseTLS():
		return errors.New("a frontend with tls needs tls.certificate and tls.key")
	}
	return nil
}

// clusterConflict does what conflict does, for the keys that concern the cluster.
func (c *Config) clusterConflict() (key string, err error) {
	peer := []string{c.TLS.PeerCertificate, c.TLS.PeerKey, c.TLS.PeerCA}
	switch {
	case len(c.Cluster.Join) > 0 && len(c.Members) > 1:
		return "cluster.join", errors.New("with this key, cluster.members must be empty or name only this node: remove the other members from it")
	case len(c.Cluster.Join) > 0 && len(c.Members) == 0 && parse.IsWildcard(c.Listen.Peer):
		return "cluster.join", fmt.Errorf("other nodes cannot connect to listen.peer %s: set cluster.members to %s=HOST:PORT with an address of this node", c.Listen.Peer, c.NodeID)
	case c.Cluster.Observer && len(c.Cluster.Join) == 0:
		return "cluster.observer", errors.New("needs cluster.join")
	case c.Cluster.PublishClients && c.Cluster.Clients == "":
		return "cluster.publish_clients", errors.New("needs cluster.clients")
	case slices.Contains(peer, "") && strings.Join(peer, "") != "":
		return "tls.peer_certificate", errors.New("set all of tls.peer_certificate, tls.peer_key and tls.peer_ca, or none")
	}
	return "", nil
}
