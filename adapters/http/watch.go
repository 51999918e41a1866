package http

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/grove-coordination/grove/adapters/http/internal/places"
	"github.com/grove-coordination/grove/adapters/internal/jsonsize"
	"github.com/grove-coordination/grove/adapters/internal/readrights"
	"github.com/grove-coordination/grove/sdk"
)

const (
	watchBatch = 16               // transactions that are taken from the host at a time
	heartbeat  = 15 * time.Second // a watch in which nothing happens sends its place so often
	placePause = time.Second      // and at most so often while only other nodes change
)

// watches sends the changes of nodes, and snapshots to begin from.
type watches struct {
	host      sdk.Host
	snapshots *places.Pool // the places of the requests for snapshots
}

func (h watches) routes() []route {
	return []route{
		{"GET /v1/watch", "pattern since data", streaming, h.watch},
		{"GET /v1/snapshot", "path", snapshotted, onPath(h.getSnapshot)},
	}
}

// watching is one answer of server-sent events. Each transaction is one event, and its zxid the id. So a client that comes
// back with the id of its last event has seen either all of a transaction or nothing.
type watching struct {
	call *call
	host sdk.Host
	ctx  context.Context
	want sdk.Following // From is the place in the change log
	data bool          // the caller wants the data
	out  []byte        // events that are not sent yet

	begun   bool // the client has the status of the answer
	partial bool // the client has only a part of an event, so no other can follow

	nextPlace time.Time // before which it sends no place without an event
	owesPlace bool      // it has held one back

	proved []sdk.Identity // of the caller
}

// changeHead begins the event of a transaction. It takes the zxid, time, session and noteFields. The changes follow.
const changeHead = "id: %[1]d\nevent: change\ndata: " + `{"zxid":%[1]d,"time":%d,"session":%q,%s"changes":[`

// changeSeen is what has happened to one node.
type changeSeen struct {
	Kind    string `json:"kind"`
	Path    string `json:"path"`
	Version int32  `json:"version"`
	shown
}

// watch answers with the changes of nodes, until the client leaves or an outage begins.
func (h watches) watch(c *call) (any, error) {
	for _, pattern := range c.query.Values["pattern"] {
		if _, err := sdk.ParseGlob(pattern); err != nil {
			return nil, bad("%v", err)
		}
		if sdk.Below(pattern, sdk.GroveRoot) {
			return nil, bad("pattern: the change log leaves out the nodes below %s", sdk.GroveRoot)
		}
	}
	if last := c.r.Header.Get("Last-Event-ID"); last != "" { // of a browser that connects again
		c.query.Set("since", last)
	}
	since, err := c.query.number("since", -1, 0, 1<<63-1)
	if err != nil {
		return nil, err
	}
	data, err := c.query.flag("data")
	if err != nil {
		return nil, err
	}
	if err := c.as(c.sync); err != nil { // since may come from another member
		return nil, err
	}
	newest, proved, err := h.newest(c)
	if err != nil {
		return nil, err
	}
	ctx, leave := c.lasting()
	defer leave()
	w := &watching{
		call: c, host: h.host, ctx: ctx, data: data, proved: proved,
		want: sdk.Following{From: since, Paths: c.query.Values["pattern"], Patient: true},
	}
	if ctx.Err() != nil {
		return nil, sentAway(ctx)
	}
	c.beginEvents()
	if err := w.run(newest); err != nil && ctx.Err() == nil {
		c.log.Debug("a client that watches is gone", "error", err)
		if errors.Is(err, sdk.ErrRevoked) {
			err = errRevoked
		}
		if err == errRevoked && !w.begun {
			return nil, err
		}
		if f, refused := errors.AsType[*failure](err); refused && !w.partial {
			c.askToReconnect(f)
		}
	}
	return nil, nil
}

// newest returns the zxid of the last transaction, and the identities of the caller.
func (h watches) newest(c *call) (zxid int64, proved []sdk.Identity, err error) {
	if proved, err = c.proved(); err != nil {
		return 0, nil, err
	}
	status, err := h.host.Status(c.ctx)
	return status.Zxid, proved, err
}

