package etcd

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/adapters/etcd/internal/auth"
	"github.com/grove-coordination/grove/adapters/etcd/internal/client"
	"github.com/grove-coordination/grove/adapters/etcd/internal/cluster"
	"github.com/grove-coordination/grove/adapters/etcd/internal/contest"
	"github.com/grove-coordination/grove/adapters/etcd/internal/copytarget"
	"github.com/grove-coordination/grove/adapters/etcd/internal/gateway"
	"github.com/grove-coordination/grove/adapters/etcd/internal/kv"
	"github.com/grove-coordination/grove/adapters/etcd/internal/lease"
	"github.com/grove-coordination/grove/adapters/etcd/internal/maintenance"
	"github.com/grove-coordination/grove/adapters/etcd/internal/metrics"
	"github.com/grove-coordination/grove/adapters/etcd/internal/port"
	"github.com/grove-coordination/grove/adapters/etcd/internal/store"
	"github.com/grove-coordination/grove/adapters/etcd/internal/watch"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

const (
	// minPingInterval is the shortest time between two pings of a gRPC client, as in etcd.
	minPingInterval = 5 * time.Second
	// messageOverhead is by how many bytes a request may be too large, and still get etcd's own error instead of gRPC's.
	messageOverhead = 512 << 10
	// minCopied is the size in bytes of a revision that a copy can always bring.
	minCopied = 8 << 20
	// checkInterval is the time between two looks at the root, for the warning.
	checkInterval = 10 * time.Second
	// shutOutWarning takes the root.
	shutOutWarning = "clients without a login or a role cannot use the private keys in %s: give them accounts with roles and run " +
		"'grove space add etcd %[1]s' (if the keys already have spaces, add a space for each other prefix instead), " +
		"or open the keys with 'grove setacl --recursive %[1]s world:anyone:cdrwa'"
)

// server wires the services of one store to a port.
type server struct {
	frontend  *Frontend
	keys      *store.Store
	listener  net.Listener
	monitor   *cluster.Monitor
	members   *cluster.Members
	operators *maintenance.Service
	metrics   *metrics.Collector
	guard     *auth.Guard
	sweeper   *contest.Sweeper
	warning   atomic.Pointer[string]
}

func newServer(ctx context.Context, f *Frontend, host sdk.Host, keys *store.Store, listener net.Listener) (*server, error) {
	monitor, err := cluster.NewMonitor(ctx, host, keys.Stat)
	if err != nil {
		return nil, err
	}
	s := &server{frontend: f, keys: keys, listener: listener, monitor: monitor}
	if s.guard, err = auth.NewGuard(ctx, host, keys, monitor, f.listedClients(), f.logger()); err != nil {
		return nil, err
	}
	s.members = &cluster.Members{Monitor: monitor, Store: keys, URL: f.settings.Advertise}
	if s.members.URL == "" {
		s.members.URL = cluster.ListenURL(strings.TrimSuffix(s.scheme(), "://"), f.settings.Listen, listener.Addr())
	}
	s.operators = &maintenance.Service{Host: host, Monitor: monitor, Store: keys, Log: f.logger()}
	s.metrics = &metrics.Collector{Calls: &f.requests, Clients: f.clients, Member: s.operators, Watchers: s.keys.Hub.Watchers}
	return s, nil
}

func (s *server) scheme() string {
	if s.frontend.settings.TLSCert != "" {
		return "https://"
	}
	return "http://"
}

// run serves until the feed fails, or until asked has ended and the port has answered what it has read.
func (s *server) run(asked context.Context, host sdk.Host) error {
	defer s.guard.Close()
	var running sync.WaitGroup
	defer running.Wait()
	asked, leave := context.WithCancel(asked)
	defer leave()
	ctx, stop := context.WithCancel(context.WithoutCancel(asked))
	defer stop()
	s.sweeper = contest.NewSweeper(ctx, &s.monitor.Outages)
	probes := health.NewServer()
	running.Go(func() { s.monitor.Outages.Follow(asked, host) })
	running.Go(func() { reportHealth(ctx, &s.monitor.Outages, probes) })
	running.Go(func() {
		s.guard.Run(ctx)
		stop()
	})
	running.Go(func() { s.monitor.Run(ctx) })
	running.Go(func() { s.lookAfterRoot(ctx) })
	running.Go(func() {
		s.port(probes).Serve(ctx, s.listener)
		s.sweeper.Close()
		<-asked.Done()
		stop()
	})
	return s.keys.Follow(ctx)
}

