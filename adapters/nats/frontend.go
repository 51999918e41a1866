package nats

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/accountstreams"
	"github.com/grove-coordination/grove/adapters/nats/internal/cluster"
	"github.com/grove-coordination/grove/adapters/nats/internal/consumers"
	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/eraser"
	"github.com/grove-coordination/grove/adapters/nats/internal/fanout"
	"github.com/grove-coordination/grove/adapters/nats/internal/fence"
	"github.com/grove-coordination/grove/adapters/nats/internal/health"
	"github.com/grove-coordination/grove/adapters/nats/internal/kv"
	"github.com/grove-coordination/grove/adapters/nats/internal/leader"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/outage"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
	"github.com/grove-coordination/grove/adapters/nats/internal/spaces"
	"github.com/grove-coordination/grove/adapters/nats/internal/store"
	"github.com/grove-coordination/grove/adapters/nats/internal/subscriptions"
	"github.com/grove-coordination/grove/adapters/nats/internal/token"
	"github.com/grove-coordination/grove/adapters/nats/internal/treeclient"
	"github.com/grove-coordination/grove/adapters/nats/internal/views"
	"github.com/grove-coordination/grove/sdk"
)

var errStopped = errors.New("the publisher is not running")

// A new adapter gets these times. Only tests change them.
var (
	healthTimeout    = health.Timeout
	progressInterval = publisher.ProgressInterval
)

// Frontend is the adapter. It must be configured before it is served.
type Frontend struct {
	settings   Settings
	filter     publisher.Filter    // set by Configure
	access     *embedded.Access    // set by Configure; nil with an external server
	store      *store.Store        // set by Configure; nil unless an embedded server has streams
	guard      sdk.LoginGuard      // see GuardLogins
	port       portHooks           // see ExtendPort
	visibility message.Visibility  // set by Serve
	log        *slog.Logger        // set by Serve
	whole      sdk.Host            // has the spaces too, unlike the host that the parts get; set by Serve
	activator  *activator          // nil unless an embedded server has JetStream; set by Serve
	own        *treeclient.OwnHost // for the adapters' own nodes; set by Serve

	consumers *consumers.Inspector // nil without JetStream; set by Serve
	manager   *consumers.Manager   // set by Serve
	hub       *fanout.Hub          // set by Serve
	fence     *fence.Fence         // set by Serve
	outages   *sdk.OutageSignal    // set by Serve

	embeddedLog *slog.Logger // see Embed; nil if the adapter has a process of its own

	publisherLogin  publisherLogin // set by Serve
	openRequests    subscriptions.Limits
	consumerMonitor consumers.Monitor
	server          atomic.Pointer[embedded.Server] // the last embedded server; nil before the first
	views           atomic.Pointer[views.Views]     // of the last embedded server; nil before the first

	// Only tests change these.
	progressInterval time.Duration
	stallTimeout     time.Duration
	healthTimeout    time.Duration
	wrapSender       func(publisher.Sender) publisher.Sender // injects faults; usually nil

	publisher      publisher.Publisher
	numbering      numbering
	token          token.Carrier
	mirror         kv.Mirror
	monitor        health.Monitor
	accountStreams accountstreams.Keeper
	serving        atomic.Pointer[broker] // nil until the clients reach the stream, or that rests
	eraser         eraser.Eraser
	jetStreamUse   jetStreamUse
	standby        atomic.Bool    // another server publishes
	failedFills    atomic.Int32   // in a row, because the change log has dropped changes meanwhile
	resting        atomic.Bool    // the shared stream has rested, and is not filled yet
	direct         atomic.Bool    // this server publishes without that stream
	repairDue      chan error     // gets the damage for which the embedded server must stop
	ledger         *leader.Ledger // what plain subscribers may have heard
	warnNoElection sync.Once

	mu       sync.Mutex // guards the results of Ready
	where    string
	notReady error
}

