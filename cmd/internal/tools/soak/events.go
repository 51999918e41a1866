package soak

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

const (
	eventsPath  = "/soak/events"
	eventsPause = 5 * time.Millisecond // between two changes, so that a consumer that takes one at a time keeps up
)

var eventsSubjects = []string{"grove.*.soak.events", "grove.gap"}

// events is a node that one client changes, and a durable NATS consumer that must see each change. The versions of the node
// number the changes.
type events struct {
	servers string        // URLs of the embedded NATS servers
	loaded  bool          // a load or the teams fill the stream too
	every   time.Duration // between two changes
	login   []nats.Option // none for an open cluster
	plain   rising        // what the plain subscriber has received

	mu   sync.Mutex // guards what follows
	seen ordered    // by the consumer
}

// newEvents is for a cluster whose nodes embed NATS; nil if they do not.
func newEvents(c *cluster) *events {
	if !c.cfg.NATS {
		return nil
	}
	var urls []string
	for _, n := range c.nodes {
		urls = append(urls, "nats://"+n.NATS)
	}
	e := &events{servers: strings.Join(urls, ","), loaded: c.cfg.Load || c.cfg.Whole, every: eventsPause + c.cfg.extraPause()}
	if c.whole != nil {
		authorities := func() (*x509.CertPool, error) { return c.whole.tls.Load().RootCAs, nil }
		e.login = []nats.Option{nats.UserInfo(c.whole.natsLogin()), nats.Secure(c.whole.tls.Load()), nats.ClientTLSConfig(nil, authorities)}
	}
	return e
}

// change changes the node until ctx ends.
func (e *events) change(ctx context.Context, servers client.Config) {
	link := &link{servers: servers}
	defer link.close()
	for sleep.For(ctx, e.every) {
		k, err := link.client(ctx)
		if err != nil {
			continue
		}
		if err = makeNode(ctx, k, eventsPath); err == nil {
			call, cancel := context.WithTimeout(context.WithoutCancel(ctx), callTime)
			_, err = k.Set(call, eventsPath, nil, sdk.AnyVersion)
			cancel()
		}
		link.check(err)
	}
}

// consume reads the changes until ctx ends. When its server fails, it continues at another one.
func (e *events) consume(ctx context.Context) {
	for ctx.Err() == nil {
		_ = e.consumeOnce(ctx) // after an error it begins again, and the consumer has its place
		sleep.For(ctx, 100*time.Millisecond)
	}
}

func (e *events) consumeOnce(ctx context.Context) error {
	conn, consumer, err := e.openDurable(ctx, jetstream.ConsumerConfig{
		Durable: "soak", FilterSubjects: eventsSubjects, AckPolicy: jetstream.AckExplicitPolicy, AckWait: 5 * time.Second, MaxAckPending: 1,
	})
	if err != nil {
		return err
	}
	defer conn.Close()
	for ctx.Err() == nil {
		msg, err := consumer.Next(jetstream.FetchMaxWait(time.Second))
		if errors.Is(err, nats.ErrTimeout) && !isGone(ctx, consumer) {
			continue
		}
		if err == nil {
			err = e.see(msg.Headers())
		}
		if err == nil {
			err = msg.DoubleAck(ctx)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// isGone reports whether NATS says that it lacks a consumer, as after a restore. A pull does not tell that at once.
func isGone(ctx context.Context, consumer jetstream.Consumer) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	_, err := consumer.Info(ctx)
	return errors.Is(err, jetstream.ErrConsumerNotFound)
}

// openDurable connects to one of the servers, and returns a durable consumer. It creates the consumer if it is missing.
func (e *events) openDurable(ctx context.Context, config jetstream.ConsumerConfig) (*nats.Conn, jetstream.Consumer, error) {
	conn, stream, err := e.open(ctx)
	if err != nil {
		return nil, nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, callTime)
	defer cancel()
	consumer, err := stream.Consumer(ctx, config.Durable)
	if errors.Is(err, jetstream.ErrConsumerNotFound) {
		consumer, err = stream.CreateConsumer(ctx, config)
	}
	if err != nil {
		conn.Close()
		return nil, nil, err
	}
	return conn, consumer, nil
}

// connect connects to one of the servers.
func (e *events) connect(options ...nats.Option) (*nats.Conn, error) {
	defaults := []nats.Option{
		nats.Timeout(callTime), nats.MaxReconnects(-1), nats.ReconnectWait(100 * time.Millisecond),
		nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}), // each kill breaks connections
	}
	return nats.Connect(e.servers, slices.Concat(defaults, e.login, options)...)
}

// open connects to one of the servers, and returns the stream.
func (e *events) open(ctx context.Context, options ...nats.Option) (*nats.Conn, jetstream.Stream, error) {
	conn, err := e.connect(options...)
	if err != nil {
		return nil, nil, err
	}
	js, err := jetstream.New(conn)
	if err == nil {
		ctx, cancel := context.WithTimeout(ctx, callTime)
		defer cancel()
		var stream jetstream.Stream
		if stream, err = js.Stream(ctx, "GROVE"); err == nil {
			return conn, stream, nil
		}
	}
	conn.Close()
	return nil, nil, err
}

// see notes a message that the consumer has received.
func (e *events) see(header nats.Header) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.seen.see(header)
}

// finish waits until the consumer has seen the last change, and then compares the stream with the node.
func (e *events) finish(ctx context.Context, servers client.Config, s *Summary) error {
	var stat sdk.Stat
	err := readAtEnd(ctx, servers, func(k *client.Client) (err error) {
		_, stat, err = k.Get(ctx, eventsPath)
		return err
	})
	if err != nil {
		return fmt.Errorf("%s: %w", eventsPath, err)
	}
	s.Events = int64(stat.Version) + 1
	waits, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for e.reached() != s.Events && sleep.For(waits, 20*time.Millisecond) {
	}
	e.mu.Lock()
	s.Repeats, s.Missed, s.Gaps = e.seen.repeats, e.seen.missed, e.seen.gaps
	reached := e.seen.next
	e.mu.Unlock()
	if s.Plain = e.plain.summary(); s.Plain.Messages == 0 {
		s.NotChecked = append(s.NotChecked, "the plain subscriber, because it has received nothing")
	}
	s.Stream, err = (&streamCheck{events: e, changes: s.Events}).run(ctx)
	s.Unread = err != nil
	if reached != s.Events && !s.Unread { // otherwise err is the fault: the consumer could not read either
		s.Missed += max(s.Events-reached, 1)
	}
	return err
}

func (e *events) reached() int64 {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.seen.next
}
