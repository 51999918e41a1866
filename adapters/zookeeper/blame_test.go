package zookeeper_test

import (
	"crypto/tls"
	"crypto/x509/pkix"
	"log/slog"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/simtest"
)

// TestRefusalNamesSetting: the warning about a refused connection or request has the key that an operator can change. A
// probe that only opens the port is not worth a warning.
func TestRefusalNamesSetting(t *testing.T) {
	ours, strange := newAuthority(t), newAuthority(t)
	server := &tls.Config{ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: ours.pool(),
		Certificates: []tls.Certificate{ours.issue(2, pkix.Name{CommonName: "server"})}}
	shows := func(shown *tls.Certificate) func(*testing.T, string) {
		return func(t *testing.T, address string) {
			c, _ := dialTLS(t, address, &tls.Config{RootCAs: ours.pool(), // the certificate is shown whether the server takes it or not
				GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return shown, nil }})
			if _, err := c.frames.Next(); err == nil {
				t.Error("served")
			}
		}
	}
	stranger := strange.issue(3, pkix.Name{CommonName: "client"})
	second := func(t *testing.T, address string) {
		connected(t, address)
		dial(t, address).expectClosed()
	}
	for _, test := range []struct {
		setting string // "": no warning
		cfg     zookeeper.Config
		client  func(t *testing.T, address string)
	}{
		{"zookeeper.max_connections", zookeeper.Config{MaxConnections: 1, MaxPerAddress: 9}, second},
		{"zookeeper.max_per_address", zookeeper.Config{MaxConnections: 9, MaxPerAddress: 1}, second},
		{"zookeeper.require", zookeeper.Config{Require: []string{"digest"}}, func(t *testing.T, address string) {
			c := connected(t, address)
			c.ask(1, sdk.Op{Kind: sdk.OpExists, Path: "/a"})
			c.expectAnswer(1, sdk.CodeAuthRequired)
		}},
		{"zookeeper.max_frame", zookeeper.Config{FrameLimit: 1024}, func(t *testing.T, address string) {
			c := connected(t, address)
			c.ask(1, sdk.Op{Kind: sdk.OpSetData, Path: "/a", Data: make([]byte, 1500)})
			c.expectAnswer(1, sdk.CodeBadArguments)
		}},
		{"zookeeper.max_frame", zookeeper.Config{FrameLimit: 1024, CutOversized: true}, func(t *testing.T, address string) {
			c := connected(t, address)
			c.ask(1, sdk.Op{Kind: sdk.OpSetData, Path: "/a", Data: make([]byte, 1500)})
			c.expectClosed()
		}},
		{"tls.client_auth", zookeeper.Config{TLS: server}, shows(new(tls.Certificate))},
		{"tls.client_ca", zookeeper.Config{TLS: server}, shows(&stranger)},
		{"", zookeeper.Config{TLS: server}, func(t *testing.T, address string) { dial(t, address).socket.Close() }},
	} {
		t.Run(test.setting, func(t *testing.T) {
			simtest.Run(t, func(t *testing.T) {
				lines := &lineCounter{}
				test.cfg.Logger = slog.New(slog.NewTextHandler(lines, nil))
				address, stop := start(t, newFakeHost(), test.cfg)
				test.client(t, address)
				stop()
				text := lines.String()
				if test.setting == "" && text != "" || !strings.HasSuffix(text, " setting="+test.setting+"\n") && test.setting != "" {
					t.Errorf("want one line with setting=%s, got\n%s", test.setting, text)
				}
			})
		})
	}
}
