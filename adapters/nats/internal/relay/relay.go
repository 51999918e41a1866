package relay

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"time"
)

// Relay connects the adapter of this member to its server, and to the adapters of the other members.
type Relay struct {
	listener  net.Listener
	secret    string
	greetings greetings
	waiting   map[string]chan net.Conn // by request; each holds at most one connection on which the adapter waits
	waitingMu sync.Mutex               // guards replacing a connection in waiting

	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	running sync.WaitGroup
}

// Timeout is how long a new connection may take to send its first line, and how long Serve waits for the adapter.
const Timeout = 5 * time.Second

// maxSilence is how long the relay waits for the next bytes of another member. A NATS server pings every 2 seconds.
const maxSilence = 10 * time.Second

// The services that the adapter offers to its server; see [Await] and [Relay.Take].
const (
	Consumers = "consumers"
	Profiles  = "profiles"
)

const (
	maxLine = 256 // the bytes of a first line

	requestDial = "dial "
	requestWait = "wait"
	answerReady = "ready"
)

// New returns a relay that accepts connections after Start.
func New() (*Relay, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, fmt.Errorf("relay: %w", err)
	}
	return NewOn(listener), nil
}

// NewOn works like New with a loopback port that is already open. Close closes it.
func NewOn(listener net.Listener) *Relay {
	r := &Relay{listener: listener, secret: rand.Text(), waiting: map[string]chan net.Conn{}}
	for _, request := range []string{requestWait, Consumers, Profiles} {
		r.waiting[request] = make(chan net.Conn, 1)
	}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	return r
}

// Setting returns the relay's address and secret, as the value of the adapter's setting relay.
func (r *Relay) Setting() string { return r.listener.Addr().String() + " " + r.secret }

// Start accepts the adapter's connections until Close. The function link connects to another member, which passes its end of
// the connection to Serve.
func (r *Relay) Start(link func(ctx context.Context, member string) (net.Conn, error)) {
	handle := func(conn net.Conn) { r.handle(conn, link) }
	r.running.Go(func() { r.accept(r.listener, handle) })
	address, supported := localAddress(r.secret)
	if _, isTCP := r.listener.(*net.TCPListener); !isTCP || !supported {
		return
	}
	if local, err := net.Listen("unix", address); err == nil { // otherwise the routes use the port
		context.AfterFunc(r.ctx, func() { _ = local.Close() })
		r.running.Go(func() { r.accept(local, handle) })
	}
}

// accept handles each connection of a listener in a goroutine, until Close.
func (r *Relay) accept(listener net.Listener, handle func(net.Conn)) {
	defer r.greetings.closeAll()
	for {
		conn, err := listener.Accept()
		if err == nil {
			r.greetings.add(conn)
			r.running.Go(func() { handle(conn) })
			continue
		}
		select { // perhaps the process has too many open files
		case <-time.After(50 * time.Millisecond):
		case <-r.ctx.Done():
			return
		}
	}
}

// Close ends all connections of the adapter. It may be called again.
func (r *Relay) Close() error {
	if r.ctx.Err() != nil {
		return nil
	}
	r.cancel()
	err := r.listener.Close()
	r.running.Wait()
	for _, waiting := range r.waiting {
		closeWaiting(waiting)
	}
	return err
}

// Serve gives the adapter a connection that another member has opened. It returns when the connection has ended.
func (r *Relay) Serve(opened net.Conn) {
	link := memberEnd{opened}
	defer link.Close()
	select {
	case conn := <-r.waiting[requestWait]:
		r.connect(conn, link)
	case <-time.After(Timeout): // this member has no adapter at the moment
	case <-r.ctx.Done():
	}
}

// Take waits for a connection to a service of the adapter, which may have ended since. The caller must close it.
func (r *Relay) Take(ctx context.Context, service string) (net.Conn, error) {
	select {
	case conn := <-r.waiting[service]:
		_, _ = fmt.Fprintln(conn, answerReady) // if it fails, so does the caller's request
		return conn, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-r.ctx.Done():
		return nil, net.ErrClosed
	}
}

