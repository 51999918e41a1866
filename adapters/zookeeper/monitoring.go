package zookeeper

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper/internal/monitor"
	"github.com/grove-coordination/grove/adapters/zookeeper/internal/stats"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// Protocol is the version of ZooKeeper whose protocol is spoken. Clients and monitors look for it.
const Protocol = monitor.Protocol

// CheckWords reports whether a list is good for Config.Words: names of four-letter words, or "*" for all that there are.
func CheckWords(list []string) error { return monitor.CheckWords(list) }

// DefaultWords returns the four-letter words that only read and make no list. Every client may send a word, and a list of a
// million watches takes half a gigabyte.
func DefaultWords() []string { return monitor.DefaultWords() }

// Answers reports whether a server with this configuration answers a four-letter word.
func (c Config) Answers(word string) bool { return c.whitelist()[word] }

func (c Config) whitelist() monitor.Whitelist {
	return monitor.NewWhitelist(monitor.WhitelistConfig{
		Words: c.Words, RequiresLogin: len(c.Require) > 0, ReadOnly: c.ReadOnly, HasDataDir: c.About.DataDir != "",
	})
}

// AdminServer answers the commands of Apache ZooKeeper's AdminServer, which monitoring programs read over HTTP. It answers
// for the Servers of one process. Names and values are ZooKeeper's. It has no commands that change something or that
// describe a Java machine.
type AdminServer struct {
	Plain, Secure *Server // at least one of them is not nil
}

// Commands returns the names of all commands.
func (AdminServer) Commands() []string { return monitor.Commands() }

// Answer returns the values of a command. The command may have its short name, such as mntr for monitor. The error says why
// there is no answer, in ZooKeeper's words where it has some.
func (a AdminServer) Answer(ctx context.Context, host sdk.Host, name string) (map[string]any, error) {
	return a.admin().Answer(ctx, host, name)
}

// Numbers returns those values of the command monitor that are numbers, or nil while the host does not serve.
func (a AdminServer) Numbers(ctx context.Context, host sdk.Host) map[string]float64 {
	return a.admin().Numbers(ctx, host)
}

// Top counts what clients do for a while, or until ctx ends. Counting paths slows each request a little, so the Servers
// count them only during a call with withPaths.
func (a AdminServer) Top(ctx context.Context, during time.Duration, withPaths bool) Top {
	return a.admin().Top(ctx, during, withPaths)
}

func (a AdminServer) admin() (admin monitor.Admin) {
	if a.Plain != nil {
		admin.Plain = a.Plain.monitor
	}
	if a.Secure != nil {
		admin.Secure = a.Secure.monitor
	}
	return admin
}

// newMonitor returns the monitor that reports on a Server.
func newMonitor(s *Server) *monitor.Monitor {
	c := &s.cfg
	var directory func() monitor.Directory
	if c.Directory != nil {
		directory = func() monitor.Directory { return monitor.Directory(c.Directory()) }
	}
	return monitor.New(monitor.Config{
		Words: c.whitelist(), Timeout: c.HandshakeTimeout, TLS: c.TLS != nil, ReadOnly: c.ReadOnly,
		MaxConnections: c.MaxConnections, MaxPerAddress: c.MaxPerAddress, About: monitor.About(c.About), Directory: directory,
	}, monitoredPort{s}, &s.stats)
}

// monitoredPort implements monitor.Port, without adding exported methods to Server.
type monitoredPort struct{ s *Server }

func (p monitoredPort) Listening() (address string, since time.Time) {
	p.s.mu.Lock()
	defer p.s.mu.Unlock()
	return p.s.where, p.s.since
}

func (p monitoredPort) Connections() (list []*stats.Conn) {
	p.s.mu.Lock()
	for c, active := range p.s.conns {
		if active {
			list = append(list, c.stats)
		}
	}
	p.s.mu.Unlock()
	slices.SortFunc(list, func(a, b *stats.Conn) int { return a.Opened.Compare(b.Opened) })
	return list
}

