//go:build slow

package server

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/setup/authority"
	"github.com/grove-coordination/grove/sdk/client"
)

// Each port asks the admission once for a client, and not for a stalled handshake or a probe.
func TestPortsShareOneAdmission(t *testing.T) {
	now, pair := time.Now(), filepath.Join(t.TempDir(), "pair.pem")
	text := must(must(authority.New("test", now)).Issue("n1", []string{"localhost"}, now, now.Add(time.Hour)))
	if err := os.WriteFile(pair, text, 0o600); err != nil {
		t.Fatal(err)
	}
	cfg := testConfig(t)
	cfg.TLS.Certificate, cfg.TLS.Key, cfg.TLS.ClientAuth, cfg.Etcd.TLS, cfg.ZooKeeper.MaxPerAddress = pair, pair, "none", "on", 1000
	cfg.Listen.ZooKeeperTLS, cfg.Listen.HTTPTLS, cfg.Etcd.Listen = "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0"
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	printed := make(chan string, 1)
	go func() {
		defer close(printed)
		out := writerFunc(func(text string) {
			if strings.Contains(text, "other members") {
				printed <- text
			}
		})
		if err := Run(ctx, cfg, Options{Out: out, Log: io.Discard}); err != nil {
			t.Error(err)
		}
	}()
	defer func() { stop(); <-printed }()
	banner := <-printed
	address := func(row string) string {
		found := regexp.MustCompile(row + `.*?(127\.0\.0\.1:\d+)`).FindStringSubmatch(banner)
		if found == nil {
			t.Fatalf("no %q in %s", row, banner)
		}
		return found[1]
	}

	for _, port := range []string{"clients, TLS", "API, TLS", "etcd"} {
		for range 100 {
			stalled := must(net.Dial("tcp", address(port)))
			defer stalled.Close()
			must(stalled.Write([]byte{0x16, 3, 1}))
		}
		must(tls.Dial("tcp", address(port), &tls.Config{InsecureSkipVerify: true})).Close()
	}
	must(client.Dial(ctx, client.Config{Servers: []string{address("clients ")}})).Close()
	probe := must(net.Dial("tcp", address("clients ")))
	defer probe.Close()
	must(io.WriteString(probe, "ruok"))
	must(io.ReadAll(probe))

	page := must(http.Get("http://" + address("admin") + "/metrics"))
	defer page.Body.Close()
	got := regexp.MustCompile(`grove_admission_admitted_total \d+`).Find(must(io.ReadAll(page.Body)))
	if string(got) != "grove_admission_admitted_total 4" {
		t.Errorf("after four clients: %s", got)
	}
}
