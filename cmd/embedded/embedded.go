// Package embedded runs a whole Grove server in a Go program.
//
//	server, err := embedded.Start(ctx, embedded.Config{File: "koanf.yaml"})
//	if err != nil { … }
//	defer server.Close()
//
// It is the server of "grove serve", with validators, NATS, etcd's port and the console. Package grovetest starts one or
// several for a test.
//
// The server leaves the process to the program: it changes neither the garbage collector, signals, resource limits, the
// environment nor the default logger, prints nothing, and never exits. So a process can run several servers.
// [Server.Close] ends all goroutines of a server. "grove manual embedding" lists what the program must do instead.
//
// Libraries that this package imports add pages below /debug/ to http.DefaultServeMux. Do not serve that mux to strangers.
package embedded

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"maps"
	"runtime"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/server"
	"github.com/grove-coordination/grove/cmd/internal/version"
	"github.com/grove-coordination/grove/sdk"
)

// Config describes a server. The zero value has the defaults of "grove serve": the usual ports on 127.0.0.1, and the folder
// ./grove-data.
type Config struct {
	// File names a configuration such as koanf.yaml. The server reads no other file, and no variables GROVE_….
	File string
	// Settings has keys of that file, such as "data.dir", and overrides it. A value is a string, a number, a bool, a
	// time.Duration, or a slice or a map of these. With the port 0 in an address, the system chooses a free port.
	Settings map[string]any
	// Frontends run in this process, beside the processes that the key frontends names.
	Frontends []Frontend
	// Log receives the log, as the keys log.level and log.format say. Nil discards it.
	Log io.Writer
}

// Frontend describes a frontend of the program. The server supervises it like a plugin, and starts it again if it ends.
type Frontend struct {
	Name   string         // unique; for logs, metrics and [Server.FrontendAddress]
	Grant  []string       // what it may do, such as "read" and "write:/app/**"; see "grove manual frontend-reference"
	Config map[string]any // a frontend that is an [sdk.Configurer] gets it as JSON

	// New returns a new frontend for each start. If that is an [sdk.Readier], [Start] waits until it is ready.
	New func(*slog.Logger) sdk.Frontend
}

// Addresses says where a server listens. A field is empty if its port is off, or while its frontend does not serve.
type Addresses struct {
	ZooKeeper    string // HOST:PORT for ZooKeeper's clients and package client
	ZooKeeperTLS string // HOST:PORT for the same with TLS
	Peer         string // HOST:PORT for the other members
	HTTP         string // URL of the console and the HTTP API; that with TLS if there are two
	Admin        string // URL below which /readyz and /metrics are
	NATS         string // URL of the server's own NATS server
	Etcd         string // URL for etcd's clients
}

// Server is a running server. Many goroutines may use it at once.
type Server struct{ running *server.Embedded }

// Start starts a server, and returns when it and all its frontends serve. A member of a cluster waits for the other members,
// so start them at the same time. ctx limits only that wait. After an error nothing keeps running.
func Start(ctx context.Context, c Config) (*Server, error) {
	if runtime.GOOS == "windows" {
		return nil, errors.New("the server does not run on Windows: run it on Linux, for example in WSL or a container")
	}
	settings := maps.Clone(c.Settings)
	load := func() (config.Config, error) { return config.LoadEmbedded(c.File, settings) }
	cfg, err := load()
	if err != nil {
		return nil, err
	}
	options := server.Options{Log: c.Log, Version: version.Name, Reload: load, ConfigFile: c.File}
	for _, f := range c.Frontends {
		options.Frontends = append(options.Frontends, server.OwnFrontend(f))
	}
	running, err := server.Start(ctx, cfg, options)
	if err != nil {
		return nil, err
	}
	return &Server{running}, nil
}

// Addresses returns where the server listens.
func (s *Server) Addresses() Addresses { return Addresses(s.running.Addresses()) }

// FrontendAddress returns the address that a frontend reports as an [sdk.Readier], or "" while it does not serve.
func (s *Server) FrontendAddress(name string) string { return s.running.FrontendAddress(name) }

// Host returns the server's core, for sessions and changes without a connection. No grant limits it: it believes the
// identities that the program names. ACLs and validators apply.
func (s *Server) Host() sdk.Host { return s.running.Host() }

// Reload reads Config.File, the users and the certificates again, as "grove serve" does at SIGHUP. It returns nil if all of
// the configuration is in force.
func (s *Server) Reload() error { return s.running.Reload() }

// Done returns a channel that is closed when the server has stopped. A server also stops by itself, where "grove serve"
// would exit to be restarted. Close then returns the reason.
func (s *Server) Done() <-chan struct{} { return s.running.Done() }

// Close stops the server, and waits until its ports and its data folder are free. It may be called again.
func (s *Server) Close() error { return s.running.Stop() }