// open returns the feed of the caller.
func (w *watching) open() (sdk.Feed, error) {
	return callAs(w.ctx, w.host, &w.call.proof, &w.proved, sdk.Feed.Close, func() (sdk.Feed, error) {
		return w.host.FollowAs(w.ctx, w.proved, w.want)
	})
}

// run sends where the events begin, and then the events.
func (w *watching) run(newest int64) error {
	if w.want.From < 0 {
		w.want.From = newest
	}
	if w.want.From > newest { // of a history that this cluster does not have
		return w.afterGap(newest)
	}
	feed, err := w.open()
	if errors.Is(err, sdk.ErrCompacted) {
		return w.afterGap(newest)
	}
	if err != nil {
		return err
	}
	if err := w.send("ready", w.want.From, place{w.want.From}); err != nil {
		return err
	}
	return w.follow(feed)
}

// place is the content of the events ready and gap.
type place struct {
	Zxid int64 `json:"zxid"`
}

// afterGap tells the client that changes are missing, and goes on after the newest transaction. The client reads the nodes
// again.
func (w *watching) afterGap(newest int64) error {
	w.want.From = newest
	feed, err := w.open()
	if err != nil {
		return err
	}
	if err := w.send("gap", newest, place{newest}); err != nil {
		return err
	}
	return w.follow(feed)
}

// follow sends what the feed has, and its own place when it has nothing for a while.
func (w *watching) follow(feed sdk.Feed) error {
	defer feed.Close()
	period, stop := w.untilRightsChange()
	defer func() { stop() }()
	if err := w.flush(); err != nil {
		return err
	}
	batch := make([]sdk.Transaction, watchBatch)
	for {
		wait := heartbeat
		if w.owesPlace {
			wait = time.Until(w.nextPlace)
		}
		ctx, cancel := context.WithTimeout(period, wait)
		n, err := feed.Next(ctx, batch)
		cancel()
		switch {
		case errors.Is(err, sdk.ErrCompacted): // the client is too slow
			status, err := w.host.Status(w.ctx)
			if err != nil {
				return err
			}
			stop()
			return w.afterGap(status.Zxid)
		case w.ctx.Err() != nil:
			return w.ctx.Err()
		case errors.Is(err, sdk.ErrRevoked) && credentialIn(w.proved) == "": // a reload may have changed only the superusers
			next, err := w.open()
			if err != nil {
				return err
			}
			stop()
			return w.follow(next)
		case period.Err() != nil && (err == nil || errors.Is(err, context.Canceled)):
			stop()
			period, stop = w.untilRightsChange() // before the gap, after which the client reads again
			if err := w.send("gap", w.want.From, place{w.want.From}); err != nil {
				return err
			}
		case err != nil && !errors.Is(err, context.DeadlineExceeded):
			return err
		}
		if err := w.tell(batch[:n]); err != nil {
			return err
		}
		clear(batch[:n]) // a slow client must not keep data alive
	}
}

// tell sends transactions. If the client sees no change of the last one, it gets the place, but not for each
// write: otherwise every write in the cluster would cost a packet for every watch.
func (w *watching) tell(batch []sdk.Transaction) (err error) {
	sent := false
	for i := range batch {
		w.want.From = batch[i].Zxid
		if sent, err = w.sendChanges(&batch[i]); err != nil {
			return err
		}
	}
	w.owesPlace = !sent && len(w.out) == 0 && time.Now().Before(w.nextPlace)
	if w.owesPlace {
		return nil
	}
	if !sent {
		w.nextPlace = time.Now().Add(placePause)
		w.out = fmt.Appendf(w.out, "id: %d\n\n", w.want.From)
	}
	return w.flush()
}

func (w *watching) send(event string, id int64, v any) error {
	text, err := json.Marshal(v)
	if err != nil {
		return err
	}
	if w.out = fmt.Appendf(w.out, "id: %d\nevent: %s\ndata: %s\n\n", id, event, text); len(w.out) < eventChunk {
		return nil
	}
	return w.flush()
}

