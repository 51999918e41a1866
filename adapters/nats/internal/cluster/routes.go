package cluster

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/relay"
	"github.com/grove-coordination/grove/sdk"
)

// A server closes a route after this many pings without an answer. By default nats-server takes 90 seconds to notice that a
// machine has gone. The relay relies on the pings too, because it ends a silent route.
const (
	routePingInterval = 2 * time.Second
	routeMaxPings     = 3
)

// probe takes the place of the password on a connection that only asks whether a server accepts routes.
const probe = "probe"

// routes connects the embedded server to those of the other members, through the relay. For each other member it opens a
// listener on loopback, which nats-server takes for that member's address. A password proves that a connection comes from a
// server of the NATS cluster. The sender passes the password through the relay first, so the receiver knows what to expect.
type routes struct {
	self     string // the id of this member
	relay    string // the address and secret of the relay
	password string // the password that this server presents to the others
	host     sdk.Host
	log      *slog.Logger

	checkLogins func() // see Config.CheckLogins
	generation  *generation

	address string        // where this server accepts routes
	started chan struct{} // closed when address is set
	closed  chan struct{} // gets a value when a route has closed, unless one waits

	ctx     context.Context // ends with close
	cancel  context.CancelFunc
	running sync.WaitGroup
	paused  sync.RWMutex // wakePaused holds it, and what the server sends waits for it
	awake   atomic.Bool  // JetStream has started, so the routes need no pause

	mu        sync.Mutex        // guards the fields below
	expected  map[string]string // the password of each incoming route, by the address that the server sees
	announced map[string]string // the last password of each member; it outlasts the route, and admits none
	warned    time.Time         // when Check last logged a refusal
	listeners []net.Listener
	open      map[net.Conn]string // the member at the other end of each route
}

var _ server.Authentication = (*routes)(nil)

func newRoutes(self, relaySetting string, host sdk.Host, log *slog.Logger) *routes {
	r := &routes{self: self, relay: relaySetting, host: host, password: rand.Text(), log: log, expected: map[string]string{}}
	r.started, r.open = make(chan struct{}), map[net.Conn]string{}
	r.closed, r.announced = make(chan struct{}, 1), map[string]string{}
	r.checkLogins, r.generation = func() {}, new(generation)
	r.ctx, r.cancel = context.WithCancel(context.Background())
	return r
}

// clusterOptions returns what all servers of the NATS cluster have in common.
func clusterOptions() server.ClusterOpts {
	return server.ClusterOpts{
		Name: "grove", Host: "127.0.0.1", Port: server.RANDOM_PORT, PoolSize: -1,
		PingInterval: routePingInterval, MaxPingsOut: routeMaxPings, Compression: server.CompressionOpts{Mode: server.CompressionOff},
		// A server that hears of this one from a third must not connect directly, because it has its own route through the relay.
		Advertise: embedded.UnreachableAddress,
	}
}

// configure adds the NATS cluster and the routes to some members to the options of a server.
func (r *routes) configure(o *server.Options, members []string) error {
	o.ServerName, o.Cluster, o.CustomRouterAuthentication = r.self, clusterOptions(), r
	for _, member := range members {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return fmt.Errorf("route to %s: %w", member, err)
		}
		r.mu.Lock()
		r.listeners = append(r.listeners, listener)
		r.mu.Unlock()
		r.running.Go(func() { r.forward(listener, member) })
		o.Routes = append(o.Routes, r.url(listener.Addr().String()))
	}
	return nil
}

func (r *routes) url(address string) *url.URL {
	return &url.URL{Scheme: "nats-route", Host: address, User: url.UserPassword(embedded.RouteUser, r.password)}
}

// start accepts the routes of other members. The server must be running, and accept routes at address.
func (r *routes) start(address string) {
	r.address = address
	close(r.started)
	r.running.Go(func() {
		for r.ctx.Err() == nil {
			conn, err := relay.Accept(r.ctx, r.relay)
			if err != nil {
				r.backOff(err)
				continue
			}
			r.running.Go(func() { r.admit(conn) })
		}
	})
}

func (r *routes) close() {
	r.cancel()
	r.mu.Lock()
	for _, l := range r.listeners {
		_ = l.Close()
	}
	r.mu.Unlock()
	r.running.Wait()
}

// backOff logs a failure and waits before the next attempt.
func (r *routes) backOff(why error) {
	if r.ctx.Err() == nil {
		r.log.Debug("no route between the embedded NATS servers", "error", why)
	}
	select {
	case <-time.After(retryDelay):
	case <-r.ctx.Done():
	}
}

// forward passes each connection that nats-server opens to a listener on to a member. Nats-server itself retries after a
// failure.
func (r *routes) forward(listener net.Listener, member string) {
	turn := &redial{self: r.self, other: member}
	for {
		conn, err := listener.Accept()
		if r.ctx.Err() != nil {
			return
		}
		if err != nil {
			r.backOff(err)
			continue
		}
		r.running.Go(func() {
			defer conn.Close()
			if member == r.self {
				r.loopBack(conn)
				return
			}
			if !r.isMember(member) {
				r.backOff(fmt.Errorf("%s is not a member", member))
				return
			}
			turn.await(r.ctx)
			other, err := r.dial(member)
			if err != nil {
				r.backOff(fmt.Errorf("%s: %w", member, err)) // before nats-server tries again
				return
			}
			began := time.Now()
			r.splice(conn, other, member)
			turn.ended(time.Since(began))
		})
	}
}

