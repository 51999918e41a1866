package server

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/setup/clusterdir"
)

func TestNATSAdvertisesTheNameInItsCertificate(t *testing.T) {
	dir, now := t.TempDir(), time.Now()
	if _, err := clusterdir.Create(clusterdir.Options{Dir: dir, Now: now, Until: now.AddDate(1, 0, 0)}, []string{"n1=a.test"}); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name, want string
		change     func(*config.Config)
	}{
		{"as init writes it", "a.test:4222", func(*config.Config) {}},
		{"another port", "a.test:5222", func(c *config.Config) { c.NATS.Listen = "[::]:5222" }},
		{"the operator's choice", "lb:443", func(c *config.Config) { c.NATS.Advertise = "lb:443" }},
		{"any port", "", func(c *config.Config) { c.NATS.Listen = "0.0.0.0:0" }},
		{"one interface", "", func(c *config.Config) { c.NATS.Listen = "192.0.2.1:4222" }},
		{"an external server", "", func(c *config.Config) { c.NATS.URL = "nats://b.test" }},
		{"no TLS", "", func(c *config.Config) { c.NATS.TLSCert = "" }},
		{"a load balancer", "", func(c *config.Config) { c.Members[0].Addr = "b.test:2888" }},
		{"not certified", "", func(c *config.Config) { c.Members[0].Addr, c.Cluster.Clients = "b.test:2888", "b.test:2281" }},
	} {
		cfg, err := config.Load(config.Sources{File: filepath.Join(dir, clusterdir.ConfigPath("n1"))})
		if err != nil {
			t.Fatal(err)
		}
		c.change(&cfg)
		if got := advertisedNATS(&cfg); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
