package credentials

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/cmd/internal/access/commonname"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/sdk/shared/pemfile"
)

// ClientTLS returns the configuration for a TLS port for clients, which follows the reloads. clientAuth is none, want or
// need; protocols are those that the port offers by ALPN.
func (s *Store) ClientTLS(clientAuth string, protocols ...string) *tls.Config {
	return &tls.Config{MinVersion: tls.VersionTLS12, GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		conf := s.Current().clients.current()
		conf.NextProtos = protocols
		s.Used.Watch(hello, conf)
		switch clientAuth {
		case "want":
			conf.ClientAuth = tls.VerifyClientCertIfGiven
		case "need":
			conf.ClientAuth = tls.RequireAndVerifyClientCert
		}
		return conf, nil
	}}
}

// PeerTLS returns the mutual TLS configuration for connections between members, which follows the reloads. It returns nil if
// they use no TLS. The caller that connects must pass the host to VerifyConnection; see package commonname.
func (s *Store) PeerTLS() *tls.Config {
	if s.Current().peers == nil {
		return nil
	}
	return &tls.Config{
		MinVersion:         tls.VersionTLS13,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return s.Current().peers.incoming.current(), nil },
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return s.Current().peers.incoming.base.GetCertificate(nil)
		},
		InsecureSkipVerify: true, // RootCAs could not change, so VerifyConnection checks instead
		VerifyConnection:   func(state tls.ConnectionState) error { return s.Current().peers.verify(state) },
	}
}

// portConfig is the TLS configuration of a port. It follows the files of its certificate and its authorities.
type portConfig struct {
	base        *tls.Config
	authorities *pemfile.AuthorityReloader // nil if no client is asked for a certificate
}

// current returns a new configuration for one handshake.
func (p *portConfig) current() *tls.Config { return p.authorities.ForClient(p.base) }

// peerConfig holds one reading of the keys tls.peer_*.
type peerConfig struct {
	incoming portConfig
	verify   func(tls.ConnectionState) error // checks the certificate of a member to which this one connects
}

func readPeerTLS(c config.TLS, log *slog.Logger) (*peerConfig, error) {
	certificate, err := zookeeper.CertificateFiles(c.PeerCertificate, c.PeerKey, log)
	if err != nil {
		return nil, fmt.Errorf("tls.peer_certificate, tls.peer_key: %w", err)
	}
	authorities, err := readAuthorities("tls.peer_ca", c.PeerCA, log)
	if err != nil {
		return nil, err
	}
	checkHost := (*x509.Certificate).VerifyHostname
	if c.PeerCommonName {
		checkHost = commonname.VerifyHost
	}
	return &peerConfig{
		incoming: portConfig{
			base:        &tls.Config{MinVersion: tls.VersionTLS13, ClientAuth: tls.RequireAndVerifyClientCert, GetCertificate: certificate},
			authorities: authorities,
		},
		verify: func(state tls.ConnectionState) error {
			return commonname.Verifier(authorities.Pool(), checkHost)(state)
		},
	}, nil
}

// readAuthorities reads the certificates of a PEM file. Its error names key, the setting that has the file.
func readAuthorities(key, file string, log *slog.Logger) (*pemfile.AuthorityReloader, error) {
	authorities, err := pemfile.NewAuthorityReloader(file, log)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", key, err)
	}
	return authorities, nil
}

// readClientTLS reads the server's certificate for clients and, if a port asks for client certificates, tls.client_ca.
func readClientTLS(c config.TLS, log *slog.Logger) (*portConfig, error) {
	certificate, err := zookeeper.CertificateFiles(c.Certificate, c.Key, log)
	if err != nil {
		return nil, fmt.Errorf("tls.certificate, tls.key: %w", err)
	}
	conf := &tls.Config{MinVersion: tls.VersionTLS12, GetCertificate: certificate, ClientCAs: x509.NewCertPool()} // nil would trust the system's
	port := &portConfig{base: conf}
	if c.ClientAuth != "none" || c.AdminUsesClientCA() {
		port.authorities, err = readAuthorities("tls.client_ca", c.ClientCA, log)
	}
	return port, err
}