// dial connects to a member, and sends the first line. The last release refuses a line with a generation.
func (r *routes) dial(member string) (net.Conn, error) {
	line := r.self + " " + r.password
	if r.generation.own > 0 {
		line += " " + strconv.FormatInt(r.generation.own, 10)
	}
	conn, err := relay.Dial(r.ctx, r.relay, member)
	if err == nil {
		_, err = fmt.Fprintln(conn, line)
	}
	return conn, err
}

// sameGeneration reports whether a member has this server's generation. Otherwise the older of the two learns of the newer.
func (r *routes) sameGeneration(member, text string) bool {
	theirs, _ := strconv.ParseInt(text, 10, 64) // the first generation sends none
	r.generation.hear(theirs)
	if theirs < r.generation.own { // this server may have no route to that member
		if conn, err := r.dial(member); err == nil {
			_ = conn.Close()
		}
	}
	return theirs == r.generation.own
}

// loopBack connects the server's route to itself.
func (r *routes) loopBack(conn net.Conn) {
	select {
	case <-r.started:
		if own, err := net.Dial("tcp", r.address); err == nil { // otherwise nats-server tries again
			r.splice(conn, own, r.self)
		}
	case <-r.ctx.Done():
	}
}

// admit connects the route of another member to this server. The first line has that member's id, password and generation.
func (r *routes) admit(conn net.Conn) {
	defer conn.Close()
	_ = conn.SetReadDeadline(time.Now().Add(relay.Timeout)) // fails only when the connection has ended
	line, err := relay.ReadLine(conn)
	member, password, _ := strings.Cut(line, " ")
	if err != nil || !r.isMember(member) || conn.SetReadDeadline(time.Time{}) != nil {
		return
	}
	password, generation, _ := strings.Cut(password, " ")
	if password != probe && !r.sameGeneration(member, generation) {
		return
	}
	own, err := net.Dial("tcp", r.address)
	if err != nil {
		r.log.Debug("the embedded NATS server accepts no route", "error", err)
		return
	}
	from := own.LocalAddr().String()
	r.mu.Lock()
	r.expected[from], r.announced[member] = password, password
	r.mu.Unlock()
	r.splice(own, conn, member)
	r.mu.Lock()
	delete(r.expected, from)
	r.mu.Unlock()
}

// isMember reports whether a Grove server is a member. One that was removed must not join the NATS cluster again.
func (r *routes) isMember(id string) bool {
	status, err := r.host.Status(r.ctx)
	return err == nil && isMember(status, id)
}

// Check implements server.Authentication: a route must come through admit, from a nats-server that knows its password.
func (r *routes) Check(c server.ClientAuthentication) bool {
	from := c.RemoteAddress()
	if from == nil { // nats-server has closed the connection meanwhile
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	password, ok := r.expected[from.String()]
	if !ok {
		password = r.password // the server's route to itself, or that of its companion
	}
	given := c.GetOpts().Password
	if samePassword(password, given) {
		return true
	}
	r.logRefusal(from, given)
	return false
}

func samePassword(a, b string) bool { return subtle.ConstantTimeCompare([]byte(a), []byte(b)) == 1 }

// logRefusal warns of a wrong password, at most once a second. It skips that of a member, whose route has closed before
// nats-server read its login. mu is held.
func (r *routes) logRefusal(from net.Addr, given string) {
	for _, password := range r.announced {
		if samePassword(password, given) {
			return
		}
	}
	if time.Since(r.warned) >= time.Second {
		r.warned = time.Now()
		r.log.Warn("the embedded NATS server has refused a route with a wrong password", "from", from.String())
	}
}

// splice joins the server's connection a and the connection b to a member, until one ends or the routes are closed.
// The relay takes the route over when the logins are checked and no pause can follow.
func (r *routes) splice(a, b net.Conn, member string) {
	r.mu.Lock()
	r.open[a] = member
	r.mu.Unlock()
	var checked atomic.Bool
	route := relay.Route{Socket: a, Relay: b, FromSocket: pausable{a, &r.paused}, FromRelay: b}
	route.MayHandOver = func() bool { return checked.Load() && r.awake.Load() }
	if member != r.self {
		route.FromRelay = fenced{b, sync.OnceFunc(func() { r.checkLogins(); checked.Store(true) })}
	}
	route.Run(r.ctx)
	r.mu.Lock()
	delete(r.open, a)
	r.mu.Unlock()
	select {
	case r.closed <- struct{}{}:
	default:
	}
}

// pausable is the server's end of a route. What the server has sent waits while the lock is held.
type pausable struct {
	net.Conn
	paused *sync.RWMutex
}

// Read implements net.Conn.
func (m pausable) Read(p []byte) (int, error) {
	n, err := m.Conn.Read(p)
	m.paused.RLock()
	defer m.paused.RUnlock()
	return n, err
}

// wakePaused calls wake while the other servers hear nothing from this one. After its success no route can pause again.
func (r *routes) wakePaused(wake func() error) error {
	r.paused.Lock()
	defer r.paused.Unlock()
	err := wake()
	r.awake.Store(err == nil)
	return err
}

// drop closes the routes to the members for which gone returns true.
func (r *routes) drop(gone func(member string) bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for conn, member := range r.open {
		if gone(member) {
			relay.Disconnect(conn)
		}
	}
}
