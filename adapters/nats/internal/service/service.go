package service

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"
	"golang.org/x/sync/semaphore"

	"github.com/grove-coordination/grove/adapters/internal/jsonsize"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/queue"
	"github.com/grove-coordination/grove/adapters/nats/internal/replies"
	"github.com/grove-coordination/grove/sdk"
)

const (
	requestTimeout = 5 * time.Second // for the Grove server to answer
	sessionTimeout = 6 * time.Second
	maxWaiting     = 16 << 20 // bytes of the waiting requests of all clients
	maxDecoded     = 8 << 20  // bytes of the large requests that are being served
	maxBehind      = 256      // requests not queued yet, beyond which a refusal gets no reply: other clients wait behind them
	smallRequest   = 64 << 10 // bytes
	maxServed      = 8        // clients at a time, each with a session

	maxWaitingOfLogin = 10 << 20 // replaces maxWaiting with Config.OneLogin; the largest request fits
	maxServedOfLogin  = 4
)

// Config describes the service.
type Config struct {
	Prefix   string                        // of the endpoints' subjects
	Metadata map[string]string             // is shown by $SRV.INFO
	Status   func(ctx context.Context) any // returns the reply of the endpoint status, which must marshal to JSON

	Requests   bool // enables get, list, set, delete and multi
	Host       sdk.Host
	Visibility message.Visibility
	Outages    *sdk.OutageSignal // says when other members must get these requests; may be nil
	Memory     replies.Memory    // for the replies to get and list

	// OneLogin makes a small service for the clients of one login, which Host adds to the sessions. It leaves the status and
	// $SRV to the service of all clients, and also has the endpoint report.
	OneLogin bool
}

// endpoint answers the body of a request. The reply must marshal to JSON.
type endpoint func(h *handler, body []byte) (reply any, failed *failure)

// failure is the reply to a request that has failed: ZooKeeper's error code, and a text.
type failure struct {
	Code sdk.Code `json:"code"`
	Text string   `json:"text"`
}

func (f *failure) Error() string { return fmt.Sprintf("%d:%s", f.Code, f.Text) }

// service holds the waiting requests and the sessions.
type service struct {
	Config
	directory *directory
	requests  *queue.Queue
	decoded   *semaphore.Weighted // see maxDecoded
	sessions  *sdk.CallerPool
}

// Start answers requests on a connection, also after it has reconnected, until stop is called.
func Start(ctx context.Context, conn *nats.Conn, c Config) (stop func(), err error) {
	ctx, cancel := context.WithCancel(ctx)
	waiting, served := maxWaiting, maxServed
	if c.OneLogin {
		waiting, served = maxWaitingOfLogin, maxServedOfLogin
	}
	s := &service{
		Config: c, requests: queue.New(waiting, served), decoded: semaphore.NewWeighted(maxDecoded),
		sessions: sdk.NewCallerPool(c.Host, sdk.Login{Timeout: sessionTimeout}, served),
	}
	status := func() any {
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		return c.Status(ctx)
	}
	s.directory = newDirectory(c.Metadata, status)
	var subscriptions []*nats.Subscription
	keep := func(subscription *nats.Subscription, failed error) {
		if subscriptions = append(subscriptions, subscription); err == nil {
			err = failed
		}
	}
	endpoints := map[string]endpoint{}
	if c.Requests {
		endpoints["get"], endpoints["list"], endpoints["set"] = (*handler).get, (*handler).list, (*handler).set
		endpoints["delete"], endpoints["multi"] = (*handler).delete, (*handler).multi
	}
	if c.OneLogin {
		endpoints["report"] = (*handler).report
	}
	var handlers map[string]nats.MsgHandler
	if !c.OneLogin {
		handlers, err = s.directory.handlers()
		keep(conn.QueueSubscribe(c.Prefix+".status", micro.DefaultQueueGroup, s.statusReceiver(status)))
	}
	var leaves []func()
	for name, answer := range endpoints {
		leave, failed := queue.Subscribe(conn, c.Outages, c.Prefix+"."+name, micro.DefaultQueueGroup, s.receiver(ctx, name, answer))
		leaves, err = append(leaves, leave), cmp.Or(err, failed)
	}
	for subject, handler := range handlers {
		keep(conn.Subscribe(subject, handler))
	}
	stop = func() {
		for _, leave := range leaves {
			leave()
		}
		for _, subscription := range subscriptions {
			_ = subscription.Unsubscribe() // fails only for nil, and on a closed connection
		}
		cancel()
		s.requests.Close()
		s.sessions.Close()
	}
	if err != nil {
		stop()
		return nil, fmt.Errorf("service: %w", err)
	}
	return stop, nil
}