// spelled is the four-letter word that a connection began with: as the length of a frame it is far over the limit.
func spelled(err error) (text string, ok bool) {
	frame := new(wire.FrameError)
	if !errors.As(err, &frame) {
		return "", false
	}
	text = string(binary.BigEndian.AppendUint32(nil, uint32(frame.Length)))
	return text, monitor.IsWord(text)
}

// errWord is why a connection ends that asked a four-letter word.
var errWord = errors.New("answered a four-letter word")

// lingerTime is how long a client may take to close after the answer. Closing first would throw away what it has not read
// yet, when it has sent more than the word, such as a line end.
const lingerTime = time.Second

// answer says what a four-letter word asks for. It never returns nil.
func (c *conn) answer(ctx context.Context, host sdk.Host, text string) error {
	reply := c.server.monitor.Answer(ctx, host, text, c.stats)
	c.server.retire(c)
	c.out.encoded.Note(sdk.ForReply, 2*len(reply)) // the text and its bytes
	if err := c.out.send([]byte(reply)); err != nil {
		return fmt.Errorf("%s: %w", text, err)
	}
	c.out.encoded.Note(sdk.ForReply, 0)
	if half, ok := c.socket.(interface{ CloseWrite() error }); ok && half.CloseWrite() == nil {
		_ = c.socket.SetReadDeadline(time.Now().Add(lingerTime))
		_, _ = io.CopyN(io.Discard, c.socket, int64(c.server.cfg.FrameLimit))
	}
	return fmt.Errorf("%w: %s", errWord, text)
}

// retire leaves a connection out of the reports to come.
func (s *Server) retire(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.conns != nil {
		s.conns[c] = false
	}
}

// Meter is a number that goes up, or up and down. The gauges and counters of a Prometheus client are Meters. Add may
// be called by many goroutines at once.
type Meter interface {
	Add(delta float64)
}

// Observer takes single values. The histograms and summaries of a Prometheus client are Observers. Observe may be
// called by many goroutines at once.
type Observer interface {
	Observe(value float64)
}

// Timer takes how long several requests took together, and how long the last of them took. Took may be called by many
// goroutines at once.
type Timer interface {
	Took(requests int, together, last time.Duration)
}

// Metrics are what a Server counts; what is nil is not counted. Packets are requests, replies and events, the
// handshake left out.
type Metrics struct {
	Connections Meter    // open now
	Received    Meter    // packets, ever
	Sent        Meter    // packets, ever
	Refused     Meter    // connections over a limit, ever
	Malformed   Meter    // connections closed for what nobody can read, ever
	Slow        Meter    // connections closed because the client did not read, ever
	Reads       Timer    // from the arrival of a request to its reply: requests that write nothing
	Writes      Timer    // the same of requests that write
	Latency     Observer // seconds from the arrival of a request to its reply: a sample, one of each batch of replies
}

// withDefaults fills in what nobody reads.
func (m Metrics) withDefaults() Metrics {
	for _, meter := range []*Meter{&m.Connections, &m.Received, &m.Sent, &m.Refused, &m.Malformed, &m.Slow} {
		if *meter == nil {
			*meter = unread{}
		}
	}
	if m.Latency == nil {
		m.Latency = unread{}
	}
	for _, timer := range []*Timer{&m.Reads, &m.Writes} {
		if *timer == nil {
			*timer = unread{}
		}
	}
	return m
}

func (m *Metrics) observe(b *stats.Batch) {
	if n := &b.Reads; n.Count > 0 {
		m.Reads.Took(n.Count, n.Sum, n.Last)
	}
	if n := &b.Writes; n.Count > 0 {
		m.Writes.Took(n.Count, n.Sum, n.Last)
	}
	if b.Reads.Count+b.Writes.Count > 0 {
		m.Latency.Observe(b.Last.Seconds())
	}
}

type unread struct{}

func (unread) Add(float64)                            {}
func (unread) Observe(float64)                        {}
func (unread) Took(int, time.Duration, time.Duration) {}
