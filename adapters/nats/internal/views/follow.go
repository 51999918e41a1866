package views

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/adapters/internal/jsonsize"
	"github.com/grove-coordination/grove/adapters/nats/internal/fanout"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/replies"
	"github.com/grove-coordination/grove/adapters/nats/internal/service"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/budget"
)

const (
	maxFollowing = 32 // requests of one login at a time
	maxWait      = 30 * time.Second
	searchTime   = time.Second     // after which a request gets what was found, if it has not asked to wait for longer
	hangTime     = 5 * time.Second // after which a member that has not told its status counts as hanging
	catchUpTime  = time.Second     // for a member that is behind the one that has answered a copy before
	maxRequest   = 8 << 10         // bytes

	pageBytes     = 512 << 10 // a page is larger only if it has one message, or one transaction for a copy
	wholeBytes    = 1 << 20   // of the largest transaction that a copy gets in one page, within its timeout on a slow link
	maxText       = 1 << 20   // bytes of a body that is sent as text, in which a byte may become six
	headerReserve = 512 << 10 // bytes of a reply for all but the largest body, and at most a sixteenth of the reply
	pageReserve   = 128       // bytes of a reply for all but its messages
)

// followRequest is the body of a request to follow.
type followRequest struct {
	After   json.RawMessage `json:"after"`   // a zxid, or page.After; without it the changes begin now
	Subject string          `json:"subject"` // a filter; it lets all gaps and skipped changes pass
	WaitMS  int64           `json:"wait_ms"` // how long to wait for the first message

	// A copy takes these from its snapshot.
	Path   string `json:"path"`   // of the subtree
	Rights string `json:"rights"` // see readable.digest

	maxPayload int // of the NATS server that takes the reply
}

// page is the reply to a followRequest.
type page struct {
	After    string            `json:"after"` // for the next request
	Messages []json.RawMessage `json:"messages"`
	Current  *bool             `json:"current,omitempty"` // only for a copy: it now has every change from before its request
}

// pageMessage is an element of page.Messages.
type pageMessage struct {
	Subject string            `json:"subject"`
	Headers map[string]string `json:"headers"`
	Body    *jsonsize.Text    `json:"body,omitempty"`
	Base64  []byte            `json:"body_base64,omitempty"`
}

// startFollow answers the requests to follow until the view ends. Stop waits for them.
func (w *view) startFollow(conn *nats.Conn) (stop func(), err error) {
	requests := newFollowRequests(maxFollowing, fmt.Sprintf("with this login of %v", w.owner), &w.following, w.memory, w.answerFollow)
	sessions := sdk.NewReopeningCaller(w.host, sdk.Login{})
	w.host.sessions.Store(sessions)
	stop = func() {
		requests.close()
		sessions.Close()
	}
	_, err = conn.Subscribe(w.Service+".follow", func(m *nats.Msg) {
		if m.Reply != "" {
			requests.receive(m, int(conn.MaxPayload()))
		}
	})
	if err != nil {
		stop()
		return nil, err
	}
	return stop, nil
}

// answerFollow returns the reply to a request. Without memory for its page, it drops that, waits, and reads it again.
func (w *view) answerFollow(memory budget.Reserver, q followRequest, at *message.Position) *nats.Msg {
	var p page
	status, err := w.statusOrEnd()
	if err == nil && q.Path != "" && status.Zxid < at.Zxid {
		w.catchUp()
		status, err = w.statusOrEnd()
	}
	if err != nil {
		return service.ErrorReply(sdk.CodeConnectionLoss, "status: "+err.Error())
	}
	err = budget.Do(w.life, memory, func(ctx context.Context) (err error) {
		if q.Path != "" {
			p, err = w.readForCopy(ctx, q, *at, status)
		} else {
			p, err = w.readPage(ctx, q, *cmp.Or(at, new(message.After(status.Zxid))), status.Last)
		}
		q.WaitMS = min(q.WaitMS, searchTime.Milliseconds()) // a further attempt holds memory from its start
		return err
	})
	if err != nil {
		return service.ErrorReply(sdk.CodeConnectionLoss, err.Error())
	}
	if q.Path != "" {
		end, _ := parsePosition(p.After)
		p.Current = new(status.Serving && end.ResumeAfter() >= status.Last)
	}
	return &nats.Msg{Data: mustMarshal(p)}
}

