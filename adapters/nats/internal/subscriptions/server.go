package subscriptions

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/queue"
	"github.com/grove-coordination/grove/adapters/nats/internal/replies"
	"github.com/grove-coordination/grove/adapters/nats/internal/service"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/budget"
)

// Request follows the prefix of the service in the subject of the request.
const Request = ".next"

// The values of Config.Wait. A client of the embedded server loses its connection together with its member. A client of an
// external server learns of a failed member only by a timeout.
const (
	EmbeddedWait = 20 * time.Second
	ExternalWait = time.Second
)

// answerTime is how long the Grove server may take beyond the wait of a request.
const answerTime = 30 * time.Second

// Config describes the subscriptions of some clients.
type Config struct {
	Subject string // of the requests
	// Next calls sdk.Host.NextChanges for these clients.
	Next func(context.Context, sdk.SubscriptionRequest) (sdk.SubscriptionPage, error)

	Prefix     string                 // of the subjects of changes, to which no reply may go
	Cluster    string                 // see message.Format
	Publishes  func(*sdk.Change) bool // reports whether a change passes nats.paths and nats.kinds
	Visibility message.Visibility
	Wait       time.Duration // that the replies recommend

	Outages *sdk.OutageSignal // says when other members must get the requests; may be nil
	Limits  *Limits
	Memory  replies.Memory // also names the user
}

// handler answers the requests on one connection.
type handler struct {
	Config
	conn  *nats.Conn
	life  context.Context
	inbox string // starts the reply subjects of the replies; their ack follows

	mu      sync.Mutex // is held while running grows, and while life ends
	running sync.WaitGroup
}

// Start answers requests on a connection, also after it has reconnected, until stop is called.
func Start(ctx context.Context, conn *nats.Conn, c Config) (stop func(), err error) {
	life, end := context.WithCancel(ctx)
	h := &handler{Config: c, conn: conn, life: life, inbox: conn.NewInbox() + "."}
	unheard, inboxErr := conn.Subscribe(h.inbox+">", h.receiveStatus)
	leave, err := queue.Subscribe(conn, c.Outages, c.Subject, micro.DefaultQueueGroup, h.receive)
	stop = func() {
		leave()
		_ = unheard.Unsubscribe() // fails only for nil, and on a closed connection
		h.mu.Lock()
		end()
		h.mu.Unlock()
		h.running.Wait()
	}
	if err = errors.Join(err, inboxErr); err != nil {
		stop()
		return nil, fmt.Errorf("subscribe to %s: %w", c.Subject, err)
	}
	return stop, nil
}

// begin runs the work for a message in a goroutine, unless the user is at its limit or the handler has stopped.
func (h *handler) begin(m *nats.Msg, work func()) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.life.Err() != nil {
		return errors.New("the member stops: ask again")
	}
	leave, err := h.Limits.enter(h.Memory.User, min(len(m.Data), maxRequest))
	if err == nil {
		h.running.Go(func() {
			defer leave()
			work()
		})
	}
	return err
}

func (h *handler) receive(m *nats.Msg) {
	if !service.MayAnswer(m, h.Prefix) {
		return
	}
	request, err := parseRequest(m.Data)
	if err != nil {
		_ = m.RespondMsg(service.ErrorReply(sdk.CodeBadArguments, err.Error())) // without a connection, the request times out
		return
	}
	err = h.begin(m, func() {
		memory := h.Memory.Begin()
		defer memory.Free()
		_ = m.RespondMsg(h.answer(memory, request))
	})
	if err != nil {
		_ = m.RespondMsg(service.ErrorReply(sdk.CodeSystemError, err.Error()))
	}
}

// answer returns the reply to a request. Without memory for its page, it gives that back, waits, and asks again.
func (h *handler) answer(memory budget.Reserver, request sdk.SubscriptionRequest) *nats.Msg {
	ctx, cancel := context.WithTimeout(h.life, request.Wait+answerTime)
	defer cancel()
	maxPayload := int(h.conn.MaxPayload())
	request.MaxBytes = maxPayload / 8 // JSON can turn a byte into six
	var p page
	var hasClaim bool
	err := budget.Do(ctx, memory, func(ctx context.Context) error {
		next, err := h.Next(ctx, request)
		if err != nil {
			return err
		}
		var bytes int
		p, bytes = h.pageOf(&next, maxPayload)
		hasClaim = next.Gap || len(next.Changes) > 0
		if err = budget.MeterOf(ctx).Add(replies.Copies * bytes); err != nil {
			p, request.Wait = page{}, 0
			h.giveBack(next.Ack)
		}
		return err
	})
	if err != nil {
		return service.ErrorReply(codeOf(err), textOf(err))
	}
	body, _ := json.Marshal(p) // texts and numbers cannot fail
	reply := &nats.Msg{Data: body}
	if subject := h.inbox + p.Ack; hasClaim && len(subject) < message.MaxSubject && server.IsValidLiteralSubject(subject) {
		reply.Reply = subject
	}
	return reply
}

// receiveStatus takes the status with which NATS says that no client has got a reply.
func (h *handler) receiveStatus(m *nats.Msg) {
	if m.Header.Get("Status") == "503" {
		_ = h.begin(m, func() { h.giveBack(strings.TrimPrefix(m.Subject, h.inbox)) }) // or the changes come again after a timeout
	}
}

// giveBack frees the changes of a reply that reaches no process. After a failure they come again after a timeout.
func (h *handler) giveBack(ack string) {
	ctx, cancel := context.WithTimeout(h.life, sdk.SubscriptionTimeout)
	defer cancel()
	_, _ = h.Next(ctx, sdk.SubscriptionRequest{Ack: ack, Undelivered: true})
}

// codeOf returns the code of an error. After CodeConnectionLoss, the client repeats its request.
func codeOf(err error) sdk.Code {
	if errors.Is(err, sdk.ErrRevoked) {
		return sdk.CodeAuthFailed
	}
	if code, ok := errors.AsType[sdk.Code](err); ok {
		return code
	}
	return sdk.CodeConnectionLoss
}

// textOf returns the text of an error without its code, on one line.
func textOf(err error) string {
	return strings.ReplaceAll(strings.TrimPrefix(err.Error(), codeOf(err).Error()+": "), "\n", "; ")
}
