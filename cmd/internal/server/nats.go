package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/grove-coordination/grove/adapters/nats"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/data/datakey"
	"github.com/grove-coordination/grove/cmd/internal/server/natsconsumers"
	"github.com/grove-coordination/grove/cmd/internal/server/natsport"
	"github.com/grove-coordination/grove/cmd/internal/server/profiling"
	"github.com/grove-coordination/grove/cmd/internal/system/network"
	"github.com/grove-coordination/grove/plugins"
	"github.com/grove-coordination/grove/sdk"
)

// natsName is the name of the built-in NATS frontend among the plugins.
const natsName = "nats"

// natsKeyPurpose derives the keys of the embedded NATS server from the data keys. With another text, no store would open.
const natsKeyPurpose = "nats store"

// natsGrant lets the NATS frontend follow the change log, read the tree after a gap, hold the node that names the member
// that publishes, log clients in by their addresses, fill the streams of accounts, and write the reports of their hosts.
var natsGrant = []string{
	"feed", "read", "write:/grove", "write:/grove/frontends", natsOwnNodes, natsIdentity, anonymousGrant, "as:ip", "streams", "reports",
}

// The grants with which a NATS frontend writes its own nodes, and closes them to clients.
const (
	natsOwnNodes = "write:/grove/frontends/nats/**"
	natsIdentity = "as:frontend:nats"
)

// withNATSIdentity adds the identity to a configured NATS frontend that may write its own nodes. Without it, the frontend
// could not write them any more after another NATS frontend has closed them.
func withNATSIdentity(f config.Frontend) config.Frontend {
	if f.GroveProtocol() == natsName && slices.ContainsFunc(f.Grant, writesNATSNodes) {
		f.Grant = append(slices.Clip(f.Grant), natsIdentity)
	}
	return f
}

// writesNATSNodes reports whether a grant lets a NATS frontend write the node that names its publisher.
func writesNATSNodes(grant string) bool {
	pattern, isWrite := strings.CutPrefix(grant, "write:")
	glob, err := sdk.ParseGlob(pattern)
	return grant == "write" || isWrite && err == nil && glob.Match(sdk.FrontendsRoot+"/nats/hash/owner")
}

// natsLinger is how long changes collect for the publisher while writes follow each other. Each handover wakes several
// threads in two processes, which costs ten times as much as a message, and in a cluster a round of replication.
const natsLinger = 8 * time.Millisecond

// mayJoinNATS reports whether the settings let this member's embedded NATS server join those of the other members.
func mayJoinNATS(c *config.NATS) bool { return c.Replicated != "false" && c.URL == "" && c.JetStream }

// checkReplicated returns an error if nats.replicated contradicts another key.
func checkReplicated(c *config.NATS) error {
	switch {
	case c.Replicated == "false", c.Replicated == "auto":
	case c.URL != "":
		return errors.New("nats.replicated: cannot be set together with nats.url: the servers there have a cluster of their own")
	case !c.JetStream:
		return errors.New("nats.replicated: needs nats.jetstream")
	}
	return nil
}

// newRelay returns the relay through which this server and the other members reach the NATS frontend, or nil without NATS.
func newRelay(ctx context.Context, c config.NATS) (*nats.Relay, error) {
	if !c.Enabled {
		return nil, nil
	}
	if err := checkReplicated(&c); err != nil {
		return nil, err
	}
	listener, err := network.Listen(ctx, "127.0.0.1:0")
	if err != nil {
		return nil, fmt.Errorf("nats: open the port of the relay: %w", err)
	}
	return nats.NewRelayOn(listener), nil
}

// natsConsumers returns the client with which the server lists the consumers, or nil without NATS.
func (b *backend) natsConsumers() *natsconsumers.Client {
	if b.relay == nil {
		return nil
	}
	return natsconsumers.New(b.relay.DialConsumers)
}