var (
	_ sdk.Frontend   = (*Frontend)(nil)
	_ sdk.Configurer = (*Frontend)(nil)
	_ sdk.Readier    = (*Frontend)(nil)
)

// New returns an adapter that logs to what is the default logger when it is served.
func New() *Frontend {
	return &Frontend{
		settings: defaults(), notReady: errStopped, progressInterval: progressInterval, stallTimeout: embedded.StallTimeout,
		healthTimeout: healthTimeout, repairDue: make(chan error, 1), ledger: leader.NewLedger(),
	}
}

// Embed prepares the adapter for a process that outlives it, and gives it a logger. Call it before Serve.
func (f *Frontend) Embed(log *slog.Logger) { f.embeddedLog = log }

// Name implements sdk.Frontend.
func (f *Frontend) Name() string { return "nats" }

// Configure implements sdk.Configurer; the settings are those of Settings.
func (f *Frontend) Configure(settings []byte) (err error) {
	if f.settings, err = parseSettings(settings); err != nil {
		return err
	}
	if f.settings.URL == "" {
		if f.access, err = embedded.NewAccess(f.settings.embeddedConfig()); err != nil {
			return err
		}
	}
	if f.store, err = f.settings.newStore(store.ScrubPause); err != nil {
		return err
	}
	f.numbering.file = f.settings.numberingFile()
	f.filter, err = publisher.ParseFilter(f.settings.Paths, f.settings.Kinds)
	if f.settings.Token != "" {
		f.filter = f.filter.WithoutZooKeeper() // like the stream that the token has at the embedded server
	}
	return err
}

// Ready implements sdk.Readier. The address is that of the NATS server; the error says why changes are not being
// published. A copy that stands by while another publishes is ready, as long as the changes reach the stream.
func (f *Frontend) Ready() (where string, err error) {
	if where, err = f.state(); err == nil {
		err = f.monitor.Report().Stalled
	}
	return where, err
}

// state returns what setReady has recorded.
func (f *Frontend) state() (where string, notReady error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.where, f.notReady
}

func (f *Frontend) setReady(where string, notReady error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.where, f.notReady = where, notReady
}

// report records why nothing is published. It warns only if the reason is new.
func (f *Frontend) report(err error) {
	level := slog.LevelWarn
	if _, before := f.state(); before != nil && before.Error() == err.Error() {
		level = slog.LevelDebug
	}
	f.log.Log(context.Background(), level, "no changes are published to NATS", "error", err)
	f.setReady("", err)
}

// Serve implements sdk.Frontend: it publishes until ctx ends. It waits for a NATS server that is away; it returns an
// error when its own cannot start, or when the stream cannot be used.
func (f *Frontend) Serve(ctx context.Context, host sdk.Host) error {
	f.log = cmp.Or(f.embeddedLog, slog.Default()).With("room", "nats")
	f.whole, host = host, spaces.Hide(host)
	f.hub, f.fence = fanout.NewHub(f.whole), fence.New(f.whole)
	var err error
	if f.visibility, err = f.settings.visibility(ctx, host); err != nil {
		return nil // ctx has ended
	}
	defer f.followOutages(ctx)()
	return f.unlessRetired(ctx, func(ctx context.Context) error { return f.keepServing(ctx, host) })
}

