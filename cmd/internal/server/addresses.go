package server

import (
	"context"
	"encoding/json"
	"io"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/plugins"
	"github.com/grove-coordination/grove/sdk"
)

// Addresses holds the addresses of a server. Package embedded explains the fields.
type Addresses struct {
	ZooKeeper    string `json:"zookeeper,omitempty"`
	ZooKeeperTLS string `json:"zookeeper_tls,omitempty"`
	Peer         string `json:"peer,omitempty"`
	HTTP         string `json:"http,omitempty"`
	Admin        string `json:"admin,omitempty"`
	NATS         string `json:"nats,omitempty"`
	Etcd         string `json:"etcd,omitempty"`
}

// addresses returns where the server listens.
func (d directory) addresses() Addresses {
	ports, urls := d.ports, d.list().URLs
	admin := ports.adminAddress()
	if admin != "" && !ports.adminHasTLS() {
		admin = "http://" + admin
	}
	return Addresses{
		ZooKeeper: addressOf(ports.zookeeper), ZooKeeperTLS: addressOf(ports.zookeeperTLS), Peer: addressOf(ports.peer),
		HTTP: urls["http"], Admin: admin, NATS: urls[natsName], Etcd: urls[config.EtcdName],
	}
}

// printJSON prints the addresses in one line when the core and all frontends serve, or when a frontend has failed to start.
// It prints nothing if ctx ends first.
func (d directory) printJSON(ctx context.Context, out io.Writer, host sdk.Host, supervisor *plugins.Supervisor) {
	var line struct {
		Addresses
		Problem string `json:"problem,omitempty"`
	}
	if err := awaitServing(ctx, host, supervisor, func(string) {}); err != nil {
		line.Problem = err.Error()
	}
	if ctx.Err() != nil {
		return
	}
	line.Addresses = d.addresses()
	_ = json.NewEncoder(out).Encode(line) // the server works without standard output
}
