package zookeeper

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/adapters/internal/clientip"
	"github.com/grove-coordination/grove/adapters/zookeeper/internal/stats"
	"github.com/grove-coordination/grove/adapters/zookeeper/sasl"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// maxBatch is how many requests are submitted before their answers are looked at, however many more have arrived.
const maxBatch = 128

// conn is one client's connection, as its reader sees it.
type conn struct {
	server  *Server
	socket  net.Conn
	address string // of the client, without its port
	client  sdk.Client
	request sdk.Hold // the memory of a large request
	in      *readAhead
	pings   earlyPings
	source  source
	frames  *wire.Reader
	auth    authentication
	resumed bool // the client has returned to a session in which it has had answers
	out     outlet
	stats   *stats.Conn
	timeout time.Duration // of the session
	cover   cover
	givenUp atomic.Pointer[error] // see giveUp
	ended   atomic.Bool           // the reader has read the end of the connection

	greeted   atomic.Bool // the client has asked for a session
	dismissed atomic.Bool // see dismiss
	interrupt sync.Once   // wakes the reader for dismiss

	unconfirmed *sasl.Exchange // a login that is on its way to the session; see confirmSASL

	confirmer sdk.Confirmer // the session, or nil
	leave     func()        // the connection does not count any more; called once or more
}

func newConn(s *Server, socket net.Conn) *conn {
	counters := stats.NewConn(socket.RemoteAddr())
	from := clientip.Of(socket.RemoteAddr().String())
	in := newReadAhead(socket, &s.readAhead)
	c := &conn{
		server:  s,
		socket:  socket,
		address: from,
		in:      in,
		source:  source{socket: in, count: &counters.BytesIn},
		auth:    newAuthentication(&s.cfg, &s.accounts, from),
		out: outlet{
			socket: socket, atOnce: withoutWaiting(socket), timeout: s.cfg.WriteTimeout, metrics: &s.cfg.Metrics, stats: counters,
			logins: make(chan loginOutcome, 1), gone: make(chan struct{}), drained: make(chan struct{}),
		},
		stats: counters,
	}
	c.frames = wire.NewReader(&c.source, s.cfg.readLimit())
	return c
}

// serve runs the connection until it ends. The error says why it has ended, and is never nil.
func (c *conn) serve(ctx context.Context, host sdk.Host) error {
	wanted, stop := context.WithCancel(ctx)
	defer stop()
	c.out.wanted, c.out.stop = wanted, stop
	c.client = host.Admit(c.server.Name(), c.address, c.giveUp)
	defer c.client.Close()
	c.request = c.client.Hold()
	c.in.hold, _ = c.client.Hold().(spareHold)
	c.out.encoded, c.out.taken = c.client.Hold(), c.client.Hold()
	session, err := c.handshake(ctx, host)
	if err != nil {
		return err
	}
	c.confirmer, _ = session.(sdk.Confirmer)
	c.out.keeper.host, _ = host.(leveled)
	c.out.keeper.readOnly = session.Info().ReadOnly
	c.timeout = session.Info().Timeout
	c.out.maxWait = c.timeout
	letGo := sync.OnceFunc(func() {
		c.confirm()
		session.Close()
	})
	c.stats.SetSession(session)
	var written error
	var writer sync.WaitGroup
	writer.Add(1)
	c.out.open(session, &c.server.writers, func() {
		defer writer.Done()
		written = c.out.run(ctx, session)
		stop()
		if c.part(partTime) {
			close(c.out.gone)
			return // the reader does the rest
		}
		c.socket.Close()
		close(c.out.gone)
		letGo()
	})
	c.pings.in, c.pings.out, c.pings.interval = c.in, &c.out, c.timeout/looksPerTimeout
	if c.out.poller != nil {
		c.pings.session, _ = session.(pingAdmitter)
	}
	defer c.in.close()
	err = c.read(ctx, session)
	c.server.paceClose()
	c.out.startWriter()
	c.readLast(ctx, err)
	letGo()
	writer.Wait()
	if why := c.givenUp.Load(); why != nil {
		return *why
	}
	return fmt.Errorf("reader: %w; writer: %w", err, written)
}

// giveUp ends the connection of a client that holds memory too long. It does not wait, unlike Close of a socket with TLS.
func (c *conn) giveUp(why error) {
	c.givenUp.Store(&why)
	c.out.stop()
	socket := c.socket
	if secure, ok := socket.(*tls.Conn); ok {
		socket = secure.NetConn()
	}
	socket.Close()
}

