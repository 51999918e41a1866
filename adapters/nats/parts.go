package nats

import (
	"context"

	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/adapters/nats/internal/cluster"
	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/eraser"
	"github.com/grove-coordination/grove/adapters/nats/internal/kv"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
	"github.com/grove-coordination/grove/adapters/nats/internal/service"
	"github.com/grove-coordination/grove/adapters/nats/internal/treeclient"
	"github.com/grove-coordination/grove/sdk"
)

// This file gives each part the settings that it needs.

func (s Settings) embeddedConfig() embedded.Config {
	return embedded.Config{
		Listen: s.Listen, JetStream: s.JetStream, StoreDir: s.StoreDir, Subject: s.Subject, Users: s.Users, UsersFile: s.UsersFile,
		TLSCert: s.TLSCert, TLSKey: s.TLSKey, TLSCA: s.TLSCA, Key: s.StoreKey,
	}
}

func (f *Frontend) serverConfig() embedded.Config {
	c := f.settings.embeddedConfig()
	c.Access, c.Guard = f.access, f.guard
	if f.store != nil {
		c.Shortened = f.store.Shortened
	}
	return c
}

func (s Settings) disk() embedded.Disk {
	return embedded.Disk{Dir: s.StoreDir, MaxBytes: s.MaxBytes, MinFree: s.MinFree}
}

// signer returns the signer for the stream. Clustered says whether the embedded server is in a NATS cluster.
func (s Settings) signer(clustered bool) (message.Signer, error) {
	switch {
	case clustered:
		return message.ClusterSigner(s.Stream), nil
	case s.URL == "":
		return message.StoredSigner(s.StoreDir)
	}
	return message.SecretSigner(s.Stream, s.Secret)
}

// visibility returns which data NATS clients may read. By default they see no more than a client of the Grove server
// that has not logged in.
func (s Settings) visibility(ctx context.Context, host sdk.Host) (message.Visibility, error) {
	switch s.Data {
	case dataAll:
		return message.ShowAll, nil
	case dataOpen:
		return message.ShowPublic, nil
	}
	status, err := treeclient.AwaitStatus(ctx, host)
	if err != nil || status.LoginRequired {
		return message.ShowNone, err
	}
	return message.ShowPublic, nil
}

func (f *Frontend) stallDetector() embedded.StallDetector {
	return embedded.StallDetector{Timeout: f.stallTimeout, Disk: f.settings.disk()}
}

func (f *Frontend) clusterConfig(host sdk.Host) cluster.Config {
	s := f.settings
	return cluster.Config{
		Host: host, Server: f.serverConfig(), Relay: s.Relay, Form: s.Form, TreeDir: s.treeDir(), Report: f.report, Log: f.log,
	}
}

func (f *Frontend) publisherConfig(host sdk.Host, b *broker) publisher.Config {
	s := f.settings
	return publisher.Config{
		Host: host, Filter: f.filter, Snapshots: s.Snapshot, ProgressInterval: f.progressInterval, Log: f.log,
		Format: message.Format{Prefix: s.Subject, Cluster: s.Cluster, Body: s.Body, Visibility: f.visibility, Details: s.Details},
		Ready:  func() { f.standby.Store(false); f.setReady(b.address(), nil) },
	}
}

func (s Settings) streamSpec(owned bool) publisher.StreamSpec {
	return publisher.StreamSpec{Name: s.Stream, Prefix: s.Subject, MaxBytes: s.MaxBytes, Replicas: s.Replicas, Owned: owned}
}

// openStream returns the stream to publish to, and creates it if it is missing.
func (f *Frontend) openStream(ctx context.Context, b *broker) (publisher.Target, error) {
	s := f.settings
	spec := s.streamSpec(b.embedded)
	if b.cluster != nil {
		spec.ChooseReplicas = b.cluster.ChooseReplicas
	}
	stream, err := publisher.EnsureStream(ctx, b.js, spec)
	if err != nil {
		return publisher.Target{}, err
	}
	if b.embedded {
		stream = s.disk().FitStream(ctx, b.js, stream, f.log)
	}
	return publisher.Target{Conn: b.conn, Sender: b.conn, Stream: stream, Signer: b.signer, Shared: !b.embedded}, nil
}

// startMirror starts the mirror, if the settings name a bucket. The context that it returns ends when the embedded server
// has failed to store the bucket for too long.
func (f *Frontend) startMirror(ctx context.Context, host sdk.Host, b *broker) (watched context.Context, stop func()) {
	s := f.settings
	if s.KV == "" {
		return ctx, func() {}
	}
	stopWatching := func() {}
	if b.embedded {
		ctx, stopWatching = embedded.WatchErrors(ctx, f.stallDetector(), f.mirror.Err)
	}
	stopMirror := f.mirror.Start(ctx, kv.Config{
		Host: host, Root: s.KVPath, Visibility: f.visibility, Conn: b.conn, JetStream: b.js, Bucket: s.KV, Replicas: s.Replicas, Log: f.log,
		Owned: b.embedded,
	})
	return ctx, func() { stopMirror(); stopWatching() }
}

// startEraser starts to remove the old values of private nodes, if the stream is the embedded server's and hides their data.
func (f *Frontend) startEraser(ctx context.Context, host sdk.Host, b *broker) (stop func(), err error) {
	if !b.embedded || f.visibility == message.ShowAll {
		return func() {}, nil
	}
	return f.eraser.Start(ctx, eraser.Config{
		Host: host, JetStream: b.js, Stream: f.settings.Stream, Prefix: f.settings.Subject, Log: f.log,
		Idle: func() bool { return f.publisher.Stats().Idle },
	})
}

// startService starts to answer requests, if the settings name a prefix for them.
func (f *Frontend) startService(ctx context.Context, host sdk.Host, conn *nats.Conn) (stop func(), err error) {
	s := f.settings
	if s.Service == "" {
		return func() {}, nil
	}
	return service.Start(ctx, conn, service.Config{
		Prefix: s.Service, Requests: s.Requests, Host: host, Visibility: f.visibility,
		Metadata: map[string]string{"cluster": s.Cluster, "subject": s.Subject, "stream": s.Stream},
		Status:   func(ctx context.Context) any { return f.metrics(ctx, host) },
	})
}
