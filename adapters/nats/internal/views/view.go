package views

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/adapters/internal/share"
	"github.com/grove-coordination/grove/adapters/nats/internal/consumers"
	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
	"github.com/grove-coordination/grove/adapters/nats/internal/service"
	"github.com/grove-coordination/grove/adapters/nats/internal/snapshot"
	"github.com/grove-coordination/grove/adapters/nats/internal/spaces"
	"github.com/grove-coordination/grove/adapters/nats/internal/subscriptions"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

const servingInterval = 50 * time.Millisecond // between two looks at a member that does not serve yet

// view serves the clients of one login.
type view struct {
	Config
	host    *loginHost // replaces Config.Host
	account string
	owner   share.Owner
	life    context.Context
	end     context.CancelCauseFunc
	clients map[uint64]struct{} // Views.mu guards it

	following atomic.Int32 // the requests to follow that have a place

	disconnect     func()        // disconnects the clients after the end; it may be called again
	streamsChanged chan struct{} // gets a value when the accounts have other streams, unless one waits

	ready        chan struct{}          // is closed when the relay follows the change log and requests are answered
	loginAccount *embedded.LoginAccount // is set before that
	shared       bool                   // is set before that too: the login account reaches the shared stream
	kept         []string               // likewise: the consumers that it keeps there beside its own stream
	stops        []func()               // end what start has begun, the last one first
}

func newView(ctx context.Context, c Config, who []sdk.Identity) *view {
	w := &view{Config: c, host: &loginHost{Host: c.Host, who: who}, account: spaces.AccountOf(who), clients: map[uint64]struct{}{}, ready: make(chan struct{})}
	w.owner, w.streamsChanged = share.Owner{User: access.UserOf(who)}, make(chan struct{}, 1)
	w.host.nodes = nodesOf(c.Host, who)
	w.memory.User = w.owner.User
	w.life, w.end = context.WithCancelCause(ctx)
	return w
}

// run serves until the view ends. It then calls disconnect before anything else, because stopping the rest can take seconds.
func (w *view) run(server *embedded.Server) {
	err := w.start(server)
	if err != nil {
		w.end(err)
	} else {
		close(w.ready)
	}
	<-w.life.Done()
	w.disconnect()
	if why := context.Cause(w.life); err == nil && !errors.Is(why, errUnused) && !errors.Is(why, errStopped) {
		w.Log.Info("the NATS clients of a login are disconnected", "account", w.account, "reason", why)
	}
	for _, stop := range slices.Backward(w.stops) {
		stop()
	}
}

// start starts the relay and the requests in a new login account.
func (w *view) start(server *embedded.Server) error {
	zxid, err := w.awaitServing()
	if err != nil {
		return err
	}
	rights, err := w.host.awaitRights(w.life)
	if err != nil {
		return err
	}
	stream, err := w.streamOf(w.life, false)
	if err != nil {
		return err
	}
	own, refusal := stream.ID != 0 || stream.OnDemand, ""
	if own {
		err = w.takeAccountForStream(server, stream, rights)
	} else {
		refusal, err = w.takeLoginAccount(server, rights)
	}
	if err != nil {
		return err
	}
	w.stops = append(w.stops, w.loginAccount.GiveBack)
	var pipe net.Conn
	publishing, err := w.connect(func(options ...nats.Option) (conn *nats.Conn, err error) {
		conn, pipe, err = w.loginAccount.ConnectPipe(options...)
		return conn, err
	})
	if err != nil {
		return err
	}
	w.Format.MaxPayload = int(publishing.MaxPayload())
	var running sync.WaitGroup // its goroutines end with the view
	w.stops = append(w.stops, running.Wait)
	running.Go(func() { w.end(w.relay(zxid, publisher.NewPipeSender(pipe))) })
	running.Go(func() { w.end(w.host.followRights(w.life)) })
	answering, err := w.connect(w.loginAccount.ConnectAsService)
	if err != nil {
		return err
	}
	link := &streamLink{view: w, server: server, running: &running}
	switch {
	case own:
		err = errors.Join(link.start(publishing), w.loginAccount.ScreenBucket(publishing, answering),
			w.loginAccount.ScreenKept(publishing, answering, func(body []byte) { w.Consumers.Names.Declare(w.account, body) }))
	case refusal != "":
		err = w.refuseJetStream(publishing, refusal)
	case w.shared:
		err = w.countConsumers(publishing, answering)
	}
	if err != nil {
		return err
	}
	running.Go(func() { w.end(link.follow()) })
	if w.Service == "" {
		return nil
	}
	if err := w.startRequests(server, answering); err != nil {
		return err
	}
	return answering.FlushTimeout(time.Minute)
}

