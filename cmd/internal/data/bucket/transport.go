package bucket

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"os"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/system/network"
)

const (
	stallTimeout = 15 * time.Second // an attempt fails if it transfers no data for this long
	attempts     = 4                // the maximum number of attempts for a request
)

type dialFunc func(ctx context.Context, network, address string) (net.Conn, error)

// newTransport replaces the library's transport, which waits forever if the store stalls in the middle of a body.
func newTransport(dial dialFunc, caFile string) (*http.Transport, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if caFile != "" {
		pem, err := os.ReadFile(caFile)
		if err != nil {
			return nil, fmt.Errorf("the CA bundle: %w", err)
		}
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("the CA bundle %s has no PEM certificate", caFile)
		}
	}
	return &http.Transport{
		Proxy:              network.Proxy,
		TLSClientConfig:    config,
		DisableCompression: true,
		IdleConnTimeout:    stallTimeout * 2 / 3,
		DialContext: func(ctx context.Context, protocol, address string) (net.Conn, error) {
			conn, err := dial(ctx, protocol, address)
			if err != nil {
				return nil, err
			}
			return deadlineConn{conn}, nil
		},
	}, nil
}

// A deadlineConn extends both deadlines at each call, because net/http waits for the response while it writes the request.
type deadlineConn struct{ net.Conn }

func (c deadlineConn) Read(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(stallTimeout)) // Read reports a closed connection.
	return c.Conn.Read(p)
}

func (c deadlineConn) Write(p []byte) (int, error) {
	deadline := time.Now().Add(stallTimeout)
	_ = c.SetDeadline(deadline) // Write reports a closed connection.
	n, err := c.Conn.Write(p)
	if err != nil && !time.Now().Before(deadline) {
		err = os.ErrDeadlineExceeded // The reader may have seen the deadline first, and closed the connection.
	}
	return n, err
}
