package etcd

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"slices"

	"github.com/grove-coordination/grove/adapters/etcd/internal/port"
	"github.com/grove-coordination/grove/sdk/pemfile"
)

// readTLS returns the configuration for handshakes, or nil without TLS. It reads a changed certificate again.
func readTLS(s *Settings, log *slog.Logger) (*tls.Config, error) {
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
		return config, nil
	}
	if config.ClientCAs, err = pemfile.Authorities(s.TLSCA); err != nil {
		return nil, fmt.Errorf("tls_ca: %w", err)
	}
	config.ClientAuth = tls.RequireAndVerifyClientCert
	clients := s.Clients
	config.VerifyPeerCertificate = func(_ [][]byte, chains [][]*x509.Certificate) error {
		if name := chains[0][0].Subject.CommonName; len(clients) > 0 && !slices.Contains(clients, name) {
			return &tls.CertificateVerificationError{Err: fmt.Errorf("the common name %q is not in the list of etcd's clients", name)}
		}
		return nil
	}
	return config, nil
}
