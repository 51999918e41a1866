package grovetest

import (
	"context"
	"crypto/tls"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/grove-coordination/grove/cmd/embedded"
	"github.com/grove-coordination/grove/cmd/internal/setup/clusterdir"
	"github.com/grove-coordination/grove/sdk/shared/pemfile"
)

// configure gives the cluster its members, and them their ports and settings.
func (c *Cluster) configure(ctx context.Context, opts Options) error {
	var founders []string
	var logging sync.Mutex
	for i := range opts.Members {
		name := fmt.Sprintf("n%d", i+1)
		settings, err := c.portSettings(ctx, opts.Secured)
		if err != nil {
			return fmt.Errorf("no free port: %w", err)
		}
		settings["node.id"], settings["data.dir"], settings["data.min_free"] = name, filepath.Join(c.dir, name), "80MiB"
		m := &member{name: name, config: embedded.Config{Settings: settings, Frontends: opts.Frontends}}
		if opts.Log != nil {
			m.config.Log = memberLog{name, &logging, opts.Log}
		}
		c.members, founders = append(c.members, m), append(founders, fmt.Sprint(name, "=", settings["listen.peer"]))
	}
	for _, m := range c.members {
		m.config.Settings["cluster.members"] = founders
		maps.Copy(m.config.Settings, opts.Settings)
	}
	if opts.Secured {
		return c.secure()
	}
	return nil
}

// portSettings reserves the ports of one member, and returns the keys that name them.
func (c *Cluster) portSettings(ctx context.Context, secured bool) (map[string]any, error) {
	zookeeper, http := "listen.zookeeper", "listen.http"
	if secured {
		zookeeper, http = "listen.zookeeper_tls", "listen.http_tls"
	}
	settings := map[string]any{"etcd.advertise": "", "cluster.clients": ""} // "grove init" names the usual ports there
	for _, key := range []string{zookeeper, http, "listen.peer", "listen.admin", "nats.listen", "etcd.listen"} {
		address, err := c.ports.reserve(ctx)
		if err != nil {
			return nil, err
		}
		settings[key] = address
	}
	return settings, nil
}

// secure writes the files of "grove init", and reads the administrator's login from them.
func (c *Cluster) secure() error {
	var hosts []string
	for _, m := range c.members {
		hosts = append(hosts, m.name+"=127.0.0.1")
		m.config.File = filepath.Join(c.dir, clusterdir.ConfigPath(m.name))
	}
	now := time.Now()
	if _, err := clusterdir.Create(clusterdir.Options{Dir: c.dir, Now: now, Until: now.AddDate(1, 0, 0), Etcd: true}, hosts); err != nil {
		return err
	}
	authority, _ := clusterdir.CertificatePaths(clusterdir.Superuser)
	roots, err := pemfile.Authorities(filepath.Join(c.dir, authority))
	if err != nil {
		return err
	}
	login, err := os.ReadFile(filepath.Join(c.dir, clusterdir.LoginPath(clusterdir.Superuser)))
	if err != nil {
		return err
	}
	c.tls = &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}
	c.user, c.password, _ = strings.Cut(strings.TrimSpace(string(login)), ":")
	return nil
}
