package client

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc/peer"

	"github.com/grove-coordination/grove/adapters/internal/clientip"
	"github.com/grove-coordination/grove/adapters/internal/share"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/budget"
)

// The sizes in bytes with which a client's memory is estimated.
const (
	// Small is the size up to which a request or a reply never waits.
	Small = 60 << 10

	connectionBytes = 32 << 10 // goroutines and buffers
	callBytes       = 10 << 10 // goroutines and headers
)

// writeStep limits the bytes of one write to a connection.
const writeStep = 32 << 10

// What the writes of one client may have in flight. Another client's write shares the log with no more than this.
const (
	maxWrites = 256
	// MaxWriteBytes limits their new and previous values.
	MaxWriteBytes = 4 << 20
)

// Clients has all clients of a frontend.
type Clients struct {
	budget                *budget.Budget
	log                   *slog.Logger
	accounts              sync.Map       // has the *budget.Account of each connection as a key
	lasting               *share.Counter // see Call.Lasts
	refused, disconnected atomic.Int64

	Received, Sent atomic.Uint64 // bytes of all connections
}

// New returns the clients for a budget, which the caller runs.
func New(memory *budget.Budget, log *slog.Logger) *Clients {
	return &Clients{budget: memory, log: log, lasting: newLasting(memory)}
}

// Metrics returns the memory in use, and how often clients have met a limit.
func (all *Clients) Metrics() []sdk.Metric {
	limited := func(result string, count *atomic.Int64) sdk.Metric {
		return sdk.Metric{Name: "etcd_limited_total", Labels: map[string]string{"result": result}, Value: float64(count.Load())}
	}
	metrics := []sdk.Metric{limited("refused", &all.refused), limited("disconnected", &all.disconnected)}
	for use := range sdk.ForState + 1 {
		labels, held := map[string]string{"use": use.String()}, int64(0)
		for account := range all.accounts.Range {
			held += account.(*budget.Account).Held(use)
		}
		metrics = append(metrics, sdk.Metric{Name: "etcd_client_bytes", Labels: labels, Value: float64(held)})
	}
	return metrics
}

// Client is one connection. Many goroutines may use it at once.
type Client struct {
	// Writes counts the client's writes in flight, and WriteBytes their values.
	Writes, WriteBytes *semaphore.Weighted

	Address     string // without the port
	Certificate Certificate

	all               *Clients
	account           *budget.Account
	kept              tally // the connection, calls, watchers and small requests
	unread            tally // small replies
	blocked           tally // the buffers of streams that the client does not read
	requests, replies room
}

// SetUser makes the client's memory count against the user of its newest call.
func (c *Client) SetUser(user string) { c.account.SetUser(user) }

// Certificate has the names in the verified certificate of a client. They are "" without one.
type Certificate struct{ Subject, CommonName string }

// CertificateOf returns that of the connection of a request, also before its call has begun.
func CertificateOf(ctx context.Context) Certificate {
	from, _ := peer.FromContext(ctx)
	return from.Addr.(address).client.Certificate
}

// Admit returns a connection that is a client until it is closed. Its remote address leads to the client; see [Begin].
func (all *Clients) Admit(raw net.Conn, certificate Certificate) net.Conn {
	remote := raw.RemoteAddr()
	host := clientip.Of(remote.String())
	account := all.budget.Open(host, func(why error) {
		all.disconnected.Add(1)
		all.log.Warn("one of etcd's clients is disconnected", "remote", remote.String(), "reason", why)
		go raw.Close() // TLS may wait to say goodbye
	})
	all.accounts.Store(account, nil)
	share := all.budget.ClientLimit() / 4
	c := &Client{
		Writes: semaphore.NewWeighted(maxWrites), WriteBytes: semaphore.NewWeighted(MaxWriteBytes),
		Address: host, Certificate: certificate, all: all, account: account,
		requests: newRoom(account, share), replies: newRoom(account, share),
		kept:    tally{use: sdk.ForState, hold: account.Hold()},
		unread:  tally{use: sdk.ForReply, hold: account.Hold()},
		blocked: tally{use: sdk.ForReply, hold: account.Hold()},
	}
	c.kept.add(connectionBytes)
	return conn{raw, address{remote, c}}
}

// conn is the connection of a client.
type conn struct {
	net.Conn
	remote address
}

// address is the only value that gRPC hands from a connection to its calls.
type address struct {
	net.Addr
	client *Client
}

func (c conn) RemoteAddr() net.Addr { return c.remote }

func (c conn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.remote.client.all.Received.Add(uint64(n))
	return n, err
}

// Write writes in steps, so that the budget sees a client read a large reply.
func (c conn) Write(p []byte) (written int, err error) {
	for step := range slices.Chunk(p, writeStep) {
		n, err := c.Conn.Write(step)
		c.remote.client.account.Sent(n)
		c.remote.client.all.Sent.Add(uint64(n))
		if written += n; err != nil {
			return written, err
		}
	}
	return written, nil
}

func (c conn) Close() error {
	c.remote.client.account.Close()
	c.remote.client.all.accounts.Delete(c.remote.client.account)
	return c.Conn.Close()
}

// tally adds up many small pieces of memory, each of which the budget would round down to nothing.
type tally struct {
	use   sdk.MemoryUse
	bytes atomic.Int64

	mu   sync.Mutex // guards hold, and changes of bytes
	hold *budget.Hold
}

func (t *tally) add(bytes int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.hold.Note(t.use, int(t.bytes.Add(int64(bytes))))
}
