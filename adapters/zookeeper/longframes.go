package zookeeper

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/wire"
)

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
