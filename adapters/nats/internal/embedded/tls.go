package embedded

import (
	"crypto/tls"
	"fmt"

	"github.com/grove-coordination/grove/sdk/pemfile"
)

// tlsConfig returns the server's TLS configuration. The server reads its certificate again for each connection, and the
// authorities only when it starts.
func (c Config) tlsConfig() (*tls.Config, error) {
	config := &tls.Config{
		MinVersion: tls.VersionTLS12,
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			pair, err := pemfile.KeyPair(c.TLSCert, c.TLSKey)
			return &pair, err
		},
	}
	if _, err := config.GetCertificate(nil); err != nil {
		return nil, fmt.Errorf("tls_cert, tls_key: %w", err)
	}
	if c.TLSCA == "" {
		return config, nil
	}
	authorities, err := pemfile.Authorities(c.TLSCA)
	if err != nil {
		return nil, fmt.Errorf("tls_ca: %w", err)
	}
	config.ClientCAs, config.ClientAuth = authorities, tls.RequireAndVerifyClientCert
	return config, nil
}
