package views

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/grove-coordination/grove/adapters/internal/share"
	"github.com/grove-coordination/grove/adapters/nats/internal/consumers"
	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/fanout"
	"github.com/grove-coordination/grove/adapters/nats/internal/fence"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/replies"
	"github.com/grove-coordination/grove/adapters/nats/internal/snapshot"
	"github.com/grove-coordination/grove/adapters/nats/internal/subscriptions"
	"github.com/grove-coordination/grove/adapters/nats/internal/takeover"
	"github.com/grove-coordination/grove/adapters/nats/internal/testhook"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

const (
	maxViews     = 1024 // of one member
	maxOfAccount = 64   // of these for the passwords and tokens of one account

	checkInterval = time.Second // between two looks for unused views
)

var (
	errUnused  = errors.New("the last client of the login has gone")
	errStopped = errors.New("the NATS server stops")
)

// Config says what views show.
type Config struct {
	Host      sdk.Host
	Following sdk.Following  // the published paths and kinds, and whether details are wanted
	Format    message.Format // may show all data, because the host gives only what a login may read

	SharesPrivate bool   // the stream and the bucket have the data of private nodes
	Bucket        string // its name; "" for none

	Service   string           // the prefix of the subjects of requests; "" for none
	Requests  bool             // enables get, list, set, delete and multi
	Snapshots *snapshot.Config // nil for none; a view sets Host

	Subscriptions subscriptions.Config // a view sets Next and Memory

	Manager      *consumers.Manager
	Consumers    *consumers.Inspector      // nil without JetStream
	Durables     *consumers.Durables       // likewise
	UseJetStream func()                    // likewise; is called for each request that waits for the stream of an account
	SharedStream func() []consumers.Stream // returns none until the clients reach it

	Takeover takeover.Config                                             // a view adds the fields of its login
	Source   func(stream int64, account string) (takeover.Source, error) // 0 is the shared stream

	Fence       *fence.Fence
	Hub         *fanout.Hub
	subscribers *fanout.Subscribers    // set by New
	idleStreams *consumers.IdleStreams // likewise
	memory      replies.Memory         // likewise; a view sets the user

	Log *slog.Logger
}

// Views holds the views of one embedded server. It implements [embedded.Accounts].
type Views struct {
	config  Config
	server  *embedded.Server
	life    context.Context // ends with Close
	end     context.CancelCauseFunc
	running sync.WaitGroup
	groups  queueGroups

	mu       sync.Mutex       // guards the fields below, and the clients of each view
	byLogin  map[string]*view // by their identities
	byClient map[uint64]*view
	checking bool          // the goroutine of check runs
	checked  chan struct{} // is closed and replaced after each round of check
}

// New returns the views of a server. They cost nothing before the first client.
func New(c Config, server *embedded.Server) *Views {
	c.subscribers = fanout.NewSubscribers(c.Hub, server.Subscriptions(), c.Format)
	c.idleStreams = &consumers.IdleStreams{Inspector: c.Consumers}
	c.memory.Budget = cmp.Or(testhook.Replies, replies.NewBudget())
	v := &Views{config: c, server: server, byLogin: map[string]*view{}, byClient: map[uint64]*view{}, checked: make(chan struct{})}
	v.life, v.end = context.WithCancelCause(context.Background())
	if c.Consumers != nil {
		v.running.Go(v.followStreams)
	}
	return v
}

// Admit implements embedded.Accounts. The client gets every change that its member applies after Admit has returned.
func (v *Views) Admit(ctx context.Context, client uint64, c sdk.Credentials, enter func(*embedded.LoginAccount)) error {
	who, err := sdk.LogIn(ctx, v.config.Host, c)
	if err != nil {
		return err
	}
	w, err := v.joinWhenRoom(ctx, who, client)
	if err != nil {
		return err
	}
	select {
	case <-w.ready:
	case <-w.life.Done():
	case <-ctx.Done():
		return ctx.Err()
	}
	v.mu.Lock() // so remove finds the client in the login account, or the client never enters
	defer v.mu.Unlock()
	if w.life.Err() == nil {
		enter(w.loginAccount)
	}
	return context.Cause(w.life)
}

// join adds a client to the view of a login, which it starts if there is none.
func (v *Views) join(who []sdk.Identity, client uint64) (*view, error) {
	login := fmt.Sprintf("%q", who)
	v.mu.Lock()
	defer v.mu.Unlock()
	w := v.byLogin[login]
	if w == nil || w.life.Err() != nil {
		if err := v.checkLimits(share.Owner{User: access.UserOf(who)}); err != nil {
			return nil, err
		}
		w = newView(v.life, v.config, who)
		v.byLogin[login] = w
		w.disconnect = func() { v.remove(login, w) }
		v.running.Go(func() { w.run(v.server) })
		if !v.checking {
			v.checking = true
			v.running.Go(v.check)
		}
	}
	w.clients[client], v.byClient[client] = struct{}{}, w
	return w, nil
}

// remove disconnects the clients of a view that has ended, and forgets it.
func (v *Views) remove(login string, w *view) {
	v.mu.Lock()
	if v.byLogin[login] == w {
		delete(v.byLogin, login)
	}
	clients := slices.Collect(maps.Keys(w.clients))
	v.mu.Unlock()
	for _, client := range clients {
		_ = v.server.NATS.DisconnectClientByID(client) // the client may have gone
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, client := range clients {
		delete(v.byClient, client)
	}
}

// check ends the views without clients, and checks the queue groups. It returns when no view is left.
func (v *Views) check() {
	for {
		select {
		case <-time.After(checkInterval):
		case <-v.life.Done():
			return
		}
		v.checkQueueGroups()
		if !v.endUnused() {
			return
		}
	}
}

// endUnused does one round of check, and reports whether another is needed.
func (v *Views) endUnused() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	for client, w := range v.byClient {
		if v.server.NATS.GetClient(client) == nil {
			delete(w.clients, client)
			delete(v.byClient, client)
		}
	}
	for _, w := range v.byLogin {
		if len(w.clients) == 0 {
			w.end(errUnused)
		}
	}
	close(v.checked)
	v.checked = make(chan struct{})
	v.checking = len(v.byLogin) > 0
	if !v.checking {
		v.groups.split.Store(nil)
	}
	return v.checking
}

// Has implements embedded.Accounts.
func (v *Views) Has(client uint64) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.byClient[client] != nil
}

// Close implements embedded.Accounts.
func (v *Views) Close() {
	v.mu.Lock() // join starts nothing afterwards
	v.end(errStopped)
	v.mu.Unlock()
	v.running.Wait()
}
