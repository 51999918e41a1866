package server

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/grove-coordination/grove/adapters/nats"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/plugins"
)

// natsGrant lets the NATS frontend follow the changes, read the state after a gap, and hold the node that says which
// copy is active.
var natsGrant = []string{
	"feed", "read", "write:/grove", "write:/grove/frontends", "write:/grove/frontends/nats/**",
}

// natsRelay connects the embedded NATS servers of all members; nil if this one is always alone.
func natsRelay(c config.NATS) (*nats.Relay, error) {
	switch {
	case !c.Enabled || c.Replicated == "false", c.Replicated == "auto" && (c.URL != "" || !c.JetStream):
		return nil, nil
	case c.URL != "":
		return nil, errors.New("nats.replicated: cannot be set together with nats.url: the servers there have a cluster of their own")
	case !c.JetStream:
		return nil, errors.New("nats.replicated: needs nats.jetstream")
	}
	return nats.NewRelay()
}

// natsMayCluster returns why the cluster cannot have a NATS cluster yet. A node of an earlier release could not read its
// data.
func natsMayCluster(node *core.Node) func() error {
	return func() error {
		if level := node.Level(); level < 2 {
			return fmt.Errorf("the cluster has feature level %d, and needs 2", level)
		}
		return nil
	}
}

func natsSpec(c config.Config, relay *nats.Relay) (plugins.Spec, error) {
	self, err := os.Executable()
	if err != nil {
		return plugins.Spec{}, fmt.Errorf("nats: %w", err)
	}
	store, err := filepath.Abs(cmp.Or(c.NATS.StoreDir, filepath.Join(c.DataDir, "nats")))
	if err != nil {
		return plugins.Spec{}, fmt.Errorf("nats: %w", err)
	}
	peers := ""
	if relay != nil {
		peers = relay.Setting()
	}
	grant := slices.Clone(natsGrant)
	for _, pattern := range c.NATS.Writes {
		grant = append(grant, "write:"+pattern)
	}
	return pluginSpec(config.Frontend{
		Name: "nats", Command: self, Args: []string{"frontend", "nats"}, Grant: grant,
		Config: map[string]any{
			"url": c.NATS.URL, "listen": c.NATS.Listen, "store_dir": store, "relay": peers, "form": relay != nil && c.NATS.Replicated == "auto", "subject": c.NATS.Subject,
			"stream": c.NATS.Stream, "jetstream": c.NATS.JetStream, "body": c.NATS.Body, "cluster": c.NATS.Cluster, "data": c.NATS.Data,
			"max_bytes": c.NATS.MaxBytes, "min_free": c.MinFree, "replicas": c.NATS.Replicas,
			"snapshot": c.NATS.Snapshot, "elect": c.NATS.Elect,
			"paths": c.NATS.Paths, "kinds": c.NATS.Kinds, "kv": c.NATS.KV, "kv_path": c.NATS.KVPath,
			"service": c.NATS.Service, "requests": c.NATS.Requests,
			"users": c.NATS.Users, "users_file": c.NATS.UsersFile, "credentials": c.NATS.Credentials, "secret": c.NATS.Secret,
			"tls_ca": c.NATS.TLSCA, "tls_cert": c.NATS.TLSCert, "tls_key": c.NATS.TLSKey,
		},
	})
}
