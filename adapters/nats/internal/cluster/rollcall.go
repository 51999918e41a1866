package cluster

import (
	"context"
	"encoding/json"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/sdk"
)

// rollSubject is the subject of the roll call. No client can use it.
const rollSubject = "_GROVE_INBOX.members.roll"

// rollTimeout is how long a roll call waits for a connected server.
const rollTimeout = time.Second

// Login says when the first client without an account logged in at a member that had no stream yet.
type Login struct {
	Zxid int64     `json:"zxid"` // the member had applied the transactions up to this one
	Time time.Time `json:"time"`

	Behind bool `json:"behind"` // the member did not serve, so later transactions may be older than the login

	// Limit is the zxid at the member's first request for the stream, and the largest number before that. Consumers of new
	// messages must get the changes after it.
	Limit int64 `json:"limit"`
}

// Advance returns the login without the changes that plain subscribers have got directly. It accepts nil.
func (l *Login) Advance(sent message.Position) *Login {
	if l == nil || min(sent.ResumeAfter(), l.Limit) <= l.Zxid {
		return l
	}
	return &Login{Zxid: min(sent.ResumeAfter(), l.Limit), Time: l.Time, Limit: l.Limit}
}

// presence is what a member says of itself in a roll call.
type presence struct {
	ID     string `json:"id"`
	Awake  bool   `json:"awake"`
	Ready  bool   `json:"ready"`  // it is about to turn JetStream on, or has done so
	Joined bool   `json:"joined"` // it has data of the NATS cluster
	Own    bool   `json:"own"`    // it has standalone streams to move
	OwnEnd *int64 `json:"end"`    // the zxid at which its own stream of changes ends; nil until it has looked
	Busy   bool   `json:"busy"`   // it is filling or moving the stream
	Floor  int64  `json:"floor"`  // of its change log; the largest number while it does not serve
	Login  *Login `json:"login"`  // nil unless its clients wait for the stream

	Rests  bool             `json:"rests"`  // it does not need the shared stream
	Direct bool             `json:"direct"` // it publishes without that stream, or is about to
	Sent   message.Position `json:"sent"`   // see Activator.Sent
	Able   bool             `json:"able"`   // it can publish so; release 0.10.0 never says that, and elects its own publisher
	Failed bool             `json:"failed"` // it has recently failed to

	Use  Use   `json:"use"`
	Stop int64 `json:"stop"` // it proposes to stop JetStream, and to enter this generation

	Reaches []string `json:"reaches"` // the members to which its server has a route; the last release names none
}

// roll lets the members tell each other how far they are. It uses the routes and not the tree, which gives no session during
// a migration. Many goroutines may use it at once.
type roll struct {
	conn      *nats.Conn
	host      sdk.Host
	activator Activator
	called    chan struct{} // closed when a member that is awake has called
	wake      func()        // closes it
	vacated   chan struct{} // gets a value when a member has stopped publishing directly, unless one waits
	stops     chan int64    // gets the generation of a proposed stop, unless one waits

	mu     sync.Mutex // guards the fields below
	self   presence
	logins map[string]*Login // what each other member has said last, since it may miss a call when it is busy
	direct string            // the other member that was last heard to publish directly, or ""
	failed time.Time         // when this member last failed to do that
}

// newRoll answers roll calls until the connection is closed.
func newRoll(conn *nats.Conn, c Config, self presence) (*roll, error) {
	r := &roll{conn: conn, host: c.Host, activator: c.Activator, self: self, logins: map[string]*Login{}, called: make(chan struct{})}
	r.vacated = make(chan struct{}, 1)
	r.stops = make(chan int64, 1)
	r.wake = sync.OnceFunc(func() { close(r.called) })
	_, err := conn.Subscribe(rollSubject, func(call *nats.Msg) {
		ctx, cancel := context.WithTimeout(context.Background(), rollTimeout)
		defer cancel()
		if call.Subject == rollSubject && r.hear(call).ID != "" { // a client can have a stream's messages sent here
			text, _ := json.Marshal(r.presence(ctx)) // cannot fail
			_ = call.Respond(text)                   // the caller asks again
		}
	})
	if err == nil {
		_, err = conn.Subscribe(sentSubject, r.hearSent)
	}
	return r, err
}

// hear returns the presence in a message, or the zero value.
func (r *roll) hear(msg *nats.Msg) (p presence) {
	if json.Unmarshal(msg.Data, &p) != nil {
		return presence{}
	}
	r.activator.NoteSent(p.Sent)
	if p.Awake && !p.Rests {
		r.activator.WakeStream()
	}
	if p.Stop != 0 {
		offer(r.stops, p.Stop)
	}
	if p.Login != nil {
		defer r.activator.ExpectSubscribers() // after the login is noted
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.logins[p.ID] = p.Login; p.Awake {
		r.wake()
	}
	if p.Direct {
		r.direct = p.ID
	} else if r.direct == p.ID {
		r.direct = ""
		offer(r.vacated, struct{}{})
	}
	return p
}

// offer sends a value, unless the channel is full.
func offer[T any](c chan<- T, value T) {
	select {
	case c <- value:
	default:
	}
}

// firstLogin returns the earliest login of a client that has waited at any member when that was last heard, or nil.
func (r *roll) firstLogin() *Login {
	sent, first := r.activator.Sent(), r.activator.FirstLogin()
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, login := range r.logins {
		login = login.Advance(sent)
		if login != nil && (first == nil || login.Zxid < first.Zxid) {
			first = login
		}
	}
	return first
}

// forgetLogins forgets the logins of the other members, because their clients have the stream.
func (r *roll) forgetLogins() {
	r.mu.Lock()
	defer r.mu.Unlock()
	clear(r.logins)
}

// update changes what this member says of itself.
func (r *roll) update(change func(*presence)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change(&r.self)
}

func (r *roll) presence(ctx context.Context) presence {
	floor := int64(math.MaxInt64)
	status, err := r.host.Status(ctx)
	if err == nil && status.Serving {
		floor = status.Floor
	}
	r.mu.Lock()
	p := r.self
	p.Failed = time.Since(r.failed) < failedTime
	r.mu.Unlock()
	p.Able = p.Able && err == nil && (status.Serving || isMigrating(status))
	p.Floor, p.Login = floor, r.activator.FirstLogin()
	p.Rests, p.Sent = r.activator.StreamRests(), r.activator.Sent() // last, so that it is final if the member has stopped publishing
	return p
}

// call returns the presence of this member, and of those of the given members that answer in time.
func (r *roll) call(ctx context.Context, others []string) attendance {
	ctx, cancel := context.WithTimeout(ctx, rollTimeout)
	defer cancel()
	all := attendance{r.presence(ctx)}
	answers, err := r.conn.SubscribeSync(r.conn.NewInbox())
	if err != nil {
		return all
	}
	defer func() { _ = answers.Unsubscribe() }() // fails only if the connection is closed
	text, _ := json.Marshal(all[0])              // cannot fail
	for err = r.conn.PublishRequest(rollSubject, answers.Subject, text); err == nil && len(all) <= len(others); {
		var answer *nats.Msg
		if answer, err = answers.NextMsgWithContext(ctx); err != nil {
			break
		}
		if p := r.hear(answer); slices.Contains(others, p.ID) && !all.has(p.ID) {
			all = append(all, p)
		}
	}
	return all
}

// attendance is the result of a roll call. The caller comes first.
type attendance []presence

func (a attendance) any(is func(presence) bool) bool { return slices.ContainsFunc(a, is) }

func (a attendance) has(id string) bool { return a.any(func(p presence) bool { return p.ID == id }) }
