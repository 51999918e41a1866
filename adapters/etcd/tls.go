package etcd

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"slices"

	"github.com/grove-coordination/grove/adapters/etcd/internal/auth"
	"github.com/grove-coordination/grove/adapters/etcd/internal/client"
	"github.com/grove-coordination/grove/adapters/etcd/internal/port"
	"github.com/grove-coordination/grove/sdk/shared/pemfile"
)

// tlsSource returns the configuration for the next handshake.
type tlsSource func() *tls.Config

// readTLS returns the source for the settings, or nil without TLS. It reads changed files again.
func readTLS(s *Settings, log *slog.Logger) (tlsSource, error) {
	if s.TLSCert == "" {
		return nil, nil
	}
	pair, err := pemfile.NewReloader(s.TLSCert, s.TLSKey, log)
	if err != nil {
		return nil, fmt.Errorf("tls_cert: %w", err)
	}
	config := &tls.Config{
		MinVersion: tls.VersionTLS12, NextProtos: port.Protocols, SessionTicketsDisabled: true, // a ticket would outlast a reload
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return pair.Certificate(), nil },
	}
	if s.TLSCA == "" {
		return config.Clone, nil
	}
	authorities, err := pemfile.NewAuthorityReloader(s.TLSCA, log)
	if err != nil {
		return nil, fmt.Errorf("tls_ca: %w", err)
	}
	config.ClientAuth = tls.VerifyClientCertIfGiven
	if clients := clientList(s.Clients); !s.Logins {
		config.ClientAuth, config.VerifyPeerCertificate = tls.RequireAndVerifyClientCert, clients.verify
	}
	return func() *tls.Config { return authorities.ForClient(config) }, nil
}

// clientList is Settings.Clients.
type clientList []string

func (l clientList) has(commonName string) bool { return len(l) == 0 || slices.Contains(l, commonName) }

func (l clientList) verify(_ [][]byte, chains [][]*x509.Certificate) error {
	if name := chains[0][0].Subject.CommonName; !l.has(name) {
		return &tls.CertificateVerificationError{Err: fmt.Errorf("the common name %q is not in the list of etcd's clients", name)}
	}
	return nil
}

// listedClients returns the test for the clients that need no login, or nil if none does.
func (f *Frontend) listedClients() auth.Listed {
	if !f.settings.Logins {
		return nil
	}
	return func(c client.Certificate) bool {
		return c != (client.Certificate{}) && f.listed.Load().has(c.CommonName)
	}
}

// currentTLS returns the configuration for the next handshake of a frontend with TLS.
func (f *Frontend) currentTLS(hello *tls.ClientHelloInfo) *tls.Config {
	config := (*f.tls.Load())()
	if f.watch != nil {
		f.watch(hello, config)
	}
	return config
}