// keepServing starts the parts that outlast a connection to NATS, and calls serve again after each restart or pause.
func (f *Frontend) keepServing(ctx context.Context, host sdk.Host) error {
	f.own = treeclient.NewOwnHost(ctx, host, f.log)
	defer f.own.Close()
	if f.settings.Token != "" {
		host = f.settings.asToken(f.whole)
	}
	f.publisherLogin.frontend = f
	f.consumers = f.newInspector()
	f.manager = &consumers.Manager{Host: f.whole, Frontend: f.Name(), Inspector: f.consumers, Prefix: f.settings.Subject, Log: f.log}
	defer f.startListings(ctx)()
	defer f.startConsumerMonitor(ctx)()
	if f.activator = f.openActivator(host); f.activator != nil {
		defer f.activator.Close()
	}
	var member *cluster.Member // nil if the embedded server never joins others
	if f.settings.Relay != "" {
		member = cluster.NewMember(f.clusterConfig(f.own))
	}
	for {
		err := f.unlessStuck(func() error { return f.serveUntilPause(ctx, host, member) })
		switch {
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, errStuck) && f.embeddedLog != nil: // a second server would share the files of the stuck one
			f.report(fmt.Errorf("%w; restart the program", err))
			<-ctx.Done()
			return nil
		case errors.Is(err, errPaused):
			f.log.Warn("NATS is stopped on this member until its pause ends", "reason", err)
		case errors.Is(err, embedded.ErrStalled):
			f.log.Warn("the embedded NATS server is restarted, because it does not store messages", "error", err)
		case errors.Is(err, cluster.ErrUnused):
			f.log.Info("the embedded NATS server is restarted without JetStream", "reason", err)
			f.returnToRest()
		case errors.Is(err, errOutdated):
			f.log.Info("the embedded NATS server is restarted", "reason", err)
		case errors.Is(err, store.ErrDamaged):
			f.log.Warn("the embedded NATS server is restarted to repair its files", "reason", err)
		case cluster.IsRepair(err):
			f.log.Warn("the embedded NATS server is restarted, and fetches a broken copy from the other members", "reason", err)
		case errors.Is(err, cluster.ErrRemoved):
			f.log.Info("the embedded NATS server is stopped", "reason", err)
		case cluster.IsJoin(err):
			f.log.Info("the embedded NATS server is restarted with other routes", "reason", err)
		default:
			return err
		}
	}
}

// serve connects to NATS and runs the parts, until ctx ends, the stream is unusable or the embedded server must restart.
func (f *Frontend) serve(ctx context.Context, host sdk.Host, member *cluster.Member) error {
	b, err := f.connect(ctx, member)
	if err != nil {
		return err
	}
	defer b.close()
	defer f.setReady("", errStopped)
	ctx, stopWaiting := b.untilOutdated(ctx)
	defer stopWaiting()
	ctx, stopScrub := f.untilDamaged(ctx)
	defer stopScrub()
	stopService, err := f.startService(ctx, host, b.serviceConn)
	if err != nil {
		return err
	}
	defer stopService()
	if f.settings.JetStream {
		if b.signer, err = f.settings.signer(b.cluster != nil); err != nil {
			return err
		}
		if err := f.checkSignerKey(); err != nil {
			return err
		}
		if b.js, err = jetstream.New(b.conn); err != nil {
			return err
		}
	}
	stopSnapshots, err := f.startSnapshots(ctx, b)
	if err != nil {
		return err
	}
	defer stopSnapshots()
	stopSubscriptions, err := f.startSubscriptions(ctx, b)
	if err != nil {
		return err
	}
	defer stopSubscriptions()
	stopFindings, err := f.startFindings(ctx, b)
	if err != nil {
		return err
	}
	defer stopFindings()
	stopManaging, err := f.startManaging(ctx, b)
	if err != nil {
		return err
	}
	defer stopManaging()
	direct := &directPublisher{Frontend: f, host: host, broker: b}
	defer direct.stop()
	if err := f.wake(ctx, member, b, direct); err != nil {
		return err
	}
	if member != nil {
		var stopWatching func()
		ctx, stopWatching = member.Watch(ctx, b.cluster, f.stallDetector())
		defer stopWatching()
	}
	err = f.ensureStream(ctx, host, member, b, direct.stop) // the publisher repeats a failed fill
	f.serving.Store(b)
	defer f.serving.Store(nil)
	ctx, stopAccountStreams := f.startAccountStreams(ctx, b)
	defer stopAccountStreams()
	ctx, stopCounting := f.untilUnused(ctx, member, b)
	defer stopCounting()
	if errors.Is(err, cluster.ErrStreamRests) {
		f.restStream(ctx, host, member, b, direct)
	}
	direct.stop()
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if b.cluster != nil {
		defer b.cluster.MaintainReplicas(ctx, b.js)()
	}
	if f.settings.JetStream { // after the fill, which takes long
		defer f.startMonitor(ctx, host, b)()
	}
	return f.keepPublishing(ctx, host, member, b)
}

