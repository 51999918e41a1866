package server

import (
	"net"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/sdk/shared/pemfile"
)

// advertisedNATS returns the address that NATS clients learn for this member, or "" for the addresses that NATS listens on.
// Clients cannot verify those IP addresses with a certificate for a host name, as 'grove init' writes it. So a member
// advertises its host if the certificate, cluster.clients and cluster.members all name it.
func advertisedNATS(cfg *config.Config) string {
	c := &cfg.NATS
	_, port, _ := net.SplitHostPort(c.Listen)
	host, _, _ := net.SplitHostPort(cfg.Cluster.Clients)
	isOwnHost := slices.ContainsFunc(cfg.Members, func(m config.Member) bool { // and not a load balancer without a port for NATS
		peer, _, _ := net.SplitHostPort(m.Addr)
		return m.ID == cfg.NodeID && peer == host
	})
	if c.Advertise != "" || c.URL != "" || c.TLSCert == "" || !parse.IsWildcard(c.Listen) || port == "0" || !isOwnHost {
		return c.Advertise
	}
	chain, err := pemfile.Certificates(c.TLSCert) // the frontend reports a damaged file
	if err != nil || net.ParseIP(host) != nil || host == "localhost" || chain[0].VerifyHostname(host) != nil {
		return ""
	}
	return net.JoinHostPort(host, port)
}
