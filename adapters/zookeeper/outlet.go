package zookeeper

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper/internal/cookie"
	"github.com/grove-coordination/grove/adapters/zookeeper/internal/stats"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

var (
	// errLast is why a connection ends after its last reply.
	errLast = errors.New("last reply sent")
	// errSlow is why one ends whose client does not read.
	errSlow = errors.New("the client does not read")
	// errParting is why nothing more is written: one end has closed the connection.
	errParting = errors.New("the connection is being closed")
)

// outlet is the way from a session to its client, used by the reader and the writer of the connection.
type outlet struct {
	socket  net.Conn
	atOnce  func([]byte) int // writes to the socket without waiting; nil if that is not possible
	timeout time.Duration
	metrics *Metrics
	stats   *stats.Conn
	keeper  keeper

	encoded, taken sdk.Hold           // of the large message that is being written, and of the others in its batch; the writer uses them
	wanted         context.Context    // ends with the connection, and so ends a wait for the budget
	stop           context.CancelFunc // ends wanted
	maxWait        time.Duration      // for the budget

	poller sdk.Poller      // nil for a session that is none
	wake   <-chan struct{} // of the poller

	writer    func()      // the goroutine that startWriter starts
	hasWriter atomic.Bool // it was started

	logins  chan loginOutcome // of capacity one: outcomes of logins, for the reader that waits for each
	gone    chan struct{}     // closed when the writer has ended
	drained chan struct{}     // closed when the reply to cookie.Drained has come

	mu    sync.Mutex // makes polling and writing one step; guards what is below
	ended error      // why nothing more is written
	pings pingReplies

	told   atomic.Bool  // an event was written
	pinged atomic.Int64 // zxid of the last reply to a ping
	closed atomic.Bool  // one end has closed the connection: nothing more is written
}

// open is called before anything is submitted. It leaves the outlet to the shared writers, or starts its own writer.
func (o *outlet) open(session sdk.Session, shared *sharedWriters, writer func()) {
	o.writer = writer
	if o.poller, _ = session.(sdk.Poller); o.poller != nil {
		o.wake = o.poller.Wake()
	}
	notifier, ok := session.(sdk.Notifier)
	if !ok {
		o.startWriter()
		return
	}
	notifier.Notify(func() {
		if !o.hasWriter.Load() {
			shared.add(o)
		}
	})
}

// startWriter starts the connection's own writer, unless it was started before. conn.serve waits for its end.
func (o *outlet) startWriter() {
	if !o.hasWriter.Swap(true) {
		go o.writer()
	}
}

// run is the writer: it writes what others put into the outbox until the session ends or the client is gone.
func (o *outlet) run(ctx context.Context, session sdk.Session) error {
	if o.poller == nil {
		return o.receive(ctx, session)
	}
	for open := true; open; _, open = <-o.wake { // a shared writer may have taken the first token
		if err := o.writeReplies(); err != nil && !errors.Is(err, errParting) { // then the reader ends the session soon
			return err
		}
	}
	if err := o.writeReplies(); err != nil {
		return err
	}
	_, why := session.Next(ctx, make([]sdk.Message, 1)) // it has ended: nothing is waited for
	return why
}

// receive is run for a session that can only be waited for.
func (o *outlet) receive(ctx context.Context, session sdk.Session) error {
	b := batches.Get().(*batch)
	defer b.release()
	for {
		n, ended := session.Next(ctx, b.messages[:])
		if err := o.write(b, n, o.flush); err != nil {
			return err
		}
		if err := o.flush(b); err != nil {
			return err
		}
		if ended != nil {
			return ended
		}
	}
}

// writeReplies writes the replies and events that the session has ready. It does not wait for more. For a session that is
// no sdk.Poller it does nothing. The error says why the outlet writes nothing any more.
func (o *outlet) writeReplies() error {
	if o.poller == nil {
		return nil
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case o.ended != nil:
		return o.ended
	case o.closed.Load():
		return errParting
	}
	b := batches.Get().(*batch)
	defer b.release()
	for n := len(b.messages); n == len(b.messages) && o.ended == nil && !o.closed.Load(); {
		n = o.poller.Poll(b.messages[:])
		o.ended = o.write(b, n, o.flush)
	}
	if o.ended == nil {
		o.ended = o.flush(b)
	}
	return o.ended
}

// write encodes the first n messages and forgets them; it calls flush for a full batch, and for the last reply.
func (o *outlet) write(b *batch, n int, flush func(*batch) error) error {
	defer clear(b.messages[:n])
	if n == 0 {
		return nil
	}
	o.metrics.Sent.Add(float64(n))
	took := o.stats.CountMessages(b.messages[:n])
	o.metrics.observe(&took)
	left := encodedSize(b.messages[:n])
	defer o.taken.Note(sdk.ForReply, 0)
	for i := range b.messages[:n] {
		size := encodedSize(b.messages[i : i+1])
		left -= size
		if b.messages[i].Cookie == cookie.Drained {
			if err := flush(b); err != nil {
				return err
			}
			close(o.drained)
			continue
		}
		if withholds(&b.messages[i]) {
			return cmp.Or(flush(b), errUserSessions)
		}
		send, skipped := o.keeper.answer(&b.messages[i])
		if !send || b.messages[i].Kind == sdk.OpPing && o.pings.repeats() {
			continue
		}
		if size += skipped * len(skippedPart); size > fullBatch { // the session no longer counts the messages
			o.taken.Note(sdk.ForReply, left+len(b.out))
			if err := o.await(o.encoded, sdk.ForReply, size); err != nil {
				return err
			}
			b.out = slices.Grow(b.out, size)
		} else if len(b.out)+size >= fullBatch {
			o.taken.Note(sdk.ForReply, left+len(b.out)+size)
		}
		start := len(b.out)
		last := b.append(&b.messages[i])
		if skipped > 0 {
			b.out = addSkipped(b.out, start, skipped)
		}
		switch m := &b.messages[i]; {
		case m.Event != nil:
			o.told.Store(true)
		case m.Kind == sdk.OpPing:
			o.pinged.Store(m.Zxid)
		case m.Kind == sdk.OpAuth, m.Kind == sdk.OpSASL:
			o.reportLogin(loginOutcome{m.Code, m.Result.Who})
		}
		if !last && size <= fullBatch && len(b.out) < fullBatch {
			continue
		}
		if err := flush(b); err != nil {
			return err
		}
		if last {
			return errLast
		}
		if size > fullBatch {
			b.trim()
			o.encoded.Note(sdk.ForReply, 0)
		}
	}
	return nil
}

