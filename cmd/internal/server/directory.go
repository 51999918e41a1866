package server

import (
	"crypto/x509"
	"strings"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/plugins"
	"github.com/grove-coordination/grove/sdk/shared/pemfile"
)

// directory tells clients where the other ports of this server are.
type directory struct {
	cfg          *config.Config
	ports        *listeners
	pluginStates func() []plugins.State
}

// list returns the ports as they are now. A frontend that does not run has no URL, because another server may have its port.
func (d directory) list() zookeeper.Directory {
	urls := make(map[string]string)
	if d.ports.httpTLS != nil {
		urls["http"] = "https://" + addressOf(d.ports.httpTLS)
	} else if d.ports.http != nil {
		urls["http"] = "http://" + addressOf(d.ports.http)
	}
	if d.cfg.NATS.Enabled && d.cfg.NATS.URL == "" {
		urls[natsName] = d.pluginURL(natsName)
	} else if d.cfg.NATS.Enabled {
		urls["external_nats"] = d.cfg.NATS.PublicURLs()
	}
	etcdRoot := ""
	if d.cfg.Etcd.Listen != "" {
		urls[config.EtcdName], etcdRoot = d.pluginURL(config.EtcdName), d.cfg.Etcd.Root
	}
	return zookeeper.Directory{
		URLs: urls, Authority: d.authority(), ExternalNATS: d.cfg.NATS.Enabled && d.cfg.NATS.URL != "",
		AdvertisedNATS: d.cfg.NATS.Advertise, EtcdRoot: etcdRoot,
	}
}

// pluginURL returns the URL at which a frontend listens, or "".
func (d directory) pluginURL(name string) string {
	for _, p := range d.pluginStates() {
		if p.Name == name && p.State == plugins.Running {
			url, _, _ := strings.Cut(p.Where, " ") // the rest says which other server publishes
			return url
		}
	}
	return ""
}

// authority returns the certificate in tls.peer_ca that has signed tls.certificate, as in a cluster of 'grove init', or nil.
func (d directory) authority() []byte {
	if d.cfg.TLS.Certificate == "" || d.cfg.TLS.PeerCA == "" {
		return nil
	}
	served, err := pemfile.Certificates(d.cfg.TLS.Certificate)
	if err != nil {
		return nil
	}
	authorities, _ := pemfile.Certificates(d.cfg.TLS.PeerCA) // the peer port reports a damaged file
	return signerOf(served[0], authorities)
}

func signerOf(certificate *x509.Certificate, authorities []*x509.Certificate) []byte {
	for _, authority := range authorities {
		if certificate.CheckSignatureFrom(authority) == nil {
			return authority.Raw
		}
	}
	return nil
}