// statusReceiver returns the function that answers requests for the status. They skip the queue, which stands still while
// the cluster does not answer.
func (s *service) statusReceiver(status func() any) nats.MsgHandler {
	count := s.directory.add("status", s.Prefix+".status")
	return func(m *nats.Msg) {
		started := time.Now()
		err := respond(m, status(), nil)
		count(time.Since(started), err)
	}
}

// receiver returns the function that queues the requests for an endpoint.
func (s *service) receiver(ctx context.Context, name string, answer endpoint) nats.MsgHandler {
	count := s.directory.add(name, s.Prefix+"."+name)
	full := &failure{sdk.CodeSystemError, queue.ErrFull.Error()}
	refusal, reads := ErrorReply(full.Code, full.Text), name == "get" || name == "list"
	return func(m *nats.Msg) {
		serve := func() {
			started := time.Now()
			reply, failed := s.serve(ctx, m, answer)
			if reads && failed == nil { // the reply to a write must not fail
				memory := s.Memory.Begin()
				defer memory.Free()
				failed = reserve(ctx, memory, reply)
			}
			err := respond(m, reply, failed)
			count(time.Since(started), err)
		}
		refuse := func() {
			if behind, _, _ := m.Sub.Pending(); behind < maxBehind {
				_ = m.RespondMsg(&nats.Msg{Header: refusal.Header, Data: refusal.Data}) // the client may have gone
			}
			count(0, full)
		}
		r := queue.Request{Msg: m, Serve: serve, Refuse: refuse}
		if !reads {
			r.Scope = func() string { return scopeOf(m.Data) }
		}
		s.requests.Add(r)
	}
}

// serve answers a request in the session of its client.
func (s *service) serve(ctx context.Context, m *nats.Msg, answer endpoint) (any, *failure) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if size := int64(min(len(m.Data), maxDecoded)); size > smallRequest {
		if err := s.decoded.Acquire(ctx, size); err != nil {
			return nil, &failure{sdk.CodeSystemError, "large requests of other clients take too long; nothing was changed"}
		}
		defer s.decoded.Release(size)
	}
	callers, giveBack := s.sessions.Borrow(queue.ClientOf(m))
	defer giveBack()
	return answer(&handler{ctx: ctx, host: s.Host, session: &session{callers: callers}, visibility: s.Visibility, account: s.OneLogin}, m.Data)
}

// reserve waits for the memory in which a reply is encoded.
func reserve(ctx context.Context, memory *replies.Reply, reply any) *failure {
	err := memory.Reserve(ctx, replies.Copies*jsonsize.Of(reply))
	if err != nil {
		return &failure{sdk.CodeSystemError, err.Error()}
	}
	return nil
}

// respond sends a failure, or else a reply as JSON. If NATS rejects the reply, it sends that as a failure. It returns the
// failure that it has sent.
func respond(m *nats.Msg, reply any, failed *failure) error {
	if failed == nil {
		body := mustMarshal(reply)
		err := m.Respond(body)
		if err == nil {
			return nil
		}
		failed = &failure{sdk.CodeSystemError, fmt.Sprintf("cannot send a reply of %d bytes: %v", len(body), err)}
	}
	_ = m.RespondMsg(ErrorReply(failed.Code, failed.Text)) // the client may have gone
	return failed
}

// MayAnswer reports whether a request has a reply subject that is neither one of NATS' own nor below the prefix of the
// changes. On an external server the reply has the publisher's permissions.
func MayAnswer(request *nats.Msg, prefix string) bool {
	return request.Reply != "" && !strings.HasPrefix(request.Reply, "$") && !strings.HasPrefix(request.Reply, prefix+".")
}

// ErrorReply returns the reply for an error. It has the code and the text both in the error headers of NATS and in the body.
func ErrorReply(code sdk.Code, text string) *nats.Msg {
	return &nats.Msg{Data: mustMarshal(map[string]failure{"error": {code, text}}), Header: nats.Header{
		micro.ErrorCodeHeader: {strconv.FormatInt(int64(code), 10)}, micro.ErrorHeader: {text},
	}}
}

func mustMarshal(reply any) []byte {
	body, err := json.Marshal(reply)
	if err != nil {
		panic(fmt.Sprintf("nats: cannot write a reply as JSON: %v", err))
	}
	return body
}
