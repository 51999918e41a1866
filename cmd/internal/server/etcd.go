package server

import (
	"fmt"
	"log/slog"

	"github.com/grove-coordination/grove/adapters/etcd"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/server/etcdport"
	"github.com/grove-coordination/grove/plugins"
	"github.com/grove-coordination/grove/sdk"
)

// maxDataOf lifts the gate's limit of size for the built-in frontend for etcd's clients. That frontend checks etcd's limit
// itself, because a short request can become a large write, as when it deletes many keys.
func maxDataOf(cfg *config.Config) map[string]int {
	if cfg.Etcd.Listen == "" {
		return nil
	}
	return map[string]int{config.EtcdName: 0}
}

// etcdSpec describes the frontend for etcd's clients, which runs in this process and shares the budget for clients.
// It reads and checks the files that the settings name.
func etcdSpec(cfg *config.Config, memory memoryBudget) (spec plugins.Spec, err error) {
	c := &cfg.Etcd
	settings := map[string]any{
		"listen": c.Listen, "advertise": c.Advertise, "root": c.Root, "progress": c.Progress.String(),
		"private":           c.Private == "true" || c.Private == "auto" && c.ChecksClients(),
		"max_request_bytes": c.MaxRequestBytes, "max_txn_ops": c.MaxTxnOps, "logins": cfg.RequireLogin,
	}
	certificate, key, authorities := cfg.EtcdFiles()
	if c.TLS != "off" {
		settings["tls_cert"], settings["tls_key"] = certificate, key
	}
	if c.ChecksClients() {
		settings["tls_ca"], settings["logins"] = authorities, c.TLS == "want"
		if settings["clients"], err = c.AllClients(); err != nil {
			return plugins.Spec{}, err
		}
	}
	spec, err = pluginSpec(config.Frontend{Name: config.EtcdName, Grant: etcd.Grant(c.Root), Config: settings})
	if err == nil {
		err = etcd.New(nil).Configure(spec.Settings)
	}
	if err != nil {
		return plugins.Spec{}, fmt.Errorf("etcd: %w", err)
	}
	spec.Backpressure = true
	spec.Builtin = func(log *slog.Logger) sdk.Frontend {
		frontend := etcdport.New(func() *slog.Logger { return log })
		frontend.Embed(log, memory.clients)
		frontend.AdmitWith(memory.admission.Admit, memory.admission.AdmitTLS)
		return frontend
	}
	return spec, nil
}
