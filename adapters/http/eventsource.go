package http

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// reconnectDelay is how long an EventSource waits after a temporary failure.
const reconnectDelay = time.Second

// sendsEvents reports whether an address answers with server-sent events.
func sendsEvents(path string) bool { return path == "/v1/watch" || path == "/v1/election/observe" }

// beginEvents sets the headers of an answer with events.
func (c *call) beginEvents() {
	c.w.Header().Set("Content-Type", "text/event-stream")
	c.w.Header().Set("X-Accel-Buffering", "no") // a proxy must not hold events back
}

// eventChunk is how many bytes of events or of a snapshot are collected before they are sent.
const eventChunk = 16 << 10

// writeEvents sends a part of an answer that lasts, and gives the client a limited time to read it.
func (c *call) writeEvents(text []byte) error {
	if err := c.account.charge(c.r.Context(), sdk.ForReply, len(text)); err != nil {
		return err
	}
	c.account.allowWriting(writeTimeout)
	if err := c.write(text); err != nil {
		return err
	}
	return c.account.charge(c.r.Context(), sdk.ForState, 0)
}

// isEventSource reports whether a request for changes comes from a browser's EventSource, or a client like it.
func isEventSource(r *http.Request) bool {
	return sendsEvents(r.URL.Path) && strings.Contains(strings.Join(r.Header.Values("Accept"), ","), "text/event-stream")
}

// askToReconnect reports a failure to an EventSource. Such a client gives up after any status but 200, and
// connects again when a stream ends. So the answer is a stream with one event.
//
// The event repeats the client's id, because some clients forget their place after an event without an id.
func (c *call) askToReconnect(f *failure) {
	id := ""
	if last, err := strconv.ParseInt(c.r.Header.Get("Last-Event-ID"), 10, 64); err == nil {
		id = fmt.Sprintf("id: %d\n", last)
	}
	text, _ := json.Marshal(problem{Error: f.name, Message: f.message}) // strings always marshal
	c.beginEvents()
	if err := c.writeEvents(fmt.Appendf(nil, "retry: %d\n%sevent: unavailable\ndata: %s\n\n", reconnectDelay.Milliseconds(), id, text)); err != nil {
		c.log.Debug("a client that watches is gone", "error", err)
	}
}