// handle serves one connection of the adapter.
func (r *Relay) handle(conn net.Conn, link func(ctx context.Context, member string) (net.Conn, error)) {
	_ = conn.SetDeadline(time.Now().Add(Timeout)) // fails only when the connection has ended
	line, err := ReadLine(conn)
	r.greetings.remove(conn)
	secret, request, _ := strings.Cut(line, " ")
	if err != nil || subtle.ConstantTimeCompare([]byte(secret), []byte(r.secret)) == 0 || conn.SetDeadline(time.Time{}) != nil {
		_ = conn.Close()
		return
	}
	if waiting := r.waiting[request]; waiting != nil {
		r.park(conn, waiting)
		return
	}
	defer conn.Close()
	member, dials := strings.CutPrefix(request, requestDial)
	if !dials {
		_, _ = fmt.Fprintln(conn, "the request is unknown") // the adapter may have gone
		return
	}
	other, err := link(r.ctx, member)
	if err != nil {
		_, _ = fmt.Fprintln(conn, oneLine(err)) // the adapter may have gone
		return
	}
	r.connect(conn, memberEnd{other})
}

// park keeps a connection until it is needed. It replaces one that an earlier process of the adapter has left.
func (r *Relay) park(conn net.Conn, waiting chan net.Conn) {
	r.waitingMu.Lock()
	defer r.waitingMu.Unlock()
	closeWaiting(waiting)
	waiting <- conn
}

// closeWaiting closes the connection that waits, if there is one.
func closeWaiting(waiting <-chan net.Conn) {
	select {
	case conn := <-waiting:
		_ = conn.Close()
	default:
	}
}

// connect tells the adapter that the connection is ready, and copies until one side ends it.
func (r *Relay) connect(adapter net.Conn, other memberEnd) {
	conn := acceptHandover(adapter)
	end := func() { _, _ = conn.Close(), other.Close() }
	defer context.AfterFunc(r.ctx, end)()
	if _, err := fmt.Fprintln(conn, answerReady); err != nil {
		end()
		return
	}
	Splice(conn, other)
}

// memberEnd is the relay's connection to another member. A read fails when that member has fallen silent. While a write
// to that member blocks, the relay cannot see that nats-server has closed the route.
type memberEnd struct{ net.Conn }

func (e memberEnd) Read(p []byte) (int, error) {
	_ = e.SetReadDeadline(time.Now().Add(maxSilence)) // fails only when the connection has ended
	return e.Conn.Read(p)
}

// Close skips the last message of TLS, for which a silent member may have no room.
func (e memberEnd) Close() error {
	if secure, ok := e.Conn.(interface{ NetConn() net.Conn }); ok {
		return secure.NetConn().Close()
	}
	return e.Conn.Close()
}

// Splice copies between two connections in both directions until one of them ends, and closes both.
func Splice(a, b io.ReadWriteCloser) {
	var copying sync.WaitGroup
	copying.Go(func() {
		_, _ = io.Copy(a, b) // an error ends the connection too
		_, _ = a.Close(), b.Close()
	})
	_, _ = io.Copy(b, a)
	_, _ = a.Close(), b.Close()
	copying.Wait()
}

func oneLine(err error) string { return strings.ReplaceAll(err.Error(), "\n", " ") }

// ReadLine reads one short line. It consumes no byte after the line.
func ReadLine(r io.Reader) (string, error) {
	var line []byte
	for b := make([]byte, 1); len(line) < maxLine; {
		if _, err := io.ReadFull(r, b); err != nil {
			return "", err
		}
		if b[0] == '\n' {
			return string(line), nil
		}
		line = append(line, b[0])
	}
	return "", errors.New("the first line is too long")
}