func (s *server) port(probes *health.Server) port.Port {
	calls := interceptor{next: redirector{&s.monitor.Outages, s.monitor.HasLeader}, counts: &s.frontend.requests}
	unary, stream := chainUnary(calls.unary, client.CatchUnary(s.guard.Unary)), chainStream(calls.stream, client.CatchStream(s.guard.Stream))
	clients, tooLarge := s.frontend.clients, func() { s.keys.RefuseLarge("") }
	maxMessage := s.frontend.settings.MaxRequestBytes + messageOverhead
	maxCopied := max(maxMessage, minCopied)
	register := s.services()
	options := append(clients.ServerOptions(maxCopied), grpc.WaitForHandlers(true), grpc.MaxSendMsgSize(math.MaxInt32),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: minPingInterval, PermitWithoutStream: true}))
	newRPC := func(more ...grpc.ServerOption) *grpc.Server {
		rpc := grpc.NewServer(append(more, options...)...)
		counted := client.Registrar{Server: rpc, Unary: unary, Stream: stream, MaxMessage: maxMessage, TooLarge: tooLarge}
		grpc_health_v1.RegisterHealthServer(counted, probes)
		roomy := counted
		roomy.MaxMessage = maxCopied
		kv.RegisterReceiver(roomy, s.keys)
		copytarget.Register(counted, s.keys)
		register(counted)
		calls.announce(rpc)
		return rpc
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /version", serveVersion)
	s.operators.HandleProbes(mux)
	mux.Handle("GET /metrics", s.forListed(s.metrics.Handler()))
	register(&gateway.Gateway{Mux: mux, Unary: unary, Stream: stream, MaxMessage: 2 * maxMessage, TooLarge: tooLarge})
	p := port.Port{
		GRPC: newRPC, HTTP: http.NewCrossOriginProtection().Handler(mux), Bad: s.reportHandshake, Log: s.frontend.logger(),
		Clients: clients, Outages: &s.monitor.Outages, Admit: s.frontend.admit, AdmitTLS: s.frontend.admitTLS,
	}
	if s.frontend.settings.TLSCert != "" {
		p.Subject = s.frontend.subject
		p.TLS = s.frontend.currentTLS
	}
	return p
}

// services creates the services, and returns the function that registers them with a server.
func (s *server) services() func(grpc.ServiceRegistrar) {
	settings := &s.frontend.settings
	limits := kv.Limits{MaxRequestBytes: settings.MaxRequestBytes, MaxTxnOps: settings.MaxTxnOps}
	values, leases := kv.New(s.keys, s.monitor, limits), &lease.Service{Store: s.keys, Cluster: s.monitor}
	watches := &watch.Service{
		Hub: s.keys.Hub, Store: s.keys, Cluster: s.monitor, Progress: settings.progress, FragmentBytes: limits.MaxRequestBytes,
	}
	queue := &contest.Queue{KV: values, Leases: leases, Store: s.keys, Cluster: s.monitor, Sweeper: s.sweeper}
	logins := auth.NewService(s.guard)
	return func(to grpc.ServiceRegistrar) {
		pb.RegisterKVServer(to, values)
		pb.RegisterWatchServer(to, watches)
		pb.RegisterLeaseServer(to, leases)
		pb.RegisterClusterServer(to, s.members)
		pb.RegisterMaintenanceServer(to, s.operators)
		pb.RegisterAuthServer(to, logins)
		v3lockpb.RegisterLockServer(to, contest.Locks{Queue: queue})
		v3electionpb.RegisterElectionServer(to, contest.Elections{Queue: queue})
	}
}

func (s *server) reportHandshake(from net.Addr, err error) {
	host, _, _ := net.SplitHostPort(from.String())
	if !sdk.ReportCertificate(s.frontend.guard, s.frontend.Name(), host, err) {
		s.frontend.logger().Debug("a TLS handshake has failed", "remote", from, "error", err)
	}
}

// forListed keeps a page from the clients that must log in.
func (s *server) forListed(page http.Handler) http.Handler {
	listed := s.frontend.listedClients()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if listed != nil && !listed(client.CertificateOf(r.Context())) {
			http.Error(w, "this page needs a certificate that is in the list of etcd's clients", http.StatusForbidden)
			return
		}
		page.ServeHTTP(w, r)
	})
}

func serveVersion(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	fmt.Fprintf(w, `{"etcdserver":%[1]q,"etcdcluster":%[1]q,"storage":%[1]q}`, cluster.Version)
}

// lookAfterRoot announces this member, and keeps the warning up to date, until ctx ends.
func (s *server) lookAfterRoot(ctx context.Context) {
	for first, warned := true, false; ctx.Err() == nil; {
		root, err := s.members.Announce(ctx)
		if status.Code(err) == codes.Unavailable { // the server reports that itself
			sleep.For(ctx, retryInterval)
			continue
		}
		warning, shutOut := s.warningOf(root, err), s.guard.ShutsOutAnonymous(ctx, first || warned)
		if shutOut {
			warning = cmp.Or(warning, fmt.Sprintf(shutOutWarning, s.keys.Root))
		}
		if shutOut && !warned {
			s.frontend.logger().Warn(fmt.Sprintf(shutOutWarning, s.keys.Root))
		}
		first, warned = false, shutOut
		s.warning.Store(&warning)
		select {
		case <-time.After(checkInterval):
		case <-ctx.Done():
		}
	}
}

func (s *server) warningOf(root store.Root, announcing error) string {
	switch path := s.keys.Root; {
	case announcing != nil:
		return fmt.Sprintf("%s:%s cannot read and write %s: %s", Identity.Scheme, Identity.ID, path, status.Convert(announcing).Message())
	case root.Public && s.frontend.settings.Private && !s.guard.RootInSpace():
		return fmt.Sprintf("everybody may read %s, although the keys shall be private: run 'grove setacl -R %[1]s %s:%s:cdrwa'",
			path, Identity.Scheme, Identity.ID)
	}
	return ""
}
