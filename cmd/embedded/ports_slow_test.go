//go:build slow && unix

package embedded_test

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/embedded"
	"github.com/grove-coordination/grove/cmd/internal/setup/authority"
)

// Each port for localhost answers at ::1, and the member learns which certificate its client uses.
func TestEveryPortAnswersAtBothAddressesAndNotesCertificates(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	now, dir, host := time.Now(), t.TempDir(), "127.0.0.1"
	if trial, err := net.Listen("tcp", "[::1]:0"); err == nil && trial.Close() == nil {
		host = "::1"
	}
	signer, err := authority.New("test", now)
	check(err)
	own, err := signer.Issue("n1", []string{"localhost"}, now, now.AddDate(1, 0, 0))
	check(err)
	pair, ca, roots := filepath.Join(dir, "pair.pem"), filepath.Join(dir, "ca.pem"), x509.NewCertPool()
	check(os.WriteFile(pair, own, 0o600))
	check(os.WriteFile(ca, signer.CertificatePEM(), 0o600))
	roots.AppendCertsFromPEM(signer.CertificatePEM())
	const free = "localhost:0"
	server, err := embedded.Start(t.Context(), embedded.Config{Settings: map[string]any{
		"data.dir": filepath.Join(dir, "data"), "data.min_free": "80MiB", "listen.zookeeper": "off", "listen.http": "off",
		"listen.zookeeper_tls": free, "listen.http_tls": free, "listen.admin": free, "listen.peer": free, "etcd.listen": free, "nats.listen": free,
		"tls.certificate": pair, "tls.key": pair, "tls.client_ca": ca, "tls.client_auth": "need", "tls.admin": "need", "etcd.tls": "need",
		"nats.tls_cert": pair, "nats.tls_key": pair, "nats.tls_ca": ca,
	}})
	check(err)
	defer server.Close()

	expiry := now.Add(48 * time.Hour)
	as := func(name string) *tls.Config {
		text, err := signer.Issue(name, nil, now, expiry)
		check(err)
		certificate, err := tls.X509KeyPair(text, text)
		check(err)
		return &tls.Config{ServerName: "localhost", RootCAs: roots, Certificates: []tls.Certificate{certificate}}
	}
	at := server.Addresses()
	ports := map[string]string{"zookeeper": at.ZooKeeperTLS, "http": at.HTTP, "admin": at.Admin, "etcd": at.Etcd, "nats": at.NATS}
	for name, address := range ports {
		conn, err := net.Dial("tcp", net.JoinHostPort(host, address[strings.LastIndex(address, ":")+1:]))
		check(err)
		defer conn.Close()
		if name == "nats" { // its greeting comes before TLS
			_, err = bufio.NewReader(conn).ReadString('\n')
			check(err)
		}
		check(tls.Client(conn, as("app-"+name)).Handshake())
	}
	monitor := &http.Client{Transport: &http.Transport{TLSClientConfig: as("monitor"), DisableKeepAlives: true}}
	get := func(path string) string {
		reply, err := monitor.Get(at.Admin + path)
		check(err)
		defer reply.Body.Close()
		page, err := io.ReadAll(reply.Body)
		check(err)
		return string(page)
	}
	tick, late := time.Tick(100*time.Millisecond), time.After(time.Minute)
	for name := range ports {
		for !strings.Contains(get("/vitals"), "CN=app-"+name) {
			select {
			case <-tick:
			case <-late:
				t.Fatalf("the member does not know the certificate at the port %s", name)
			}
		}
	}
	page := get("/metrics")
	if !strings.Contains(page, fmt.Sprintln("\ngrove_client_certificate_expiry_timestamp_seconds", float64(expiry.Unix()))) || strings.Contains(page, "app-") {
		t.Errorf("the metrics lack the expiry, or name a client:\n%s", page)
	}
}
