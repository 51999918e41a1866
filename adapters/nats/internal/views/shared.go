package views

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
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

const (
	maxSharedFollowing = 2048 // requests of all clients without an account at a time, at one member

	// loginInterval is the least time between two logins with the publisher's token. The Grove server delays the logins
	// after many failures, so the requests of clients must not cause one each.
	loginInterval = time.Second
)

var errOtherToken = errors.New("the publisher has another token: ask again")

// SharedConfig says what the clients without an account see. Of Config it needs Host, Following, Format, Service and Hub.
type SharedConfig struct {
	Config
	LogIn   func(context.Context) ([]sdk.Identity, error) // proves the publisher's token; nil without one
	Trim    func(*sdk.Transaction)                        // removes the unpublished changes that Following lets pass
	Outages *sdk.OutageSignal                             // says when other members must get the requests
}

// Shared serves all clients without an account, at the embedded server or at an external one. It shows them what the
// shared stream shows. As a host, it has only Status and Snapshot.
//
// It has one view at a time, without a relay. A request starts that view, and an outage or the end of the token ends it.
type Shared struct {
	sdk.UnimplementedHost
	config  SharedConfig
	life    context.Context
	running sync.WaitGroup // the goroutines of the views

	turn     chan struct{} // has a value while a goroutine uses the fields below, or starts a view
	view     *view         // nil before the first request, and after a failure
	failure  error         // of the last attempt to start a view
	loggedIn time.Time     // the end of the last such attempt
}

// StartShared answers the requests to follow on a connection, also after it has reconnected, until stop is called.
func StartShared(ctx context.Context, conn *nats.Conn, c SharedConfig) (s *Shared, stop func(), err error) {
	life, end := context.WithCancelCause(ctx)
	s = &Shared{config: c, life: life, turn: make(chan struct{}, 1)}
	memory := replies.Memory{Budget: replies.NewBudget()}
	requests := newFollowRequests(maxSharedFollowing, "without an account", new(atomic.Int32), memory, s.answerFollow)
	leave, err := queue.Subscribe(conn, c.Outages, c.Service+".follow", micro.DefaultQueueGroup, func(m *nats.Msg) {
		if service.MayAnswer(m, c.Format.Prefix) {
			requests.receive(m, int(conn.MaxPayload()))
		}
	})
	stop = func() {
		leave()
		end(errStopped)
		requests.close()
		s.turn <- struct{}{} // no view starts afterwards
		<-s.turn
		s.running.Wait()
	}
	if err != nil {
		stop()
		return nil, nil, fmt.Errorf("subscribe to %s.follow: %w", c.Service, err)
	}
	return s, stop, nil
}

// answerFollow implements followAnswerer. It refuses a filter for other subjects, because that request may be meant for
// another cluster at the same NATS server, and an empty page would move the client past that cluster's changes.
func (s *Shared) answerFollow(memory budget.Reserver, q followRequest, at *message.Position) *nats.Msg {
	if published := s.config.Format.Prefix + ".>"; !server.SubjectsCollide(q.Subject, published) {
		text := fmt.Sprintf("subject: the publisher that answers %s.follow has only the subjects %s", s.config.Service, published)
		return service.ErrorReply(sdk.CodeBadArguments, text)
	}
	w, err := s.currentView()
	if err != nil {
		return service.ErrorReply(sdk.CodeConnectionLoss, err.Error())
	}
	return w.answerFollow(memory, q, at)
}

// Status implements sdk.Host.
func (s *Shared) Status(ctx context.Context) (sdk.Status, error) { return s.config.Host.Status(ctx) }

// Snapshot implements sdk.Host. A failure of the publisher's token has no code, because the client's own login is valid.
func (s *Shared) Snapshot(ctx context.Context, path string) (sdk.Snapshot, error) {
	w, err := s.currentView()
	if err != nil {
		return nil, errors.New(err.Error())
	}
	snapshot, err := w.host.Snapshot(ctx, path)
	if errors.Is(err, sdk.ErrRevoked) {
		return nil, errors.New(err.Error())
	}
	return snapshot, err
}

// currentView returns the view for the publisher's present login, and starts it if there is none.
func (s *Shared) currentView() (*view, error) {
	s.turn <- struct{}{}
	defer func() { <-s.turn }()
	if outage, _ := s.config.Outages.Current(); outage != sdk.NoOutage {
		return nil, outage
	}
	if s.life.Err() != nil {
		return nil, context.Cause(s.life)
	}
	ended := s.view != nil && s.view.life.Err() != nil
	if ended || time.Since(s.loggedIn) >= loginInterval {
		s.view, s.failure = s.renew(s.view)
		s.loggedIn = time.Now()
	}
	return s.view, s.failure
}

// renew returns a view if it is still that of the publisher's login, and otherwise ends it and starts another. The view may
// be nil. The caller has the turn.
func (s *Shared) renew(former *view) (*view, error) {
	ctx, cancel := context.WithTimeout(s.life, hangTime)
	defer cancel()
	var who []sdk.Identity
	var err error
	if s.config.LogIn != nil {
		who, err = s.config.LogIn(ctx)
	}
	if former != nil && former.life.Err() == nil {
		if err != nil || slices.Equal(who, former.host.who) { // like the publisher, it keeps a valid token without its file
			return former, nil
		}
		former.end(errOtherToken)
	}
	if err != nil {
		return nil, err
	}
	serving, release := s.config.Outages.WhileServing(s.life) // the requests that wait then go to another member
	w := newView(serving, s.config.Config, who)
	w.host.nodes = publishedNodes(s.config, who)
	_, err = w.host.awaitRights(ctx)
	if err != nil {
		release()
		return nil, err
	}
	s.running.Go(func() {
		defer release()
		w.end(w.host.followRights(w.life))
	})
	return w, nil
}
