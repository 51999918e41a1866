package nats

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/grove-coordination/grove/sdk"
)

const (
	userInfoSubject = "$SYS.REQ.USER.INFO" // on which a NATS server tells a client its NATS account
	loginPrefix     = "grove-login-"       // starts that name if the client has logged in to an account of Grove

	followWait = 2 * time.Second // how long one request waits for a change
)

// hasAccount reports whether the embedded server has let a client in with an account, and not as a user of its settings.
func (t *tail) hasAccount(ctx context.Context, conn *nats.Conn) (bool, error) {
	if conn.Opts.UserInfo == nil && conn.Opts.TokenHandler == nil && !strings.Contains(strings.Join(conn.Opts.Servers, ","), "@") {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, t.conn.Timeout)
	defer cancel()
	defer conn.SetErrorHandler(conn.ErrorHandler())
	conn.SetErrorHandler(func(*nats.Conn, *nats.Subscription, error) { cancel() }) // a user may lack the permission, but no account
	reply, err := conn.RequestWithContext(ctx, userInfoSubject, nil)
	if errors.Is(err, context.Canceled) || errors.Is(err, nats.ErrNoResponders) {
		return false, nil
	} else if err != nil {
		return false, fmt.Errorf("ask the NATS server for the login: %w", err)
	}
	var info struct{ Data struct{ Account string } }
	return json.Unmarshal(reply.Data, &info) == nil && strings.HasPrefix(info.Data.Account, loginPrefix), nil
}

// changePage is the reply to a request to follow.
type changePage struct {
	After    string
	Messages []messageJSON
}

// printAccount prints the changes that the account may read, from the change log. It continues after a lost connection.
func (t *tail) printAccount(ctx context.Context, conn *nats.Conn, subject string) error {
	if _, err := fmt.Fprintln(t.out.Stderr, "reading", t.selected.name, "from the change log; only nodes that your account may read appear"); err != nil {
		return err
	}
	for n, after := 0, strconv.FormatInt(max(t.from-1, 0), 10); ; {
		page, err := t.follow(ctx, conn, subject, after)
		if err != nil {
			return err
		}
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

// follow returns the next page of changes. It asks again while the server is away.
func (t *tail) follow(ctx context.Context, conn *nats.Conn, subject, after string) (page changePage, err error) {
	body, err := json.Marshal(map[string]any{"after": after, "subject": subject, "wait_ms": followWait.Milliseconds()})
	if err != nil {
		return page, err
	}
	for {
		reply, err := t.requestPage(ctx, conn, body)
		switch {
		case conn.IsClosed():
			return page, endOf(conn)
		case errors.Is(err, nats.ErrNoResponders) && conn.Stats().Reconnects == 0: // later, a server is starting
			return page, fmt.Errorf("nothing answers on %s.follow: --service must have the server's value of nats.service", t.service)
		case err != nil, reply.Header.Get(micro.ErrorCodeHeader) == strconv.Itoa(int(sdk.CodeConnectionLoss)):
		case reply.Header.Get(micro.ErrorHeader) != "":
			return page, errors.New(reply.Header.Get(micro.ErrorHeader))
		default:
			err = json.Unmarshal(reply.Data, &page)
			return page, err
		}
		select {
		case <-time.After(retryPause):
		case <-ctx.Done():
			return page, ctx.Err()
		}
	}
}

// requestPage sends one request to follow. It gives up when the connection breaks, because the reply is then lost.
func (t *tail) requestPage(ctx context.Context, conn *nats.Conn, body []byte) (*nats.Msg, error) {
	lost := conn.StatusChanged(nats.RECONNECTING)
	defer conn.RemoveStatusListener(lost)
	ctx, cancel := context.WithTimeout(ctx, followWait+t.conn.Timeout)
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
