package cli

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"strings"
	"sync"

	"github.com/grove-coordination/grove/cmd/internal/system/network"
)

// forLogin returns the TLS source for a port that takes a certificate for a login. If the user's login overrides the
// certificate, the command shows that only to a port that refuses a handshake without one.
func (c *Connection) forLogin(current tlsSource, addresses []string) tlsSource {
	if c.tls.cert == "" || !c.LoginOverrides("tls-cert") {
		return current
	}
	return func() *tls.Config { return c.withholdCertificate(current(), addresses) }
}

// withholdCertificate changes a configuration so that it shows its certificate only if the port demands it.
func (c *Connection) withholdCertificate(config *tls.Config, addresses []string) *tls.Config {
	certificate := &config.Certificates[0]
	config.Certificates = nil
	without := config.Clone()
	config.GetClientCertificate = func(request *tls.CertificateRequestInfo) (*tls.Certificate, error) {
		if request.SupportsCertificate(certificate) == nil && c.demands.hasDemand(request.Context(), addresses, without) {
			return certificate, nil
		}
		return new(tls.Certificate), nil
	}
	return config
}

// certificateDemands knows which ports refuse a client without a certificate. A handshake does not tell that, because a
// server that only offers to check a certificate asks for it in the same way.
type certificateDemands struct {
	known sync.Map // from the addresses of a port, with commas, to a bool
}

// hasDemand tries the addresses of a port at once, without a certificate, and takes the first answer. It reports false if
// none answers.
func (d *certificateDemands) hasDemand(ctx context.Context, addresses []string, config *tls.Config) bool {
	key := strings.Join(addresses, ",")
	if demanded, ok := d.known.Load(key); ok {
		return demanded.(bool)
	}
	ctx, cancel := context.WithCancel(ctx)
	var trying sync.WaitGroup
	for _, address := range addresses {
		trying.Go(func() {
			err := shakeHands(ctx, address, config)
			if err == nil || strings.Contains(err.Error(), "remote error: tls:") {
				d.known.LoadOrStore(key, err != nil)
				cancel()
			}
		})
	}
	trying.Wait()
	cancel()
	demanded, _ := d.known.Load(key)
	return demanded == true
}

// shakeHands connects, sends nothing, and waits for the server to hang up. In TLS 1.3 a refusal comes after the handshake.
func shakeHands(ctx context.Context, address string, config *tls.Config) error {
	conn, err := network.Dial(ctx, address, config)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })() // makes the read below return
	_ = conn.(*tls.Conn).CloseWrite()                           // the read tells why it has failed
	if _, err = conn.Read(make([]byte, 1)); errors.Is(err, io.EOF) {
		return nil
	}
	return err
}
