package embedded

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/grove-coordination/grove/adapters/nats/internal/testhook"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// MaxPayload is the size limit of a message. The publisher truncates the data of a larger node.
const MaxPayload = 8 << 20

// MaxConsumers limits the consumers of the shared stream: the 1,000 that one account may have, and a reserve for the others.
const MaxConsumers = 1100

const (
	maxSubscriptions = 50_000 // of one connection
	syncInterval     = 5 * time.Second
	startTimeout     = 10 * time.Second
	loginTimeout     = 10 * time.Second // for a client's TLS handshake, and then for its login; a busy machine can exceed the default of 2 s
	requestsTimeout  = 2 * time.Second  // see awaitRequests
	requestsInterval = 5 * time.Millisecond
)

// MinPingInterval keeps the first ping out of a client's login, where nats.go would take it for an error.
const MinPingInterval = loginTimeout

// Config describes a server. Errors name its fields by their keys in the adapter's settings.
type Config struct {
	LimitHandshakes bool // with TLS: see limitHandshakes

	Listen    string // host:port; the port 0 picks a free one
	JetStream bool
	StoreDir  string // the folder of the streams
	Subject   string // the prefix of the subjects to which only the adapter may publish
	Service   string // the prefix of the subjects on which the adapter answers; "" for none

	LocalRequest string // a subject that only the adapter of the client's own server answers; see [Server.LocalSubject]

	Advertise    string        // host:port that clients learn in place of Listen; may be empty
	PingInterval time.Duration // 0 for the default of nats-server
	PingMax      int           // unanswered pings after which a client is disconnected; 0 likewise
	Domain       Domain

	Rest bool // JetStream stays off, and touches no file, until [Server.Wake]
	Hold bool // the server's [Diversion] is on from the start

	LoggedIn func(hasAccount bool) // is called for each client that has logged in, before the client learns of it; may be nil

	Key       string            // encrypts the streams; "" for none. All files in StoreDir must have this key.
	Shortened func(file string) // is called when the server cuts a block of messages at a damaged record; may be nil

	Users     []string // each is name:password
	UsersFile string   // more users and their permissions, in the format of nats-server

	RequireLogin bool // clients must log in, even if there are no users

	TLSCert, TLSKey string // the files of the server's certificate and key; empty for no TLS
	TLSCA           string // the file of the authorities that sign the clients' certificates; empty if clients need none

	Access *Access        // what was read from the users and the TLS files; if it is nil, Start reads them
	Guard  sdk.LoginGuard // logs, counts and slows down failed logins; may be nil

	Handshake func(*tls.ClientHelloInfo, *tls.Config) // may change the configuration of each TLS handshake; may be nil

	Outages *sdk.OutageSignal // says when the server must send its clients away; may be nil

	StreamIDs []int64 // that the server knows from its start, besides those in StoreDir

	Accounts func(*Server) Accounts // is called once, before the server accepts clients; nil if none has an account
}

// Server is a running nats-server. A message that it has acknowledged survives a kill of the process. After a power cut the
// messages of the last seconds may be missing, and the publisher sends them again.
type Server struct {
	NATS           *server.Server
	keys           ownKeys
	access         *Access
	guard          sdk.LoginGuard // may be nil
	accounts       Accounts       // may be nil
	loginAccounts  loginAccounts
	streamAccounts StreamAccounts
	outages        *sdk.OutageSignal
	diversion      *Diversion
	life           context.Context // ends with Stop
	denied         forbidden
	domain         Domain
	greeting       greeting
	log            *serverLog
	dir            string        // see Dir
	storeDir       string        // of the streams
	loggedIn       func(bool)    // may be nil
	awake          chan struct{} // see Awake
	outdated       chan struct{} // see Outdated
	outdate        func()        // closes it
	stopWatching   func()        // ends the goroutines of limitUnread, dismissClients and limitBlocks
	lock           io.Closer     // holds the lock of StoreDir

	subscriptions *Subscriptions
}

