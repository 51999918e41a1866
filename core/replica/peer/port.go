package peer

import (
	"context"
	"crypto/tls"
	"fmt"
	"iter"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/internal/histogram"
	"github.com/grove-coordination/grove/core/replica/internal/hosts"
	"github.com/grove-coordination/grove/core/replica/question"
	"github.com/grove-coordination/grove/core/replica/raftlog"
	"github.com/grove-coordination/grove/core/state/feature"
)

// Dialer connects to other nodes. A listener that implements it, such as that of a simulated network, is used for outgoing
// connections too.
type Dialer interface {
	DialContext(ctx context.Context, network, address string) (net.Conn, error)
}

var _ Dialer = (*net.Dialer)(nil)

// Handlers serve the connections that are not raft's. Several run at once.
type Handlers struct {
	Forward  func(*FollowerStream)                      // serves a follower's forwarding stream until it ends
	Answer   func(ctx context.Context, r Request) Reply // answers a request; ctx ends after answerTimeout, or with the port
	Snapshot func(*SnapshotRequest)                     // sends a snapshot
	Link     func(net.Conn)                             // serves a link until it ends; nil: links are closed
	Calls    question.Handlers                          // answer Port.Call

	// Entries returns the intact entries of this node from an index on, for Port.EntriesAt; nil: it has none.
	Entries func(from uint64) iter.Seq[*raft.Log]

	// Confirm confirms the report of a follower, which it may not keep. An error, or nil, closes the report stream.
	Confirm func(ctx context.Context, from string, term uint64, report []byte) (Confirmation, error)

	// Question answers Questions.Ask, and may not keep the question. An error closes the stream. Nil refuses all such streams.
	Question func(ctx context.Context, from string, term uint64, question []byte) ([]byte, error)
}

// Port is a node's connection to the other nodes: a listener, and outgoing connections of the same kinds.
type Port struct {
	listener net.Listener
	dialer   Dialer
	hosts    *hosts.Cache // nil if the listener is the dialer, which has its own names
	pods     *hosts.Cache // the answers of the API server; nil without LocatePods
	tls      *tls.Config  // nil: plain
	handlers Handlers
	logger   *raftlog.Logger

	cluster     atomic.Uint64                         // set by SetCluster
	transport   atomic.Pointer[Transport]             // serves append streams; set by NewTransport
	directory   atomic.Pointer[Directory]             // set by SetDirectory
	retired     atomic.Pointer[func(cluster.ID) bool] // set by SetRetired
	raftConns   chan net.Conn                         // accepted connections of raft
	raftAllowed chan struct{}                         // closed by AllowRaft
	accepting   sync.Once                             // starts accept
	onlyEntries atomic.Bool                           // see ServeOnlyEntries
	stranger    atomic.Pointer[stranger]              // see LastStranger
	traffic     sync.Map                              // from the id of a member to *Traffic
	lastStall   atomic.Pointer[stall]                 // nil before the first
	releases    releases
	idleCalls   idleCalls

	notesCallers atomic.Bool               // see NoteCallers
	caller       atomic.Pointer[Caller]    // see LastCaller
	rollCall     atomic.Pointer[time.Time] // see RollCalledWithin
	started      context.Context           // ends with Start, or with Close
	start        context.CancelFunc

	ctx    context.Context // ends with Close
	cancel context.CancelFunc

	mu    sync.Mutex           // guards conns
	conns map[*portConn]string // with the id of the member at the other end; "" until that is known

	running sync.WaitGroup // accept, that of KeepHosts, and one for each connection until raft takes it
}

// NewPort makes a port that sends requests, and accepts nothing before Start. Close closes the listener.
func NewPort(listener net.Listener, config *tls.Config, handlers Handlers, logger *raftlog.Logger) *Port {
	p := &Port{
		listener: listener, dialer: new(net.Dialer), tls: config, handlers: handlers, logger: logger,
		raftConns: make(chan net.Conn), raftAllowed: make(chan struct{}), conns: make(map[*portConn]string),
	}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	p.started, p.start = context.WithCancel(p.ctx)
	if d, ok := listener.(Dialer); ok {
		p.dialer = d
	} else {
		p.hosts = hosts.New(p.ctx, hosts.System)
	}
	return p
}

// Addr is the address on which the port listens.
func (p *Port) Addr() string { return p.listener.Addr().String() }

// SetCluster sets the id that connections begin with. It is not called after Start and AllowRaft.
func (p *Port) SetCluster(id cluster.ID) { p.cluster.Store(uint64(id)) }

// Cluster returns the id that connections begin with.
func (p *Port) Cluster() cluster.ID { return cluster.ID(p.cluster.Load()) }