// The adapter stops while its Grove server pauses for lack of disk space or memory. Its copy of the stream would otherwise
// fill the disk, and it would get requests that it cannot answer. To the other members it is a server that was stopped.

// pauseInterval is how often the adapter asks whether its server has room again.
const pauseInterval = time.Second

var errPaused = errors.New("the Grove server has paused for lack of disk space or memory")

// followOutages gives the adapter a signal that follows its server, until stop is called.
func (f *Frontend) followOutages(ctx context.Context) (stop func()) {
	f.outages = new(sdk.OutageSignal)
	ctx, cancel := context.WithCancel(ctx)
	var following sync.WaitGroup
	following.Go(func() { outage.Follow(ctx, f.whole, f.outages, f.log) })
	return func() {
		cancel()
		following.Wait()
	}
}

// serveUntilPause waits for the end of a pause, and calls serve. It returns errPaused when the next pause has ended serve.
func (f *Frontend) serveUntilPause(ctx context.Context, host sdk.Host, member *cluster.Member) error {
	if outage, _ := f.outages.Current(); isPaused(outage) {
		f.setReady("", errPaused)
		if !awaitStatus(ctx, host, hasRoom) {
			return context.Cause(ctx)
		}
	}
	serving, stop := context.WithCancelCause(ctx)
	watched := make(chan struct{})
	go func() { // ends with serving
		defer close(watched)
		if _, err := f.outages.Await(serving, isPaused); err == nil {
			stop(errPaused)
		}
	}()
	err := f.serve(serving, host, member)
	stop(nil)
	<-watched
	if errors.Is(context.Cause(serving), errPaused) {
		return errPaused
	}
	return err
}

// awaitStatus waits until the status of the server is as wanted. It returns false if ctx ends first.
func awaitStatus(ctx context.Context, host sdk.Host, wanted func(sdk.Status) bool) bool {
	for {
		select {
		case <-ctx.Done():
			return false
		case <-time.After(pauseInterval):
		}
		if status, err := host.Status(ctx); err == nil && wanted(status) {
			return true
		}
	}
}

func isPaused(outage sdk.Outage) bool { return outage == sdk.OutagePaused }

// hasRoom reports whether a pause is over. A server that only helps with deletes needs its last space for the log.
func hasRoom(status sdk.Status) bool { return status.Serving && status.Shortage() == "" }

// unlessRetired calls serve, and ends it when a rescue has retired the member. It then reports that reason until ctx ends.
// A retired member thus runs no embedded server, and has no connection to an external server, which the successor may use.
func (f *Frontend) unlessRetired(ctx context.Context, serve func(context.Context) error) error {
	if !startsRetired(ctx, f.whole) {
		serving, stop := context.WithCancelCause(ctx)
		var watching sync.WaitGroup
		watching.Go(func() { // ends with serving
			if outage, err := f.outages.Await(serving, isRetired); err == nil {
				stop(outage)
			}
		})
		err := serve(serving)
		stop(nil)
		watching.Wait()
		if context.Cause(serving) != sdk.OutageRetired {
			return err
		}
	}
	f.report(sdk.OutageRetired)
	<-ctx.Done()
	return nil
}

// startsRetired asks the host itself, because the adapter's signal may not have the first state yet.
func startsRetired(ctx context.Context, host sdk.Host) bool {
	if status, err := host.Status(ctx); err != nil || status.Role != "shutdown" {
		return false
	}
	outage, _ := host.AwaitOutage(ctx, "unknown") // no member is in that state, so the call returns at once
	return isRetired(outage)
}

func isRetired(outage sdk.Outage) bool { return outage == sdk.OutageRetired }
