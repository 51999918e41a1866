package cli

import (
	"cmp"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"strings"

	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/shared/pemfile"
)

// tlsFlags holds the values of --tls and of the flags that begin with it.
type tlsFlags struct {
	enabled    bool   // each of the other fields implies it
	ca         string // PEM file; "" selects the system's certificate authorities
	cert, key  string // PEM files
	serverName string // expected in the server's certificate; "" selects the host of --server
}

// tlsSource returns a new TLS configuration with the present content of the files, or nil for no TLS. While a file cannot
// be read, it keeps the last good content.
type tlsSource func() *tls.Config

// source reads the files for the first time.
func (t tlsFlags) source() (_ tlsSource, err error) {
	if t == (tlsFlags{}) {
		return func() *tls.Config { return nil }, nil
	}
	quiet := slog.New(slog.DiscardHandler) // a handshake that fails is reported
	var authorities *pemfile.AuthorityReloader
	if t.ca != "" {
		if authorities, err = pemfile.NewAuthorityReloader(t.ca, quiet); err != nil {
			return nil, fmt.Errorf("--tls-ca: %w", err)
		}
	}
	var pair *pemfile.Reloader
	switch {
	case t.cert == "" && t.key != "":
		return nil, errors.New("--tls-key needs --tls-cert, the file with your certificate")
	case t.cert != "":
		if pair, err = pemfile.NewReloader(t.cert, cmp.Or(t.key, t.cert), quiet); err != nil {
			return nil, fmt.Errorf("--tls-cert, --tls-key: %w", err)
		}
	}
	return func() *tls.Config {
		config := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: t.serverName}
		if authorities != nil {
			config.RootCAs = authorities.Pool()
		}
		if pair != nil {
			config.Certificates = []tls.Certificate{*pair.Certificate()}
		}
		return config
	}, nil
}

// AdviseTLS extends a connection error that TLS caused with the flag that the user should add or remove.
func AdviseTLS(err error) error {
	advice := ""
	unknown, certificate := new(x509.UnknownAuthorityError), new(tls.CertificateVerificationError)
	name := new(x509.HostnameError)
	switch {
	case errors.Is(err, client.ErrNeedsTLS):
		advice = "add --tls, or --tls-ca FILE with the CA that signed the server's certificate"
	case errors.Is(err, client.ErrNoTLS):
		advice = "leave out --tls and the flags that begin with it, or give the port of listen.zookeeper_tls"
	case errors.As(err, unknown):
		advice = "set --tls-ca to the file of the CA that signed the server's certificate"
	case errors.As(err, name):
		advice = "set --tls-name to a name that is in the certificate"
	case errors.As(err, &certificate):
	case strings.Contains(err.Error(), "tls: expired certificate"):
		advice = "your certificate in --tls-cert has expired or is not valid yet: renew it, or check the clocks"
	case strings.Contains(err.Error(), "tls: certificate required"), strings.Contains(err.Error(), "tls: bad certificate"):
		advice = "set --tls-cert and --tls-key to a client certificate that the server trusts"
	}
	if advice == "" {
		return err
	}
	return fmt.Errorf("%w; %s", err, advice)
}

// Fingerprint returns the SHA-256 hash of a certificate in hexadecimal digits.
func Fingerprint(c *x509.Certificate) string { return fmt.Sprintf("%x", sha256.Sum256(c.Raw)) }
