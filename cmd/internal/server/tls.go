package server

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/cmd/internal/commonname"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/sdk/pemfile"
)

// peerTLS returns the mutual TLS configuration for connections between members, or nil if they use no TLS.
func peerTLS(c config.TLS, log *slog.Logger) (*tls.Config, error) {
	if c.PeerCertificate == "" {
		return nil, nil
	}
	certificate, err := zookeeper.CertificateFiles(c.PeerCertificate, c.PeerKey, log)
	if err != nil {
		return nil, fmt.Errorf("tls.peer_certificate, tls.peer_key: %w", err)
	}
	authorities, err := readAuthorities("tls.peer_ca", c.PeerCA)
	if err != nil {
		return nil, err
	}
	conf := &tls.Config{
		MinVersion: tls.VersionTLS13, RootCAs: authorities, ClientCAs: authorities, ClientAuth: tls.RequireAndVerifyClientCert,
		GetCertificate:       certificate,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return certificate(nil) },
	}
	if c.PeerCommonName {
		commonname.Accept(conf)
	}
	return conf, nil
}

// readAuthorities reads the certificates of a PEM file. Its error names key, the setting that has the file.
func readAuthorities(key, file string) (*x509.CertPool, error) {
	pool, err := pemfile.Authorities(file)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", key, err)
	}
	return pool, nil
}

// clientTLS returns the configuration of a TLS port for clients: the server's certificate, and whether clients need one.
func clientTLS(c config.TLS, log *slog.Logger) (*tls.Config, error) {
	certificate, err := zookeeper.CertificateFiles(c.Certificate, c.Key, log)
	if err != nil {
		return nil, fmt.Errorf("tls.certificate, tls.key: %w", err)
	}
	conf := &tls.Config{MinVersion: tls.VersionTLS12, GetCertificate: certificate}
	if c.ClientAuth == "none" {
		return conf, nil
	}
	if conf.ClientCAs, err = readAuthorities("tls.client_ca", c.ClientCA); err != nil {
		return nil, err
	}
	conf.ClientAuth = tls.VerifyClientCertIfGiven
	if c.ClientAuth == "need" {
		conf.ClientAuth = tls.RequireAndVerifyClientCert
	}
	return conf, nil
}