// natsSpec describes the process of the NATS frontend, which is this executable again. relay and keys may be nil. memory
// is the process's share of the memory limit in bytes, or 0 for no limit.
func natsSpec(cfg *config.Config, relay *nats.Relay, keys *datakey.Keyring, memory int64) (plugins.Spec, error) {
	self, err := os.Executable()
	if err != nil {
		return plugins.Spec{}, fmt.Errorf("nats: %w", err)
	}
	storeDir, err := filepath.Abs(cmp.Or(cfg.NATS.StoreDir, filepath.Join(cfg.DataDir, "nats")))
	if err != nil {
		return plugins.Spec{}, fmt.Errorf("nats: %w", err)
	}
	args := []string{"frontend", "nats"}
	if memory > 0 {
		args = append(args, "--memory", strconv.FormatInt(memory, 10))
	}
	grant := slices.Clone(natsGrant)
	for _, pattern := range cfg.NATS.Writes {
		grant = append(grant, "write:"+pattern)
	}
	settings := natsSettings(&cfg.NATS, relay)
	settings["store_dir"], settings["min_free"], settings["memory"] = storeDir, cfg.MinFree, memory
	settings["require_login"] = cfg.RequireLogin
	settings["advertise"] = advertisedNATS(cfg)
	settings["rest"], settings["founders"] = cfg.NATS.Rest, founders(cfg)
	settings["store_key"], settings["old_store_keys"] = keys.Secret(natsKeyPurpose), keys.OlderSecrets(natsKeyPurpose)
	spec, err := pluginSpec(config.Frontend{Name: natsName, Command: self, Args: args, Grant: grant, Config: settings})
	if relay != nil && cfg.Listen.Admin != "" {
		spec.Env = append(spec.Env, profiling.Variable+"="+relay.Setting())
	}
	spec.Linger = natsLinger
	spec.Backpressure = cfg.NATS.Backpressure == "true" || cfg.NATS.Backpressure == "auto" && cfg.NATS.URL == ""
	return spec, err
}

// embedNATS makes the NATS frontend among specs run in this process.
func embedNATS(specs []plugins.Spec) {
	i := slices.IndexFunc(specs, func(spec plugins.Spec) bool { return spec.Name == natsName })
	if i < 0 {
		return
	}
	specs[i].Command, specs[i].Args, specs[i].Env = "", nil, nil
	specs[i].Builtin = func(log *slog.Logger) sdk.Frontend {
		frontend := natsport.New(func() *slog.Logger { return log })
		frontend.Embed(log)
		return frontend
	}
}

// founders returns the ids of the members with which the configuration starts a new cluster, or nil if it joins one.
func founders(cfg *config.Config) (ids []string) {
	for _, member := range cfg.Members {
		ids = append(ids, member.ID)
	}
	if len(ids) == 0 && len(cfg.Cluster.Join) == 0 && cfg.Kubernetes.Service == "" {
		return []string{cfg.NodeID}
	}
	return ids
}

// natsSettings translates the section nats into the JSON keys of [nats.Settings].
func natsSettings(c *config.NATS, relay *nats.Relay) map[string]any {
	var listings, routes string
	if relay != nil {
		listings = relay.Setting()
	}
	if mayJoinNATS(c) {
		routes = listings
	}
	return map[string]any{
		"url": c.URL, "listen": c.Listen, "listings": listings, "relay": routes, "form": routes != "" && c.Replicated == "auto",
		"stream": c.Stream, "jetstream": c.JetStream, "max_bytes": c.MaxBytes, "replicas": c.Replicas,
		"subject": c.Subject, "body": c.Body, "cluster": c.Cluster, "data": c.Data, "details": c.Details,
		"paths": c.Paths, "kinds": c.Kinds, "snapshot": c.Snapshot, "elect": c.Elect,
		"account_max_bytes": c.AccountMaxBytes, "token": c.Token, "limit_handshakes": c.LimitHandshakes,
		"ping_interval_ms": c.PingInterval.Milliseconds(), "ping_max": c.PingMax, "domain": c.Domain,
		"kv": c.KV, "kv_path": c.KVPath,
		"service": c.Service, "requests": c.Requests,
		"users": c.Users, "users_file": c.UsersFile, "credentials": c.Credentials, "secret": c.Secret,
		"tls_ca": c.TLSCA, "tls_cert": c.TLSCert, "tls_key": c.TLSKey,
	}
}