// statusOrEnd returns the member's status. If the member hangs, it ends the view, so that the clients move to another one.
// They would stay otherwise, because the process of NATS still answers their pings.
func (w *view) statusOrEnd() (sdk.Status, error) {
	ctx, cancel := context.WithTimeout(w.life, hangTime)
	defer cancel()
	status, err := w.host.Status(ctx)
	if errors.Is(err, context.DeadlineExceeded) {
		w.end(fmt.Errorf("the member has not answered for %v", hangTime))
	}
	return status, err
}

// catchUp waits a moment for the writes that other members have applied. It saves the copy a pause and another request.
func (w *view) catchUp() {
	ctx, cancel := context.WithTimeout(w.life, catchUpTime)
	defer cancel()
	_ = w.host.Sync(ctx) // the status shows the result
}

// readForCopy returns a page that was read with the rights of the copy's snapshot, or a gap if the login has others now.
func (w *view) readForCopy(ctx context.Context, q followRequest, at message.Position, status sdk.Status) (page, error) {
	if status.Zxid < at.Zxid {
		return page{}, fmt.Errorf("this member has not reached zxid %#x: ask again", at.Zxid)
	}
	rights, err := w.host.readableAt(w.life, q.Path)
	if err != nil {
		return page{}, err
	}
	unmoved := page{After: formatPosition(at), Messages: []json.RawMessage{}}
	if rights.digest != q.Rights {
		unmoved.Messages = append(unmoved.Messages, mustMarshal(elementOf(w.Format.Gap(at.ResumeAfter(), status.Zxid, false).NATS())))
		return unmoved, nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(rights.period, cancel)()
	p, err := w.readPage(ctx, q, at, status.Last)
	if err == nil && p.After != unmoved.After {
		err = w.host.confirm(w.life, rights)
	}
	if errors.Is(err, errRightsChanged) { // the next request finds out whether that concerns the copy
		return unmoved, nil
	}
	return p, err
}

// parseFollow decodes a request. The position is nil if the request has none.
func parseFollow(body []byte) (q followRequest, at *message.Position, err error) {
	if len(body) > maxRequest {
		return q, nil, fmt.Errorf("the request has more than %d bytes", maxRequest)
	}
	if len(bytes.TrimSpace(body)) > 0 {
		if err := service.Decode(body, &q); err != nil {
			return q, nil, err
		}
	}
	switch q.Subject = cmp.Or(q.Subject, ">"); {
	case !server.IsValidSubject(q.Subject):
		return q, nil, fmt.Errorf("subject: %q is no NATS subject", q.Subject)
	case q.WaitMS < 0 || q.WaitMS > maxWait.Milliseconds():
		return q, nil, fmt.Errorf("wait_ms: %d is not from 0 to %d", q.WaitMS, maxWait.Milliseconds())
	case (q.Path != "" || q.Rights != "") && (sdk.ValidatePath(q.Path) != nil || q.Rights == "" || q.After == nil):
		return q, nil, errors.New(`path, rights and after: take all three from "follow" in the reply to a request for a snapshot`)
	case q.After == nil:
		return q, nil, nil
	}
	after, ok := parsePosition(strings.Trim(string(q.After), `"`))
	if !ok {
		return q, nil, errors.New(`after: it is neither a zxid nor the value of "after" in a reply`)
	}
	return q, &after, nil
}

// formatPosition returns ZXID, or ZXID-INDEX-SIZE within a transaction.
func formatPosition(at message.Position) string {
	if at.EndsTransaction() {
		return strconv.FormatInt(at.Zxid, 10)
	}
	return fmt.Sprintf("%d-%d-%d", at.Zxid, at.Index, at.Size)
}

// parsePosition reads what formatPosition returns, also for the last change of a transaction.
func parsePosition(text string) (message.Position, bool) {
	parts := strings.Split(text, "-")
	if len(parts) == 1 {
		parts = append(parts, "0", "1")
	}
	if len(parts) != 3 {
		return message.Position{}, false
	}
	at, err := message.PositionOf(nats.Header{message.HeaderZxid: parts[:1], message.HeaderIndex: parts[1:2], message.HeaderSize: parts[2:]})
	return at, err == nil && at.ResumeAfter() >= 0
}

// readPage returns the messages after a position, up to the zxid last, or until the page is full or ctx ends. The page of a
// copy ends with a transaction, unless its only transaction is too large.
func (w *view) readPage(ctx context.Context, q followRequest, at message.Position, last int64) (page, error) {
	changes := w.newReader(at, func(ctx context.Context, r fanout.Reader) (sdk.Feed, error) {
		r.Last, r.Roots = last, fanout.RootsOf(w.Format, q.Subject)
		if q.Path != "" {
			r.Roots = []string{q.Path}
		}
		return w.Hub.Follow(ctx, r)
	})
	defer changes.close()
	if q.Path != "" {
		changes.root, changes.format.Body = q.Path, message.BodyRaw // a copy needs only the data
	}
	changes.format.MaxPayload = (q.maxPayload - min(headerReserve, q.maxPayload/16)) / 4 * 3 // base64 takes a third more

	started, wait := time.Now(), time.Duration(q.WaitMS)*time.Millisecond
	searching, stopSearch := context.WithDeadline(ctx, started.Add(max(wait, searchTime)))
	defer stopSearch()
	waiting, stopWaiting := context.WithDeadline(ctx, started.Add(wait))
	defer stopWaiting()
	p := page{Messages: []json.RawMessage{}}
	var whole page // the start of p, up to the end of a transaction
	for size := 0; ; {
		p.After = formatPosition(changes.at)
		inside := q.Path != "" && !changes.at.EndsTransaction() && len(changes.unread) > 0 // the rest needs no wait
		if q.Path != "" && changes.at.EndsTransaction() {
			whole = p
		}
		ctx := searching
		if changes.at.ResumeAfter() >= last {
			if ctx = waiting; len(p.Messages) > 0 && len(changes.unread) == 0 {
				return p, nil
			}
		}
		if ctx.Err() != nil && !inside {
			return p, context.Cause(w.life)
		}
		next, err := changes.next(ctx)
		switch {
		case err != nil && ctx.Err() != nil:
			return p, context.Cause(w.life)
		case err != nil:
			return p, err
		case next == nil:
			continue
		}
		msg := next.NATS()
		if msg.Header.Get(message.HeaderPath) != "" && !server.SubjectMatchesFilter(msg.Subject, q.Subject) {
			continue
		}
		element, length := elementWithin(msg, q.maxPayload-pageReserve)
		if length > q.maxPayload-pageReserve { // JSON has made its headers too long
			element = elementOf(changes.format.Skipped(changes.at, length).NATS())
			length = jsonsize.Of(element)
		}
		size += length
		switch {
		case size <= min(pageBytes, changes.format.MaxPayload) || len(p.Messages) == 0:
		case len(whole.Messages) > 0:
			return whole, nil
		case q.Path == "" || size > min(wholeBytes, changes.format.MaxPayload):
			return p, nil
		}
		err = budget.MeterOf(ctx).Add(replies.Copies * length)
		if err != nil {
			return page{}, err
		}
		p.Messages = append(p.Messages, mustMarshal(element))
		if q.Path != "" && msg.Header.Get(message.HeaderKind) == "gap" { // the copy has no use for what follows
			return page{After: formatPosition(changes.at), Messages: p.Messages}, nil
		}
	}
}

// elementWithin returns a message as an element of a page, and its length. It uses base64 for a body whose text would make
// the element longer than limit.
func elementWithin(msg *nats.Msg, limit int) (element pageMessage, length int) {
	element = elementOf(msg)
	length = jsonsize.Of(element)
	if length <= limit || element.Body == nil {
		return element, length
	}
	element.Body = nil
	element.Base64 = msg.Data
	return element, jsonsize.Of(element)
}

// elementOf returns a message as an element of a page.
func elementOf(msg *nats.Msg) pageMessage {
	m := pageMessage{Subject: msg.Subject, Headers: make(map[string]string, len(msg.Header))}
	for key := range msg.Header {
		m.Headers[key] = msg.Header.Get(key)
	}
	if len(msg.Data) <= maxText && utf8.Valid(msg.Data) {
		m.Body = new(jsonsize.Text(msg.Data))
	} else {
		m.Base64 = msg.Data
	}
	return m
}

func mustMarshal(v any) []byte {
	text, err := json.Marshal(v)
	if err != nil {
		panic(fmt.Sprintf("nats: cannot write changes as JSON: %v", err))
	}
	return text
}
