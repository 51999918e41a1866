package nats

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/replies"
	"github.com/grove-coordination/grove/adapters/nats/internal/subscriptions"
	"github.com/grove-coordination/grove/sdk"
)

// subscriptionConfig describes subscriptions that show what the messages show. The caller adds whose they are.
func (f *Frontend) subscriptionConfig(visibility message.Visibility) subscriptions.Config {
	s := f.settings
	return subscriptions.Config{
		Subject: s.Service + subscriptions.Request, Prefix: s.Subject, Cluster: s.Cluster, Visibility: visibility,
		Publishes: func(c *sdk.Change) bool { return f.filter.Passes(c.Kind) && f.filter.Includes(c.Path) },
		Wait:      subscriptions.EmbeddedWait, Limits: &f.openRequests,
	}
}

// startSubscriptions starts to answer the subscribers without an account. Package views answers the others.
func (f *Frontend) startSubscriptions(ctx context.Context, b *broker) (stop func(), err error) {
	if f.settings.Service == "" {
		return func() {}, nil
	}
	c := f.subscriptionConfig(f.visibility)
	c.Memory = replies.Memory{Budget: replies.NewBudget()}
	c.Next = func(ctx context.Context, request sdk.SubscriptionRequest) (sdk.SubscriptionPage, error) {
		by, err := f.publisherLogin.subscriber(ctx)
		if err != nil {
			return sdk.SubscriptionPage{}, err
		}
		page, err := f.whole.NextChanges(ctx, by, request)
		if errors.Is(err, sdk.ErrRevoked) { // the client's own login is valid, and the operator will replace the token
			err = errors.New("the publisher's token: " + err.Error())
		}
		return page, err
	}
	if b.server != nil {
		c.Subject = b.server.LocalSubject()
	} else {
		c.Wait = subscriptions.ExternalWait
		c.Outages = f.outages
	}
	var stopTakeover func()
	c.Next, stopTakeover = f.withTakeover(b, c.Next)
	stopRequests, err := subscriptions.Start(ctx, b.serviceConn, c)
	if err != nil {
		stopTakeover()
		return nil, err
	}
	return func() { stopRequests(); stopTakeover() }, nil
}

// tokenInterval is the least time between two logins with the publisher's token. The Grove server delays the logins after
// many failures, so the requests of clients must not cause one each.
const tokenInterval = time.Second

// publisherLogin finds whose subscriptions the clients without an account use. Many goroutines may use it at once.
type publisherLogin struct {
	frontend *Frontend

	mu      sync.Mutex // guards the fields below
	who     []sdk.Identity
	failure error
	due     time.Time // of the next login
}

// subscriber returns the login of the publisher's token, or without a token the frontend.
func (p *publisherLogin) subscriber(ctx context.Context) (sdk.Subscriber, error) {
	f := p.frontend
	if f.settings.Token == "" {
		return sdk.Subscriber{Frontend: f.Name()}, nil
	}
	p.mu.Lock()
	who, failure, due := p.who, p.failure, !time.Now().Before(p.due)
	if due && (who != nil || failure != nil) { // the other requests use the last result meanwhile
		p.due = time.Now().Add(tokenInterval)
	}
	p.mu.Unlock()
	if !due {
		return sdk.Subscriber{Who: who}, failure
	}
	now, err := f.settings.logIn(ctx, f.whole)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.due = time.Now().Add(tokenInterval)
	switch {
	case err == nil:
		p.who, p.failure = now, nil
	case p.who == nil: // like the publisher, it keeps a valid token without its file
		p.failure = errors.New(err.Error()) // without a code, so that the client asks again
	}
	return sdk.Subscriber{Who: p.who}, p.failure
}