// MayBelongTo reports whether this node belongs to a cluster, or has no data and may turn out to belong to it.
func (p *Port) MayBelongTo(id cluster.ID) bool {
	undecided := !p.RaftAllowed()
	return id == p.Cluster() || undecided && (p.Cluster() == 0 || id.Fits(p.Cluster()) || id != 0 && id == p.LastCaller().Cluster)
}

// Start accepts connections.
func (p *Port) Start() {
	p.onlyEntries.Store(false)
	p.start()
	p.AcceptEarly()
}

// AllowRaft lets raft's connections in; until then they are closed. A node without data calls it once it knows whether it
// is part of a new cluster or returns to an old one. It is called once.
func (p *Port) AllowRaft() { close(p.raftAllowed) }

// RaftAllowed reports whether AllowRaft was called.
func (p *Port) RaftAllowed() bool {
	select {
	case <-p.raftAllowed:
		return true
	default:
		return false
	}
}

func (p *Port) accept() {
	for {
		conn, err := p.listener.Accept()
		if err == nil {
			p.running.Go(func() { p.serve(p.track(conn)) })
			continue
		}
		select { // perhaps the process has too many open files
		case <-time.After(50 * time.Millisecond):
		case <-p.ctx.Done():
			return
		}
	}
}

// portConn is a connection that the port closes when it is closed.
type portConn struct {
	net.Conn
	port    *Port
	traffic atomic.Pointer[Traffic] // nil until the other end is known
}

func (p *Port) track(conn net.Conn) *portConn {
	if _, isSocket := conn.(*net.TCPConn); isSocket {
		conn = newPolledConn(conn)
	}
	c := &portConn{Conn: conn, port: p}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ctx.Err() != nil {
		_ = conn.Close()
	} else {
		p.conns[c] = ""
	}
	return c
}

// Close implements net.Conn.
func (c *portConn) Close() error {
	c.port.mu.Lock()
	delete(c.port.conns, c)
	c.port.mu.Unlock()
	return c.Conn.Close()
}

// closeConnectionsWith closes the connections that have a member at their other end.
func (p *Port) closeConnectionsWith(member string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for c, id := range p.conns {
		if id == member {
			_ = c.Conn.Close()
		}
	}
}

// Close closes the listener and every connection, and waits for the goroutines that serve connections. Raft's connections
// have goroutines of raft.
func (p *Port) Close() error {
	p.cancel()
	err := p.listener.Close()
	p.mu.Lock()
	for c := range p.conns {
		_ = c.Conn.Close()
	}
	clear(p.conns)
	p.mu.Unlock()
	p.accepting.Do(func() {}) // a timer may call AcceptEarly at this moment
	p.running.Wait()
	if p.hosts != nil {
		p.hosts.Wait()
	}
	if p.pods != nil {
		p.pods.Wait()
	}
	return err
}

// serve learns what an accepted connection is for and hands it over.
func (p *Port) serve(raw *portConn) {
	conn := net.Conn(raw)
	if p.tls != nil {
		conn = tls.Server(raw, p.tls)
	}
	_ = conn.SetDeadline(time.Now().Add(greetTimeout)) // fails only when the connection has ended
	kind, err := p.readGreeting(conn)
	switch {
	case err != nil:
		p.warnUnknown(conn, err)
		_ = raw.Close()
	case kind != kindEntries && p.onlyEntries.Load():
		_ = raw.Close()
	case kind == kindRaft || kind == kindAppends: // without names, the sender could count this node for another
		p.warnUnknown(conn, ErrOldRelease)
		_ = raw.Close()
	case kind == kindRequest:
		p.serveRequestOrNames(conn)
	case kind != kindEntries && !p.awaitStart():
		_ = raw.Close()
	default:
		p.handOver(conn, kind)
	}
}

// serveRequestOrNames serves a connection that begins with a request, which may be the greeting of a named connection.
func (p *Port) serveRequestOrNames(conn net.Conn) {
	r, err := readRequest(conn)
	switch {
	case err != nil:
		p.warnUnknown(conn, err)
	case p.isCaller(r):
		p.readCaller(conn, r)
	case p.mayBeRollCall(r):
		if _, ok := p.acceptNames(conn, r); ok {
			p.serveRequest(conn)
		}
	case r.Kind == RequestJoin && !p.hasStarted():
		_, _ = conn.Write(appendReply(nil, Reply{Kind: NotLeader})) // the sender asks again in any case
	case !asksAnyLevel(r) && !p.awaitStart():
	case !hasNames(r):
		p.answer(conn, r)
	default:
		if kind, ok := p.acceptNames(conn, r); ok {
			p.countFor(r.Member.Addr, conn)
			p.noteCaller(r.Member.Addr, conn)
			p.handOver(conn, kind)
			return
		}
	}
	_ = conn.Close()
}