// read decodes and submits requests. When it has submitted all requests that one read of the socket has returned, at most
// maxBatch, it writes the replies that are ready by then.
func (c *conn) read(ctx context.Context, session sdk.Session) error {
	var op sdk.Op
	var clock uint64 // when the batch came
	for batch := 1; ; batch++ {
		if c.dismissed.Load() && !c.frames.Buffered() {
			return c.sayGoodbye(ctx, session)
		}
		frame, err := c.nextFrame(session)
		if err != nil && c.dismissed.Load() && errors.Is(err, os.ErrDeadlineExceeded) {
			return c.sayGoodbye(ctx, session)
		}
		if err != nil {
			return err
		}
		if batch == 1 {
			clock = c.stats.Clock(time.Now())
		}
		next, err := c.submit(ctx, session, frame, clock, &op)
		if err != nil {
			return err
		}
		if requestSize(frame, &op) > keptBuffer {
			op = sdk.Op{}                            // it refers to the frame, and may have many parts
			c.request.Note(sdk.ForReply, len(frame)) // the buffer stays until the client has taken the replies
		} else if next == goOn && batch < maxBatch && c.frames.Buffered() {
			continue
		}
		if err := c.answerBatch(ctx, batch, clock, next); err != nil {
			return err
		}
		c.request.Note(sdk.ForReply, 0)
		batch = 0
	}
}

// answerBatch writes the replies that the session has ready. Then it does what the last request of the batch asks for: it
// waits for the reply, or reads no more requests.
func (c *conn) answerBatch(ctx context.Context, batch int, clock uint64, next sequel) error {
	c.stats.CountRequests(batch, clock)
	c.server.cfg.Metrics.Received.Add(float64(batch))
	if err := c.out.writeReplies(); err != nil {
		return err
	}
	c.server.writers.help()
	switch next {
	case awaitReply:
		return c.awaitLogin(ctx)
	case awaitKeeper:
		return c.awaitKeeper(ctx)
	case hangUp:
		return c.ignore()
	}
	return nil
}

// ignore reads on after the last request, so that the client's end is noticed and the last reply is not lost to
// requests that nobody read. The writer ends it by closing the socket.
func (c *conn) ignore() error {
	c.interrupt.Do(func() {}) // the last reply must get out also while the server drains
	if c.dismissed.Load() {
		_ = c.socket.SetReadDeadline(time.Now().Add(drainTime)) // if that fails, so does the read
	}
	if _, err := io.Copy(io.Discard, c.in); err != nil {
		return err
	}
	return errLast
}

// maxGreeting is the longest first frame of a client, in bytes; a handshake has 45.
const maxGreeting = 8 << 10

// source is what a connection is read from. It looks at the length of the first frame, so that thousands who begin a
// long one and never end it are told from clients at once, and hold nothing. The reader alone uses it.
type source struct {
	socket io.Reader
	head   [4]byte       // the length of the first frame
	have   int           // bytes of it
	err    error         // why nothing more is read
	count  *atomic.Int64 // of all bytes
}

// Read implements io.Reader.
func (s *source) Read(p []byte) (int, error) {
	if s.err != nil {
		return 0, s.err
	}
	n, err := s.socket.Read(p)
	s.count.Add(int64(n))
	if s.have < len(s.head) {
		s.look(p[:n])
	}
	return n, err
}

// look has the next Read fail when the first frame is too long for a handshake.
func (s *source) look(p []byte) {
	s.have += copy(s.head[s.have:], p)
	if length := int32(binary.BigEndian.Uint32(s.head[:])); s.have == len(s.head) && (length < 0 || length > maxGreeting) {
		s.err = &wire.FrameError{Length: length, Limit: maxGreeting}
	}
}

// The clients for C and Node.js set all their watches again in one request, however long it is. A server that refuses it
// makes them reconnect forever. So setWatches and setWatches2 may exceed Config.FrameLimit, within these limits.
const (
	maxWatchesFrame = 16 << 20 // bytes of such a request
	maxWatchesPaths = 1 << 18  // its paths; a request of the default limit can have as many, and each may cause an event

	requestHeaderSize = 8
	headerTimeout     = time.Second // for the header of a frame that is too long for any other request
)

