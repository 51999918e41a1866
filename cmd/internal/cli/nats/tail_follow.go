package nats

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/grove-coordination/grove/sdk"
)

const (
	followWait   = 2 * time.Second        // how long one request waits for a change
	firstTimeout = 3 * time.Second        // for the reply after that wait; the next attempts wait longer, up to --timeout
	retryPause   = 200 * time.Millisecond // between two attempts
)

// changePage is the reply to a request to follow.
type changePage struct {
	After    string
	Messages []messageJSON
}

// printEarlier prints the changes from the zxid of --from on, from the change log. It continues after a lost connection.
func (t *tail) printEarlier(ctx context.Context, conn *nats.Conn) error {
	if _, err := fmt.Fprintln(t.out.Stderr, "reading", t.selected.name, "from the change log; only changes that you may see appear"); err != nil {
		return err
	}
	ctx, stop := untilRefusal(ctx, conn)
	defer stop()
	giveUp := time.Now().Add(t.conn.Timeout)
	for n, after := 0, strconv.FormatInt(max(t.from-1, 0), 10); ; {
		page, err := t.follow(ctx, conn, after, giveUp)
		if err != nil {
			return err
		}
		giveUp = time.Time{}
		after = page.After
		for _, m := range page.Messages {
			header, body := m.content()
			if header.Get("Grove-Kind") == "gap" {
				t.printGap(header)
				continue
			}
			if !t.selected.matches(m.Subject) && header.Get("Grove-Kind") != "skipped" {
				continue
			}
			n++
			if err := t.print(m.Subject, header, body); err != nil || n == t.count {
				return err
			}
		}
	}
}

// untilRefusal returns a context that ends when NATS refuses the user a subject. The request would get no reply.
func untilRefusal(ctx context.Context, conn *nats.Conn) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	others := conn.ErrorHandler()
	conn.SetErrorHandler(func(conn *nats.Conn, s *nats.Subscription, err error) {
		if errors.Is(err, nats.ErrPermissionViolation) {
			cancel(fmt.Errorf("--from needs requests to the publisher: %w", err))
		} else {
			others(conn, s, err)
		}
	})
	return ctx, func() { cancel(nil) }
}

// follow returns the next page of changes. It asks again while the publisher is away, and prints the first cause. If no
// publisher listens, it fails at the time giveUp, unless that is zero.
func (t *tail) follow(ctx context.Context, conn *nats.Conn, after string, giveUp time.Time) (page changePage, err error) {
	body, err := json.Marshal(map[string]any{"after": after, "subject": t.selected.subject, "wait_ms": followWait.Milliseconds()})
	if err != nil {
		return page, err
	}
	var report sync.Once
	for timeout := firstTimeout; ; {
		reply, err := t.requestPage(ctx, conn, body, min(timeout, t.conn.Timeout))
		cause := ""
		switch {
		case conn.IsClosed():
			return page, endOf(conn)
		case errors.Is(err, nats.ErrNoResponders):
			cause = fmt.Sprintf("nothing answers on %s.follow", t.service)
			if !giveUp.IsZero() && time.Now().After(giveUp) {
				return page, fmt.Errorf("%s: a member of release 0.11.0 or later must run, and --service must have its value of nats.service", cause)
			}
		case errors.Is(err, context.DeadlineExceeded):
			timeout = min(2*timeout, t.conn.Timeout)
		case err != nil:
		case reply.Header.Get(micro.ErrorCodeHeader) == strconv.Itoa(int(sdk.CodeConnectionLoss)):
			cause = reply.Header.Get(micro.ErrorHeader)
		case reply.Header.Get(micro.ErrorHeader) != "":
			return page, errors.New(reply.Header.Get(micro.ErrorHeader))
		default:
			err = json.Unmarshal(reply.Data, &page)
			return page, err
		}
		if cause != "" {
			report.Do(func() { _, _ = fmt.Fprintln(t.out.Stderr, "cannot read the change log, trying again:", cause) })
		}
		select {
		case <-time.After(retryPause):
		case <-ctx.Done():
			return page, context.Cause(ctx)
		}
	}
}

// requestPage sends one request to follow. It gives up when the connection breaks, because the reply is then lost.
func (t *tail) requestPage(ctx context.Context, conn *nats.Conn, body []byte, timeout time.Duration) (*nats.Msg, error) {
	lost := conn.StatusChanged(nats.RECONNECTING)
	defer conn.RemoveStatusListener(lost)
	ctx, cancel := context.WithTimeout(ctx, followWait+timeout)
	defer cancel()
	go func() {
		select {
		case <-lost:
			cancel()
		case <-ctx.Done():
		}
	}()
	return conn.RequestWithContext(ctx, t.service+".follow", body)
}

// content returns the headers and the body of a message.
func (m messageJSON) content() (nats.Header, []byte) {
	header := nats.Header{}
	for key, value := range m.Headers {
		header.Set(key, value)
	}
	if m.Body != nil {
		return header, []byte(*m.Body)
	}
	return header, m.Base64
}