// await waits until the budget has room for a large request or message. After the session timeout the client has given up.
func (o *outlet) await(hold sdk.Hold, use sdk.MemoryUse, bytes int) error {
	ctx, cancel := context.WithTimeout(o.wanted, o.maxWait)
	defer cancel()
	return hold.Set(ctx, use, bytes)
}

// encodedSize returns about how many bytes messages take on the wire, and rather more.
func encodedSize(messages []sdk.Message) (bytes int) {
	const frame, text, stat = 128, 4, 96 // bytes besides the contents
	names := func(list []string) {
		for _, name := range list {
			bytes += text + len(name)
		}
	}
	details := func(d *sdk.ChildDetails) {
		if d == nil {
			return
		}
		bytes += stat * len(d.Stats)
		for _, data := range d.Data {
			bytes += text + len(data)
		}
	}
	for i := range messages {
		r := &messages[i].Result
		if bytes += frame + len(r.Path) + len(r.Data); messages[i].Event != nil {
			bytes += len(messages[i].Event.Path)
		}
		names(r.Children)
		details(r.Details)
		for j := range r.ACL {
			bytes += 3*text + len(r.ACL[j].Identity.Scheme) + len(r.ACL[j].Identity.ID)
		}
		for j := range r.Multi {
			bytes += stat + len(r.Multi[j].Path) + len(r.Multi[j].Data)
			names(r.Multi[j].Children)
			details(r.Multi[j].Details)
		}
	}
	return bytes
}

// reportLogin tells the reader the outcome of a login. The reader waits for one login at a time.
func (o *outlet) reportLogin(outcome loginOutcome) {
	select {
	case o.logins <- outcome:
	default:
	}
}

// flush sends what is encoded.
func (o *outlet) flush(b *batch) error {
	if len(b.out) == 0 {
		return nil
	}
	err := o.send(b.out)
	b.out = b.out[:0]
	return err
}

// longestWrite is the number of bytes that a client must take within Config.WriteTimeout.
const longestWrite = 8 << 20

// send writes frames to the socket.
func (o *outlet) send(frames []byte) error {
	for part := range slices.Chunk(o.sendNow(frames), longestWrite) {
		if err := o.sendPart(part); err != nil {
			return err
		}
	}
	return nil
}

// sendPart is one write to the socket. A client that does not take it in time is given up.
func (o *outlet) sendPart(frames []byte) error {
	if err := o.socket.SetWriteDeadline(time.Now().Add(o.timeout)); err != nil {
		return err
	}
	if o.closed.Load() { // the deadline may be later than what intact has set
		return errParting
	}
	n, err := o.socket.Write(frames)
	o.stats.BytesOut.Add(int64(n))
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return fmt.Errorf("%w: %w", errSlow, err)
	}
	return err
}

// sendNow writes what the socket takes without waiting, which needs no timer, and returns the rest.
func (o *outlet) sendNow(frames []byte) (rest []byte) {
	if o.atOnce == nil || len(frames) == 0 || o.closed.Load() {
		return frames
	}
	n := o.atOnce(frames)
	o.stats.BytesOut.Add(int64(n))
	return frames[n:]
}

// fullBatch is how many bytes are written at once without looking for more.
const fullBatch = 64 << 10

// batch holds the messages and the encoded bytes of one call of writeReplies. A connection that has nothing to write has
// none.
type batch struct {
	messages [64]sdk.Message
	out      []byte
}

var batches = sync.Pool{New: func() any { return new(batch) }}

func (b *batch) release() {
	b.trim()
	batches.Put(b)
}

// trim empties the buffer, and drops it if it is large.
func (b *batch) trim() {
	if b.out = b.out[:0]; cap(b.out) > 4*fullBatch {
		b.out = nil
	}
}

// append encodes one message, and reports whether the client is to hear nothing after it.
func (b *batch) append(m *sdk.Message) (last bool) {
	if m.Event != nil {
		b.out = wire.AppendEvent(b.out, m.Event)
		return false
	}
	if m.Cookie&cookie.SASL != 0 {
		m.Kind = sdk.OpSASL // what was asked; its failure has a form of its own
	}
	b.out = wire.AppendReply(b.out, cookie.Xid(m.Cookie), m)
	return m.Cookie&cookie.Last != 0 || m.Kind == sdk.OpAuth && m.Code != sdk.OK
}
