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

// Relay connects the adapter of this member to the adapters of the other members.
type Relay struct {
	listener  net.Listener
	secret    string
	waiting   chan net.Conn // holds at most one connection, on which the adapter waits for another member
	waitingMu sync.Mutex    // guards replacing the connection in waiting

	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	running sync.WaitGroup
}

// Timeout is how long a new connection may take to send its first line, and how long Serve waits for the adapter.
const Timeout = 5 * time.Second

const (
	maxLine = 256 // the bytes of a first line

	requestDial = "dial "
	requestWait = "wait"
	requestForm = "form"
	answerReady = "ready"
)

// New returns a relay that accepts connections after Start.
func New() (*Relay, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, fmt.Errorf("relay: %w", err)
	}
	r := &Relay{listener: listener, secret: rand.Text(), waiting: make(chan net.Conn, 1)}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	return r, nil
}

// Setting returns the relay's address and secret, as the value of the adapter's setting relay.
func (r *Relay) Setting() string { return r.listener.Addr().String() + " " + r.secret }

// Start accepts the adapter's connections until Close. The function link connects to another member, which passes its end of
// the connection to Serve. The function mayForm returns why the members cannot form a NATS cluster yet, or nil.
func (r *Relay) Start(link func(ctx context.Context, member string) (net.Conn, error), mayForm func() error) {
	r.running.Go(func() {
		for {
			conn, err := r.listener.Accept()
			if err == nil {
				r.running.Go(func() { r.handle(conn, link, mayForm) })
				continue
			}
			select { // perhaps the process has too many open files
			case <-time.After(50 * time.Millisecond):
			case <-r.ctx.Done():
				return
			}
		}
	})
}

// Close ends all connections of the adapter. It may be called again.
func (r *Relay) Close() error {
	if r.ctx.Err() != nil {
		return nil
	}
	r.cancel()
	err := r.listener.Close()
	r.running.Wait()
	select {
	case conn := <-r.waiting:
		_ = conn.Close()
	default:
	}
	return err
}

// Serve gives the adapter a connection that another member has opened. It returns when the connection has ended.
func (r *Relay) Serve(link net.Conn) {
	defer link.Close()
	select {
	case conn := <-r.waiting:
		r.connect(conn, link)
	case <-time.After(Timeout): // this member has no adapter at the moment
	case <-r.ctx.Done():
	}
}

// handle serves one connection of the adapter.
func (r *Relay) handle(conn net.Conn, link func(ctx context.Context, member string) (net.Conn, error), mayForm func() error) {
	_ = conn.SetDeadline(time.Now().Add(Timeout)) // fails only when the connection has ended
	line, err := ReadLine(conn)
	secret, request, _ := strings.Cut(line, " ")
	if err != nil || subtle.ConstantTimeCompare([]byte(secret), []byte(r.secret)) == 0 || conn.SetDeadline(time.Time{}) != nil {
		_ = conn.Close()
		return
	}
	if request == requestForm {
		defer conn.Close()
		answer := answerReady
		if err := mayForm(); err != nil {
			answer = oneLine(err)
		}
		_, _ = fmt.Fprintln(conn, answer) // the adapter may have gone
		return
	}
	member, dials := strings.CutPrefix(request, requestDial)
	if !dials {
		r.park(conn)
		return
	}
	defer conn.Close()
	other, err := link(r.ctx, member)
	if err != nil {
		_, _ = fmt.Fprintln(conn, oneLine(err)) // the adapter may have gone
		return
	}
	defer other.Close()
	r.connect(conn, other)
}

// park keeps a connection until another member needs it. It replaces one that an earlier process of the adapter has left.
func (r *Relay) park(conn net.Conn) {
	r.waitingMu.Lock()
	defer r.waitingMu.Unlock()
	select {
	case old := <-r.waiting:
		_ = old.Close()
	default:
	}
	r.waiting <- conn
}

// connect tells the adapter that the connection is ready, and copies until one side ends it.
func (r *Relay) connect(conn, other net.Conn) {
	defer context.AfterFunc(r.ctx, func() { _ = conn.Close(); _ = other.Close() })()
	if _, err := fmt.Fprintln(conn, answerReady); err != nil {
		_ = conn.Close()
		return
	}
	Splice(conn, other)
}

// Splice copies between two connections in both directions until one of them ends, and closes both.
func Splice(a, b net.Conn) {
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