// Start starts a server and waits until it accepts connections. If adjust is not nil, it may change the options first.
func Start(c Config, log *slog.Logger, adjust func(*server.Options) error) (*Server, error) {
	keys, err := newOwnKeys()
	if err == nil && c.Access == nil {
		c.Access, err = NewAccess(c)
	}
	if err != nil {
		return nil, err
	}
	options, err := c.options()
	if err != nil {
		return nil, err
	}
	rules := c.Access.current()
	s := &Server{
		keys: keys, access: c.Access, guard: c.Guard, denied: deniedToClients(c), greeting: rules.greeting(), outdated: make(chan struct{}),
		loggedIn: c.LoggedIn, awake: make(chan struct{}), outages: cmp.Or(c.Outages, new(sdk.OutageSignal)),
		domain: c.Domain,
	}
	if !c.Rest {
		close(s.awake)
	}
	s.diversion, s.streamAccounts = newDiversion(s), StreamAccounts{server: s, open: map[int64]*StreamAccount{}}
	s.subscriptions = newSubscriptions(s, c.Subject)
	s.outdate = sync.OnceFunc(func() { close(s.outdated) })
	if s.greeting.tls && c.LimitHandshakes {
		if err := limitHandshakes(options); err != nil {
			return nil, err
		}
	}
	s.applyAccess(options, c.Handshake)
	if adjust != nil {
		if err := adjust(options); err != nil {
			return nil, err
		}
	}
	lock := io.Closer(io.NopCloser(nil)) // without JetStream the server stores nothing
	if c.JetStream {
		if lock, err = lockDir(c.StoreDir); err != nil {
			return nil, fmt.Errorf("store_dir: %w", err)
		}
	}
	ns, err := server.NewServer(options)
	if err == nil && testhook.Listen != nil {
		err = testhook.Listen(ns, options)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("embedded server: %w", err), lock.Close())
	}
	// NewServer ignores the users if it finds an authenticator, and would then refuse a client that omits CONNECT.
	options.CustomClientAuthentication = authenticator{s}
	ns.SetAccountResolver(noResolver{})
	fatal := make(chan string, 1)
	s.log = &serverLog{log: log.With("part", "server"), fatal: fatal, guard: c.Guard, shortened: c.Shortened}
	ns.SetLoggerV2(s.log, false, false, false)
	s.NATS, s.lock, s.dir, s.storeDir = ns, lock, c.StoreDir, options.StoreDir
	c.Access.attach(s, rules)
	var watching sync.WaitGroup
	life, end := context.WithCancel(context.Background())
	watching.Go(func() { s.limitUnread(life) })
	watching.Go(func() { s.dismissClients(life) })
	watching.Go(func() { s.limitBlocks(life) })
	s.loginAccounts.plain, s.loginAccounts.withJetStream = sharedSubjects(c, s.diversion.pass)
	if s.life = life; c.Accounts != nil {
		s.accounts = c.Accounts(s)
	}
	s.stopWatching = func() { end(); watching.Wait() }
	options.JetStream = c.JetStream && !c.Rest // NewServer has already noted it for clients and other servers
	if err = s.runWithAccounts(fatal, slices.Concat(c.StreamIDs, StoredStreamAccounts(options.StoreDir)), options.JetStream); err == nil {
		err = errors.Join(s.denied.local.mapIn(ns.GlobalAccount()), s.diversion.start(c.Hold && c.JetStream))
	}
	// From now on only the health check reads the option. A running JetStream calls that check itself, so a write would race.
	if c.JetStream && c.Rest {
		options.JetStream = true
	}
	if err != nil {
		s.Stop()
		return nil, fmt.Errorf("embedded server: %w", err)
	}
	return s, nil
}

// runWithAccounts calls run, and opens some stream accounts.
func (s *Server) runWithAccounts(fatal <-chan string, ids []int64, jetStream bool) error {
	if !jetStream {
		return s.run(fatal)
	}
	registerBeforeStart(s.NATS, ids)
	if err := s.run(fatal); err != nil {
		return err
	}
	return s.streamAccounts.OpenAll(ids)
}

// run returns when the server accepts connections or has reported a fatal error. That takes as long as the server needs to
// scan its streams.
func (s *Server) run(fatal <-chan string) error {
	s.NATS.Start()
	select {
	case text := <-fatal:
		return errors.New(text)
	default:
	}
	if !s.NATS.ReadyForConnections(startTimeout) {
		return fmt.Errorf("it accepts no connections after %v", startTimeout)
	}
	return nil
}

// Dir returns [Config.StoreDir]. The streams of a server with routes are in a folder below it.
func (s *Server) Dir() string { return s.dir }

// Stop shuts the server down and unlocks its folder. When it returns, all stored messages are on disk.
func (s *Server) Stop() {
	s.stopWatching()
	if s.accounts != nil {
		s.accounts.Close()
	}
	for _, account := range s.streamAccounts.All() {
		account.JetStream.Conn().Close()
	}
	s.awaitRequests()
	s.stopMetaGroup()
	s.NATS.Shutdown()
	s.NATS.WaitForShutdown()
	s.diversion.close()
	_ = s.lock.Close()
}

// awaitRequests waits until JetStream has carried out the requests that it has taken and those that its cluster has
// committed, or for requestsTimeout. Shutdown misses a stream or a consumer that is being created, whose goroutines and
// open files would then stay in this process. That can still happen while the server recovers or catches up.
func (s *Server) awaitRequests() {
	ctx, cancel := context.WithTimeout(context.Background(), requestsTimeout)
	defer cancel()
	for {
		state, err := s.NATS.Jsz(nil)
		meta, _ := s.Meta()
		if err != nil || state.API.Inflight == 0 && meta.Applied >= meta.Committed || !sleep.For(ctx, requestsInterval) {
			return
		}
	}
}

// maxCatchUp is how many bytes may be on their way to copies that catch up. The default of 64 MiB is all the memory
// that NATS has on a small member.
const maxCatchUp = 8 << 20

// options returns the options of nats-server, without users and TLS.
func (c Config) options() (*server.Options, error) {
	host, text, err := net.SplitHostPort(c.Listen)
	if err != nil {
		return nil, fmt.Errorf("listen: %w", err)
	}
	port, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		return nil, fmt.Errorf("listen: %q has no port number", c.Listen)
	}
	options := &server.Options{
		ServerName: "grove", Host: host, Port: int(port), NoSigs: true, MaxSubs: maxSubscriptions, MaxPayload: MaxPayload,
		JetStream: c.JetStream, StoreDir: c.StoreDir, SyncInterval: syncInterval, DisableJetStreamBanner: true,
		JetStreamMaxStore: noStoreLimit, JetStreamMaxCatchup: maxCatchUp, JetStreamKey: c.Key, JetStreamCipher: server.ChaCha,
		ClientAdvertise: c.Advertise, PingInterval: c.PingInterval, MaxPingsOut: c.PingMax,
		JetStreamLimits: server.JSLimitOpts{DefaultMaxConsumers: MaxConsumers},
		NoSublistCache:  true, // most subjects are those of paths, and come once

		LameDuckGracePeriod: time.Hour, LameDuckDuration: 2 * time.Hour, // only Stop may shut the server down

		MaxClosedClients: 1, // Grove never reads the descriptions of closed connections, of which the default keeps 10,000
	}
	if port == 0 {
		options.Port = server.RANDOM_PORT
	}
	return options, nil
}
