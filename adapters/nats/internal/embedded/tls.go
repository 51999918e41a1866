package embedded

import (
	"crypto/tls"
	"fmt"
	"sync/atomic"

	"github.com/grove-coordination/grove/sdk/pemfile"
)

// tlsConfig returns the server's TLS configuration. The server reads its certificate again for each connection, and keeps
// the last good one while that fails. It reads the authorities only here.
func (c Config) tlsConfig() (*tls.Config, error) {
	first, err := pemfile.KeyPair(c.TLSCert, c.TLSKey)
	if err != nil {
		return nil, fmt.Errorf("tls_cert, tls_key: %w", err)
	}
	var last atomic.Pointer[tls.Certificate]
	last.Store(&first)
	config := &tls.Config{
		MinVersion: tls.VersionTLS12,
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			if pair, err := pemfile.KeyPair(c.TLSCert, c.TLSKey); err == nil {
				last.Store(&pair)
			}
			return last.Load(), nil
		},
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
