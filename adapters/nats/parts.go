package nats

import (
	"context"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/cluster"
	"github.com/grove-coordination/grove/adapters/nats/internal/consumers"
	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/eraser"
	"github.com/grove-coordination/grove/adapters/nats/internal/kv"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
	"github.com/grove-coordination/grove/adapters/nats/internal/rights"
	"github.com/grove-coordination/grove/adapters/nats/internal/service"
	"github.com/grove-coordination/grove/adapters/nats/internal/spaces"
	"github.com/grove-coordination/grove/adapters/nats/internal/subscriptions"
	"github.com/grove-coordination/grove/adapters/nats/internal/treeclient"
	"github.com/grove-coordination/grove/adapters/nats/internal/views"
	"github.com/grove-coordination/grove/sdk"
)

// This file gives each part the settings that it needs.

func (s Settings) embeddedConfig() embedded.Config {
	return embedded.Config{
		Listen: s.Listen, JetStream: s.JetStream, StoreDir: s.StoreDir, Subject: s.Subject, Service: s.Service,
		Users: s.Users, UsersFile: s.UsersFile, TLSCert: s.TLSCert, TLSKey: s.TLSKey, TLSCA: s.TLSCA, Key: s.StoreKey,
		LimitHandshakes: s.LimitHandshakes, Advertise: s.Advertise, Domain: embedded.Domain(s.Domain),
		PingInterval: time.Duration(s.PingIntervalMillis) * time.Millisecond, PingMax: s.PingMax, RequireLogin: s.RequireLogin,
	}
}

func (f *Frontend) serverConfig() embedded.Config {
	c := f.settings.embeddedConfig()
	c.Access, c.Guard, c.Accounts, c.Outages = f.access, f.guard, f.newViews, f.outages
	c.Handshake = f.port.handshake
	if c.Service != "" {
		c.LocalRequest = c.Service + subscriptions.Request
	}
	if f.activator != nil {
		c.Hold, c.LoggedIn, c.Rest = true, f.activator.logIn, !cluster.HasStandaloneStreams(c.StoreDir)
	}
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
	if s.Token != "" { // the host gives only what the token may read
		return message.ShowAll, nil
	}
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
		Founders: s.Founders, Activator: f.activator, StreamIDs: f.listStreamIDs, CheckLogins: f.fence.Check,
		NoteLoss: func() { f.numbering.lost.Store(true) },
	}
}

func (f *Frontend) publisherConfig(host sdk.Host, b *broker) publisher.Config {
	s := f.settings
	var login *publisher.Login
	if s.Token != "" {
		login = new(publisher.Login)
	}
	c := publisher.Config{
		Host: host, Filter: f.filter, Snapshots: s.Snapshot, ProgressInterval: f.progressInterval, Log: f.log,
		Format: s.format(f.visibility), Login: login,
		Ready: func() { f.standby.Store(false); f.setReady(b.address(), nil) },
	}
	if f.store != nil {
		c.Subjects = publisher.NewSubjectBudget(s.Memory / sharedSubjectShare)
		c.WasCut = func() bool { return f.store.WasCut(server.DEFAULT_GLOBAL_ACCOUNT) }
	}
	return c
}

func (s Settings) format(visibility message.Visibility) message.Format {
	return message.Format{Prefix: s.Subject, Cluster: s.Cluster, Body: s.Body, Visibility: visibility, Details: s.Details}
}

// newViews returns what serves the clients with accounts at an embedded server.
func (f *Frontend) newViews(server *embedded.Server) embedded.Accounts {
	s := f.settings
	c := views.Config{
		Host: f.whole, Following: f.filter.Following(0), Format: s.format(message.ShowAll), Service: s.Service, Requests: s.Requests, Log: f.log,
		SharesPrivate: s.JetStream && s.Data == dataAll, Consumers: f.consumers, SharedStream: f.sharedStream, Hub: f.hub,
	}
	c.Bucket, c.Fence = s.KV, f.fence
	c.Subscriptions = f.subscriptionConfig(message.ShowAll)
	c.Manager = f.manager
	c.Takeover, c.Source = f.takeoverConfig(), f.embeddedSource
	f.server.Store(server)
	if f.consumers != nil {
		c.Durables = f.durablesOf(server, server.NATS.ClusterName() == "")
		c.UseJetStream = f.activator.use
	}
	if c.Following.Details = s.Details; s.Snapshot {
		c.Snapshots = new(f.snapshotConfig(nil, message.ShowAll))
	}
	all := views.New(c, server)
	f.views.Store(all)
	return all
}