// takeLoginAccount takes the account of a login without its own stream, and says why it does not reach the shared one.
func (w *view) takeLoginAccount(server *embedded.Server, rights sdk.Rights) (refusal string, err error) {
	if rights.At("/")&sdk.PermRead == 0 { // only the limit of a token takes this away
		refusal = "this token may read no path, so it has no stream: create one with --allow PATH:r"
	} else {
		allowed, err := w.mayReadShared(server)
		if err != nil {
			return "", err
		}
		if !allowed {
			refusal = "with nats.data: all, only administrators reach the shared stream: see 'grove stream set --help'"
		}
	}
	if refusal != "" && w.Consumers != nil {
		w.loginAccount, err = server.TakeForStream(0) // no stream account is attached, so its JetStream requests only reach refuseJetStream
		return refusal, err
	}
	w.shared = refusal == "" && w.Consumers != nil
	w.loginAccount, err = server.TakeLoginAccount(refusal == "")
	return "", err
}

// refuseJetStream answers the JetStream requests of the login account with an error. Without an answer, a client would take
// the status 503 for an election.
func (w *view) refuseJetStream(publishing *nats.Conn, why string) error {
	conn, err := w.connect(w.loginAccount.ConnectAsService)
	if err != nil {
		return err
	}
	return w.loginAccount.Waiting(publishing, func(request embedded.WaitingRequest) {
		_ = request.Refuse(conn, http.StatusBadRequest, why) // a failure of the connection ends the view
	})
}

// awaitServing returns the member's zxid as soon as it serves. Before that it may not know of a revocation.
func (w *view) awaitServing() (zxid int64, err error) {
	for {
		status, err := w.host.Status(w.life)
		if err != nil || status.Serving {
			return status.Zxid, err
		}
		select {
		case <-time.After(servingInterval):
		case <-w.life.Done():
			return 0, context.Cause(w.life)
		}
	}
}

// connect opens a connection whose loss ends the view, so that no client misses a change without notice.
func (w *view) connect(open func(...nats.Option) (*nats.Conn, error)) (*nats.Conn, error) {
	conn, err := open(nats.NoReconnect(), nats.Timeout(time.Minute),
		nats.ClosedHandler(func(*nats.Conn) { w.end(nats.ErrConnectionClosed) }),
		nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) {
			w.Log.Debug("error of a connection to NATS", "account", w.account, "error", err)
		}))
	if err != nil {
		return nil, fmt.Errorf("connect: %w", err)
	}
	w.stops = append(w.stops, conn.Close)
	return conn, nil
}

// startRequests starts to answer the requests that the settings allow.
func (w *view) startRequests(server *embedded.Server, conn *nats.Conn) error {
	keep := func(stop func(), err error) error {
		if err == nil {
			w.stops = append(w.stops, stop)
		}
		return err
	}
	err := keep(w.startFollow(conn))
	if err == nil {
		err = keep(w.startSubscriptions(conn))
	}
	if err == nil && w.Consumers != nil {
		streams := func(ctx context.Context) ([]consumers.Stream, error) { return w.visibleStreams(ctx, server) }
		_, err = conn.Subscribe(w.Service+".consumers", w.Consumers.Handler(w.life, streams))
	}
	if err == nil {
		_, err = conn.Subscribe(w.Service+consumers.ManageSubjects, w.Manager.Handler(w.life, w.consumerViewer))
	}
	if err == nil {
		err = keep(service.Start(w.life, conn, service.Config{
			Prefix: w.Service, Requests: w.Requests, Host: w.host, Visibility: message.ShowAll, OneLogin: true, Memory: w.memory,
		}))
	}
	if err == nil && w.Snapshots != nil {
		c := *w.Snapshots
		c.Host, c.OneLogin, c.Memory = w.host, true, w.memory
		err = keep(snapshot.Start(w.life, conn, c))
	}
	return err
}

// startSubscriptions starts to answer the login's durable subscribers.
func (w *view) startSubscriptions(conn *nats.Conn) (stop func(), err error) {
	c := w.Subscriptions
	c.Memory = w.memory
	c.Next = func(ctx context.Context, request sdk.SubscriptionRequest) (sdk.SubscriptionPage, error) {
		return w.Config.Host.NextChanges(ctx, sdk.Subscriber{Who: w.host.who}, request)
	}
	c.Next = w.withTakeover(c.Next)
	return subscriptions.Start(w.life, conn, c)
}