// sendChanges sends the event of a transaction, and reports whether there is one. It encodes one change at a time, so the
// event can be larger than a client's memory. If even one change is too large for that, the client gets a gap.
func (w *watching) sendChanges(t *sdk.Transaction) (sent bool, err error) {
	if len(t.Changes) == 0 {
		return false, nil
	}
	cost := w.cost(t)
	if err := w.call.account.charge(w.ctx, sdk.ForWork, cost); err != nil {
		if w.ctx.Err() != nil {
			return false, err
		}
		return true, w.send("gap", t.Zxid, place{t.Zxid})
	}
	for i := range t.Changes {
		if sent {
			w.out = append(w.out, ',')
		} else {
			w.out, sent = fmt.Appendf(w.out, changeHead, t.Zxid, t.Time, sessionID(t.Session), noteFields(t.Note)), true
		}
		text, err := w.call.account.marshal(w.ctx, w.seen(&t.Changes[i]))
		if err != nil {
			return false, err
		}
		if w.out = append(w.out, text...); len(w.out) < eventChunk {
			continue
		}
		if i == len(t.Changes)-1 { // the end of the event goes with it
			break
		}
		if err := w.flush(); err != nil {
			return false, err
		}
		if err := w.call.account.charge(w.ctx, sdk.ForWork, cost); err != nil {
			return false, err
		}
	}
	if sent {
		w.out = append(w.out, "]}\n\n"...)
	}
	if len(w.out) >= eventChunk {
		err = w.flush()
	}
	return sent, err
}

// flush sends what is collected.
func (w *watching) flush() error {
	out := w.out
	w.out, w.begun = nil, true
	err := w.call.writeEvents(out)
	if len(out) > 0 {
		w.partial = !bytes.HasSuffix(out, []byte("\n\n")) || w.partial && err != nil
	}
	return err
}

// cost returns the bytes that it takes to encode the largest change of a transaction.
func (w *watching) cost(t *sdk.Transaction) (largest int) {
	for i := range t.Changes {
		size := replyFactor * (64 + len(t.Changes[i].Path))
		if data := t.Changes[i].Data; w.data {
			size += max(replyFactor*len(data), jsonsize.Of(show(data, false)))
		}
		largest = max(largest, size)
	}
	return largest
}

// seen returns a change, with the data if the caller wants that.
func (w *watching) seen(change *sdk.Change) changeSeen {
	seen := changeSeen{Kind: change.Kind.String(), Path: change.Path, Version: change.Version}
	if w.data && (change.Kind == sdk.Created || change.Kind == sdk.Changed) {
		seen.shown = show(change.Data, false)
	}
	return seen
}

// untilRightsChange returns a context that ends with the watch, or when roles or spaces hide or reveal watched nodes.
// The caller must call stop, which ends a goroutine.
func (w *watching) untilRightsChange() (period context.Context, stop func()) {
	period, end := context.WithCancel(w.ctx)
	host, who, roots := w.host, w.proved, rootsOfPatterns(w.want.Paths)
	now, err := readrights.Await(period, host, who, readrights.State{})
	var waiting sync.WaitGroup
	waiting.Go(func() {
		// After an error the login has ended, which the feed reports.
		for err == nil {
			before := now
			now, err = readrights.Await(period, host, who, before)
			if err == nil && now.Differs(before, roots) {
				end()
				return
			}
		}
	})
	return period, func() {
		end()
		waiting.Wait()
	}
}

// rootsOfPatterns returns subtrees that have all nodes that some patterns match. Without a pattern, all nodes match.
func rootsOfPatterns(patterns []string) (roots []string) {
	for _, pattern := range patterns {
		root, _, wild := strings.Cut(pattern, "*")
		if wild {
			root = root[:max(strings.LastIndexByte(root, '/'), 1)]
		}
		roots = append(roots, root)
	}
	if roots == nil {
		return []string{"/"}
	}
	return roots
}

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