// handOver gives a connection whose greeting was accepted to the code that serves its kind.
func (p *Port) handOver(conn net.Conn, kind byte) {
	switch kind {
	case kindForward:
		p.serveForward(conn)
	case kindAppends:
		p.serveAppends(conn)
	case kindRequest:
		p.serveRequest(conn)
	case kindReports:
		p.serveReports(conn)
	case kindSnapshot:
		p.serveSnapshot(conn)
	case kindLink:
		p.serveLink(conn)
	case kindEntries:
		serveEntries(conn, p.handlers.Entries)
	default:
		p.giveToRaft(conn)
	}
}

func (p *Port) giveToRaft(conn net.Conn) {
	if !p.RaftAllowed() || conn.SetDeadline(time.Time{}) != nil {
		_ = conn.Close()
		return
	}
	select {
	case p.raftConns <- p.receiving(conn):
	case <-p.ctx.Done():
		_ = conn.Close()
	}
}

func (p *Port) serveForward(conn net.Conn) {
	defer conn.Close()
	s, err := readHello(conn)
	if err != nil {
		p.warnUnknown(conn, err)
		return
	}
	p.handlers.Forward(s)
}

func (p *Port) serveRequest(conn net.Conn) {
	defer conn.Close()
	r, err := readRequest(conn)
	if err != nil {
		p.warnUnknown(conn, err)
		return
	}
	if r.Kind == RequestCharter {
		p.rollCall.Store(new(time.Now()))
	}
	if p.awaitStart() {
		p.answer(conn, r)
	}
}

// answer has the handler answer a request, and sends the reply.
func (p *Port) answer(conn net.Conn, r Request) {
	// A founder asks for the state with a provisional id until it learns the real id. The greeting catches other clusters.
	provisional := r.Kind == RequestState && r.Cluster.Fits(p.Cluster())
	if r.Cluster != 0 && !p.MayBelongTo(r.Cluster) && !provisional {
		p.warnOtherCluster(conn, r.Cluster)
	}
	reply := p.replyTo(r)
	_ = conn.SetDeadline(time.Now().Add(greetTimeout))
	_, _ = conn.Write(appendReply(nil, reply)) // when this fails the other node sees the end, and asks again
}

func (p *Port) replyTo(r Request) Reply {
	if asksAnyLevel(r) {
		return Reply{Kind: Done, Value: feature.Newest}
	}
	ctx, cancel := context.WithTimeout(p.ctx, answerTimeout)
	defer cancel()
	reply := p.handlers.Answer(ctx, r)
	if reply.Kind != Refused && len(reply.Text) > cluster.MaxText {
		return Reply{Kind: Refused, Text: fmt.Sprintf("the reply has %d bytes, and the limit is %d", len(reply.Text), cluster.MaxText)}
	}
	return reply
}

// A link is a connection between the frontends of two nodes. The port writes its greeting, and they write the rest.

// LinkTo opens a link to a member. A member that takes no links closes it.
func (p *Port) LinkTo(ctx context.Context, to cluster.Member) (net.Conn, error) {
	return p.dial(ctx, kindLink, to, greetTimeout)
}

func (p *Port) serveLink(conn net.Conn) {
	defer conn.Close()
	if p.handlers.Link != nil && conn.SetDeadline(time.Time{}) == nil {
		p.handlers.Link(conn)
	}
}

// Traffic counts what passes between this node and another member. It lacks the connections without names.
type Traffic struct {
	Sent, Received atomic.Uint64      // bytes
	Failures       atomic.Uint64      // connections that could not be opened or written
	RoundTrips     *histogram.Counter // of heartbeats
}

// Traffic returns the counts of a member. It stores none for a stranger, because anybody can send a name.
func (p *Port) Traffic(id string) *Traffic {
	if known, ok := p.traffic.Load(id); ok {
		return known.(*Traffic)
	}
	fresh := &Traffic{RoundTrips: histogram.New(100*time.Microsecond, 16)}
	if d := p.directory.Load(); d == nil || !slices.ContainsFunc((*d).Members(), func(m cluster.Member) bool { return m.ID == id }) {
		return fresh
	}
	stored, _ := p.traffic.LoadOrStore(id, fresh)
	return stored.(*Traffic)
}

// Read implements net.Conn.
func (c *portConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if t := c.traffic.Load(); t != nil {
		t.Received.Add(uint64(n))
	}
	return n, err
}

// Write implements net.Conn.
func (c *portConn) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	if t := c.traffic.Load(); t != nil {
		if t.Sent.Add(uint64(n)); err != nil {
			t.Failures.Add(1)
		}
	}
	return n, err
}

// countFor makes a connection of the port count for a member.
func (p *Port) countFor(id string, conn net.Conn) {
	if secure, ok := conn.(*tls.Conn); ok {
		conn = secure.NetConn()
	}
	own, ok := conn.(*portConn)
	if !ok {
		return
	}
	own.traffic.Store(p.Traffic(id))
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, open := p.conns[own]; open {
		p.conns[own] = id
	}
}