// errWatchesLate ends a connection whose long request has not arrived within the session timeout.
var errWatchesLate = errors.New("a long request was not read within the session timeout")

func setsWatches(kind sdk.OpKind) bool { return kind == sdk.OpSetWatches || kind == sdk.OpSetWatches2 }

// frameLimit returns the longest request of a kind that the connection carries out, unless it sets watches. ClickHouse reads
// a whole block of keys in one multiRead, which it would read one by one from ZooKeeper.
func (c *conn) frameLimit(kind sdk.OpKind) int {
	if kind == sdk.OpMultiRead && c.out.keeper.on {
		return max(c.server.cfg.FrameLimit, maxKeeperFrame)
	}
	return c.server.cfg.FrameLimit
}

// keptBuffer is the size up to which a connection keeps its buffer for requests. A larger request counts against the
// budget.
const keptBuffer = 64 << 10

// nextFrame returns the next request. When the beginning of a large one has arrived, it waits until the budget has room
// for all of it.
func (c *conn) nextFrame(session sdk.Session) ([]byte, error) {
	limit := c.server.cfg.readLimit()
	frame, err := c.frames.NextUpTo(min(limit, keptBuffer))
	long, ok := errors.AsType[*wire.FrameError](err)
	if !ok {
		return frame, err
	}
	length := int(long.Length)
	if length < 0 || length > limit {
		if limit = c.limitOfLong(session, length, limit); length < 0 || length > limit {
			return nil, &wire.FrameError{Length: long.Length, Limit: limit}
		}
		// A timer closes the socket, because the read deadline belongs to the end of the connection.
		defer time.AfterFunc(c.timeout, func() { c.giveUp(errWatchesLate) }).Stop()
	}
	if _, err := c.frames.Peek(min(length, keptBuffer/2)); err != nil {
		return nil, err
	}
	c.pings.watch()
	if err := c.out.await(c.request, sdk.ForRequest, length); err != nil {
		return nil, err
	}
	return c.frames.NextUpTo(limit)
}

// limitOfLong reads the header of a frame that exceeds the usual limit. It returns a higher limit if the frame sets
// watches or comes from ClickHouse, and the client has logged in as required.
func (c *conn) limitOfLong(session sdk.Session, length, usual int) int {
	if length < requestHeaderSize || !c.auth.lets(sdk.OpSetWatches) {
		return usual
	}
	timer := time.AfterFunc(headerTimeout, func() { c.socket.Close() })
	head, err := c.frames.Peek(requestHeaderSize)
	if !timer.Stop() || err != nil {
		return usual
	}
	h, _, _ := wire.DecodeRequestHeader(head) // it has the right length
	if setsWatches(h.Kind) {
		return max(usual, maxWatchesFrame)
	}
	if c.out.keeper.on && length <= maxKeeperFrame && (h.Kind == sdk.OpMultiRead || !c.server.cfg.CutOversized) {
		return maxKeeperFrame
	}
	c.auditLarge(session, h.Kind, nil)
	return usual
}

// checkLength returns why a request is too long to be carried out, or nil.
func checkLength(kind sdk.OpKind, length int, body []byte, limit int) error {
	switch {
	case length <= limit && (length <= maxWatchesFrame || !setsWatches(kind)):
		return nil
	case !setsWatches(kind):
		return &wire.FrameError{Length: int32(length), Limit: limit}
	case announcesMorePaths(body, maxWatchesPaths):
		return fmt.Errorf("the client sets more than %d watches in one request", maxWatchesPaths)
	}
	return nil
}

// announcesMorePaths reports whether the lists in the body of a setWatches or setWatches2 have more than limit paths. It
// allocates nothing, unlike decoding, and leaves a malformed body to the decoder.
func announcesMorePaths(body []byte, limit int) bool {
	const zxidSize, numberSize = 8, 4
	skip := func(n int) { body = body[min(n, len(body)):] }
	number := func() int {
		n := int32(binary.BigEndian.Uint32(body))
		skip(numberSize)
		return int(max(n, 0))
	}
	for skip(zxidSize); len(body) >= numberSize; {
		paths := number()
		if limit -= paths; limit < 0 {
			return true
		}
		for ; paths > 0 && len(body) >= numberSize; paths-- {
			skip(number())
		}
	}
	return false
}
