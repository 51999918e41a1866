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
	"golang.org/x/sync/semaphore"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/service"
	"github.com/grove-coordination/grove/sdk"
)

const (
	maxFollowing = 32 // requests of one login at a time
	maxWait      = 30 * time.Second
	searchTime   = time.Second // after which a request gets what was found, if it has not asked to wait for longer
	maxRequest   = 8 << 10     // bytes

	pageBytes     = 512 << 10 // a page is larger only if it has one message
	maxText       = 1 << 20   // bytes of a body that is sent as text, in which a byte may become six
	headerReserve = 512 << 10 // bytes of a reply for all but the largest body
)

// followRequest is the body of a request to follow.
type followRequest struct {
	After   json.RawMessage `json:"after"`   // a zxid, or page.After; without it the changes begin now
	Subject string          `json:"subject"` // a filter; it lets all gaps and skipped changes pass
	WaitMS  int64           `json:"wait_ms"` // how long to wait for the first message
}

// page is the reply to a followRequest.
type page struct {
	After    string            `json:"after"` // for the next request
	Messages []json.RawMessage `json:"messages"`
}

// pageMessage is an element of page.Messages.
type pageMessage struct {
	Subject string            `json:"subject"`
	Headers map[string]string `json:"headers"`
	Body    *string           `json:"body,omitempty"`
	Base64  []byte            `json:"body_base64,omitempty"`
}

// startFollow answers the requests to follow, each in a goroutine, until the view ends. Stop waits for them.
func (w *view) startFollow(conn *nats.Conn) (stop func(), err error) {
	places := semaphore.NewWeighted(maxFollowing)
	_, err = conn.Subscribe(w.Service+".follow", func(m *nats.Msg) {
		if m.Reply == "" {
			return
		}
		if !places.TryAcquire(1) {
			text := fmt.Sprintf("%d requests to follow with this login are waiting, which is the limit", maxFollowing)
			_ = m.RespondMsg(service.ErrorReply(sdk.CodeSystemError, text)) // the client may have gone
			return
		}
		go func() {
			reply := w.answerFollow(m.Data)
			_ = m.RespondMsg(reply)
			places.Release(1)
		}()
	})
	return func() { _ = places.Acquire(context.Background(), maxFollowing) }, err
}

// answerFollow returns the reply to a request.
func (w *view) answerFollow(body []byte) *nats.Msg {
	q, at, err := parseFollow(body)
	if err != nil {
		return service.ErrorReply(sdk.CodeBadArguments, err.Error())
	}
	p, err := w.readPage(q, at)
	if err != nil {
		return service.ErrorReply(sdk.CodeConnectionLoss, err.Error())
	}
	return &nats.Msg{Data: mustMarshal(p)}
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

// readPage returns the messages after a position, up to the end of the change log or until the page is full.
func (w *view) readPage(q followRequest, at *message.Position) (page, error) {
	status, err := w.host.Status(w.life)
	if err != nil {
		return page{}, fmt.Errorf("status: %w", err)
	}
	changes := w.newReader(*cmp.Or(at, new(message.After(status.Zxid))))
	defer changes.close()
	changes.format.MaxPayload = (w.Format.MaxPayload - headerReserve) / 4 * 3 // base64 takes a third more

	started, wait := time.Now(), time.Duration(q.WaitMS)*time.Millisecond
	searching, stopSearch := context.WithDeadline(w.life, started.Add(max(wait, searchTime)))
	defer stopSearch()
	waiting, stopWaiting := context.WithDeadline(w.life, started.Add(wait))
	defer stopWaiting()
	p := page{Messages: []json.RawMessage{}}
	for size := 0; ; {
		p.After = formatPosition(changes.at)
		ctx := searching
		if changes.at.ResumeAfter() >= status.Last {
			if ctx = waiting; len(p.Messages) > 0 && len(changes.unread) == 0 {
				return p, nil
			}
		}
		if ctx.Err() != nil {
			return p, context.Cause(w.life)
		}
		msg, err := changes.next(ctx)
		switch {
		case err != nil && ctx.Err() != nil:
			return p, context.Cause(w.life)
		case err != nil:
			return p, err
		case msg == nil || msg.Header.Get(message.HeaderPath) != "" && !server.SubjectMatchesFilter(msg.Subject, q.Subject):
			continue
		}
		text := encode(msg)
		if size += len(text); size > pageBytes && len(p.Messages) > 0 {
			return p, nil
		}
		p.Messages = append(p.Messages, text)
	}
}

// encode returns a message as an element of a page.
func encode(msg *nats.Msg) []byte {
	m := pageMessage{Subject: msg.Subject, Headers: make(map[string]string, len(msg.Header))}
	for key := range msg.Header {
		m.Headers[key] = msg.Header.Get(key)
	}
	if len(msg.Data) <= maxText && utf8.Valid(msg.Data) {
		m.Body = new(string(msg.Data))
	} else {
		m.Base64 = msg.Data
	}
	return mustMarshal(m)
}

func mustMarshal(v any) []byte {
	text, err := json.Marshal(v)
	if err != nil {
		panic(fmt.Sprintf("nats: cannot write changes as JSON: %v", err))
	}
	return text
}
