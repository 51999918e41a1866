package takeover

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/sdk"
)

// extraTime is how much longer than its wait a request may take. Clients give up after 3 s.
const extraTime = 2800 * time.Millisecond

// ErrStarting says that JetStream may have a consumer that it cannot show yet.
var ErrStarting = errors.New("JetStream is still starting")

var validName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[^\s.*>/\\]{1,255}$`) })

// Next answers a request for the next changes of one subscriber.
type Next = func(context.Context, sdk.SubscriptionRequest) (sdk.SubscriptionPage, error)

// Config describes the subscriptions of one subscriber, and where its consumers are.
type Config struct {
	Host       sdk.Host // has the spaces too
	Subscriber func(context.Context) (sdk.Subscriber, error)
	Next       Next // asks the Grove server

	// Locate returns the stream in which the old libraries would find the consumer with a name. It starts nothing.
	Locate func(ctx context.Context, name string) (Source, error)

	Stream string // the name of the streams
	Prefix string // of their subjects
	Log    *slog.Logger
}

// Source is a stream that may have a consumer. The zero Source has none.
type Source struct {
	Conn   *nats.Conn // reaches the stream; nil while no client has needed it
	Signer message.Signer

	// OnlyOfLibraries leaves the consumers that programs have declared themselves alone. Grove changes a consumer with its own
	// permissions, and does not know those of a client without an account.
	OnlyOfLibraries bool

	// Expects reports whether the stream will get the consumer, because the tree has its settings. It may be nil.
	Expects func(ctx context.Context, name string) (bool, error)
	// Owns reports whether a consumer is the subscriber's. It is nil if all are.
	Owns func(context.Context, *jetstream.ConsumerInfo) (bool, error)
}

// Takeover takes over the consumers of one subscriber. Many goroutines may use it at once.
type Takeover struct {
	config  Config
	life    context.Context // ends with Close
	end     context.CancelFunc
	running sync.WaitGroup
	mayAck  atomic.Bool // NATS has accepted an acknowledgement

	mu      sync.Mutex      // guards watched, and the start of a goroutine
	watched map[string]bool // the names for which removeLeftover runs
}

// New returns a Takeover, which the caller must close.
func New(c Config) *Takeover {
	t := &Takeover{config: c, watched: map[string]bool{}}
	t.life, t.end = context.WithCancel(context.Background())
	return t
}

// Close ends the goroutines.
func (t *Takeover) Close() {
	t.mu.Lock()
	t.end()
	t.mu.Unlock()
	t.running.Wait()
}

// Next works like Config.Next. An error of JetStream wraps sdk.CodeConnectionLoss, so the client repeats its request.
func (t *Takeover) Next(ctx context.Context, request sdk.SubscriptionRequest) (sdk.SubscriptionPage, error) {
	last, ours, err := parseReceipt(request.Ack)
	switch {
	case err != nil:
		return sdk.SubscriptionPage{}, err
	case !ours && (request.Ack != "" || request.Undelivered || request.Unfinished != nil || !isValid(request)):
		return t.config.Next(ctx, request)
	case request.Undelivered: // JetStream delivers the messages again after its timeout
		return sdk.SubscriptionPage{}, nil
	case !isValid(request):
		return sdk.SubscriptionPage{}, fmt.Errorf("name, paths or max is invalid: %w", sdk.CodeBadArguments)
	}
	by, err := t.config.Subscriber(ctx)
	if err != nil {
		return sdk.SubscriptionPage{}, err
	}
	exists, err := t.exists(ctx, by, request.Name)
	if err != nil {
		return sdk.SubscriptionPage{}, err
	}
	if exists {
		t.watchForLeftover(request.Name, 0)
		return t.passOn(ctx, request, last)
	}
	c := &call{Takeover: t, by: by, request: request, last: last, deadline: time.Now().Add(request.Wait)}
	limited, cancel := context.WithTimeout(ctx, request.Wait+extraTime)
	defer cancel()
	page, err := c.answer(limited)
	if errors.Is(err, errNoConsumer) {
		request.Wait = max(0, time.Until(c.deadline))
		return t.passOn(ctx, request, c.last)
	}
	if _, hasCode := errors.AsType[sdk.Code](err); err != nil && !hasCode {
		err = fmt.Errorf("%s may have its offset in a JetStream consumer: %w: %w", request.Name, err, sdk.CodeConnectionLoss)
	}
	return page, err
}

// isValid reports whether a request can go to JetStream, where its name and its paths become parts of subjects.
func isValid(r sdk.SubscriptionRequest) bool {
	invalid := func(path string) bool { return sdk.ValidatePath(path) != nil }
	return r.Max >= 0 && r.Max <= sdk.MaxSubscriptionPage && validName().MatchString(r.Name) && len(r.Paths) > 0 && !slices.ContainsFunc(r.Paths, invalid)
}

// exists reports whether a subscriber has a subscription.
func (t *Takeover) exists(ctx context.Context, by sdk.Subscriber, name string) (bool, error) {
	found, err := t.config.Host.ManageSubscriptions(ctx, by, sdk.SubscriptionCommand{Do: sdk.FindSubscription, Name: name})
	if errors.Is(err, sdk.CodeNoNode) {
		return false, nil
	}
	return len(found) > 0, err
}

// passOn lets the Grove server answer a process that has used the consumer so far, or nothing. No request that acknowledges
// messages creates the subscription. So if this request has some, another process has gone further.
func (t *Takeover) passOn(ctx context.Context, request sdk.SubscriptionRequest, last receipt) (sdk.SubscriptionPage, error) {
	switch outdated := len(last.Messages) > 0; {
	case request.Unfinished != nil:
		return sdk.SubscriptionPage{Ack: request.Ack, Outdated: outdated}, nil
	case outdated && !request.Pool:
		return outdatedPage(request, receipt{}), nil
	}
	request.Ack = ""
	return t.config.Next(ctx, request)
}

// outdatedPage returns the gap for a process that another has overtaken. A request for no changes leaves it to the next.
func outdatedPage(request sdk.SubscriptionRequest, next receipt) sdk.SubscriptionPage {
	if request.Max == 0 {
		return sdk.SubscriptionPage{Ack: request.Ack, Outdated: true}
	}
	return sdk.SubscriptionPage{Ack: next.String(), Gap: true, Outdated: true}
}
