package embedded

import (
	"crypto/tls"
	"fmt"
	"log/slog"

	"github.com/grove-coordination/grove/sdk/shared/pemfile"
)

// tlsConfig returns a function that gives the server's TLS configuration for a connection. It reads the certificate and the
// authorities again each time, and keeps the last good ones while that fails.
func (c Config) tlsConfig() (func() *tls.Config, error) {
	quiet := slog.New(slog.DiscardHandler) // the adapter has no log yet when it is configured
	pair, err := pemfile.NewReloader(c.TLSCert, c.TLSKey, quiet)
	if err != nil {
		return nil, fmt.Errorf("tls_cert, tls_key: %w", err)
	}
	config := &tls.Config{
		MinVersion:     tls.VersionTLS12,
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return pair.Certificate(), nil },
	}
	if c.TLSCA == "" {
		return config.Clone, nil
	}
	authorities, err := pemfile.NewAuthorityReloader(c.TLSCA, quiet)
	if err != nil {
		return nil, fmt.Errorf("tls_ca: %w", err)
	}
	config.ClientAuth = tls.RequireAndVerifyClientCert
	return func() *tls.Config { return authorities.ForClient(config) }, nil
}