func (s Settings) streamSpec(owned bool) publisher.StreamSpec {
	return publisher.StreamSpec{Name: s.Stream, Prefix: s.Subject, MaxBytes: s.MaxBytes, Replicas: s.Replicas, Owned: owned}
}

// openStream returns the stream to publish to, and creates it if it is missing.
func (f *Frontend) openStream(ctx context.Context, b *broker) (publisher.Target, error) {
	s := f.settings
	spec := s.streamSpec(b.embedded)
	spec.FirstSequence = f.numbering.firstAt(f.whole)
	if b.cluster != nil {
		spec.ChooseReplicas = b.cluster.ChooseReplicas
	}
	stream, err := publisher.EnsureStream(ctx, b.js, spec)
	if err != nil {
		return publisher.Target{}, err
	}
	f.numbering.noteStream()
	if b.embedded {
		before := stream.CachedInfo().State
		stream = s.disk().FitStream(ctx, b.js, stream, f.log, func(info *jetstream.StreamInfo) error {
			consumers.NoteShrinking(ctx, s.Subject, stream, info)
			return nil
		})
		if now := stream.CachedInfo(); before.Consumers > 0 && now.State.FirstSeq > before.FirstSeq { // a lower limit has dropped messages
			stream, err = s.debts(server.DEFAULT_GLOBAL_ACCOUNT).AddOrDefer(ctx, b.js, now.Config.Name)
		}
	}
	return publisher.Target{Conn: b.conn, Sender: publisher.ConnSender{Conn: b.conn}, Stream: stream, Signer: b.signer, Shared: !b.embedded}, err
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
	c := kv.Config{
		Host: host, Root: s.KVPath, Visibility: f.visibility, Conn: b.conn, JetStream: b.js, Bucket: s.KV, Replicas: s.Replicas, Log: f.log,
		Owned: b.embedded, FirstRevision: publisher.UnusedSequence, KeepConsumers: f.keepBucketConsumers(b),
	}
	// At each start the mirror compares the bucket with the tree, so the keys of a new space go.
	stopMirror := spaces.Whenever(ctx, f.whole, func(sdk.Rights) func() { return f.mirror.Start(ctx, c) })
	return ctx, func() { stopMirror(); stopWatching() }
}

// startEraser starts to remove earlier messages from the embedded server's stream: those about spaces, and the values of
// private nodes if the stream hides their data.
func (f *Frontend) startEraser(ctx context.Context, host sdk.Host, b *broker) (stop func(), err error) {
	if !b.embedded {
		return func() {}, nil
	}
	c := eraser.Config{
		Host: host, JetStream: f.publisher.Guard(b.js), Stream: f.settings.Stream, Prefix: f.settings.Subject, Log: f.log,
		Idle: func() bool { return f.publisher.Stats().Idle },
	}
	stopValues := func() {}
	if f.visibility != message.ShowAll {
		if stopValues, err = f.eraser.Start(ctx, c); err != nil {
			return nil, err
		}
	}
	stopSpaces := rights.StartPurges(ctx, rights.SharedStream{
		Host: f.whole, JetStream: f.publisher.Guard(b.js), Name: c.Stream, Prefix: c.Prefix, Signer: b.signer, Idle: c.Idle, Log: f.log,
	})
	return func() { stopSpaces(); stopValues() }, nil
}

// startService starts to answer requests, if the settings name a prefix for them.
func (f *Frontend) startService(ctx context.Context, host sdk.Host, conn *nats.Conn) (stop func(), err error) {
	s := f.settings
	if s.Service == "" {
		return func() {}, nil
	}
	return service.Start(ctx, conn, service.Config{
		Prefix: s.Service, Requests: s.Requests, Host: host, Visibility: f.visibility, Outages: f.outages,
		Metadata: map[string]string{"cluster": s.Cluster, "subject": s.Subject, "stream": s.Stream},
		Status:   func(ctx context.Context) any { return f.metrics(ctx, host) },
	})
}
