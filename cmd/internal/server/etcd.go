package server

import (
	"fmt"
	"os"

	"github.com/grove-coordination/grove/adapters/etcd"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/plugins"
)

// etcdSpec describes the process of the frontend for etcd's clients, which is this executable again.
func etcdSpec(cfg *config.Config) (plugins.Spec, error) {
	self, err := os.Executable()
	if err != nil {
		return plugins.Spec{}, fmt.Errorf("etcd: %w", err)
	}
	c := &cfg.Etcd
	settings := map[string]any{
		"listen": c.Listen, "advertise": c.Advertise, "root": c.Root, "max_history": c.MaxHistory, "progress": c.Progress.String(),
		"private": c.Private == "true" || c.Private == "auto" && c.TLS == "need",
	}
	if c.TLS != "off" {
		settings["tls_cert"], settings["tls_key"] = cfg.TLS.Certificate, cfg.TLS.Key
	}
	if c.TLS == "need" {
		settings["tls_ca"], settings["clients"] = cfg.TLS.ClientCA, c.Clients
	}
	spec, err := pluginSpec(config.Frontend{
		Name: config.EtcdName, Command: self, Args: []string{"frontend", "etcd"}, Grant: etcd.Grant(c.Root), Config: settings,
	})
	spec.Folder, spec.Backpressure = cfg.DataDir, true
	return spec, err
}
