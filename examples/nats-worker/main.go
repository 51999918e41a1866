// Nats-worker handles every change of Grove's nodes in order, also the changes that were made while it was stopped. It
// connects only to NATS, which remembers the changes that are done. It is written to be copied: change the function work.
//
//	nats-worker [-url nats://127.0.0.1:4222] [-stream GROVE] [-name NAME] [-n COUNT] [SUBJECT]
//
// SUBJECT selects the changes: 'grove.>' is all of them and the default, 'grove.*.jobs.>' those below /jobs. With -n the
// program ends after COUNT changes. Several programs with the same NAME share the changes.
//
// On a secured cluster the URL is tls://TOKEN@HOST:4222, and SSL_CERT_FILE names the authority. A token that is limited to a
// space gets the changes of that space.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// These times keep the pause short when a member fails, which can lose a pull request, a change or its acknowledgement.
const (
	pullTime   = 2 * time.Second
	retryDelay = 200 * time.Millisecond
	ackWait    = 5 * time.Second // after which NATS delivers a change again; work must take less
)

// maxAttempts is how often a request may time out, while NATS elects its leaders or Grove fills a new stream.
const maxAttempts = 12

func main() {
	url := flag.String("url", nats.DefaultURL, "NATS server")
	stream := flag.String("stream", "GROVE", "JetStream stream of the changes")
	name := flag.String("name", "worker", "name of the durable consumer, in which NATS remembers the changes that are done")
	count := flag.Int("n", 0, "end after this number of changes; 0: never")
	flag.Parse()
	subject := "grove.>"
	if flag.NArg() > 0 {
		subject = flag.Arg(0)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	err := run(ctx, *url, *stream, *count, jetstream.ConsumerConfig{
		Durable: *name, FilterSubjects: withGaps(subject),
		AckPolicy: jetstream.AckExplicitPolicy, MaxAckPending: 1, // one change at a time keeps them in order
		AckWait: ackWait,
	})
	if err != nil && ctx.Err() == nil {
		fmt.Fprintln(os.Stderr, "nats-worker:", err)
		os.Exit(1)
	}
}

// withGaps returns the filters for a subject and for the gaps. Without the second, a consumer that is new after a restore
// would not learn of the changes that it has missed.
func withGaps(subject string) []string {
	prefix, rest, _ := strings.Cut(subject, ".")
	if rest == "" || rest == ">" || rest == "*" || rest == "gap" {
		return []string{subject} // NATS refuses filters that overlap
	}
	return []string{subject, prefix + ".gap"}
}

// run handles changes until count are done or ctx ends. NATS delivers an unacknowledged change again, to this program or to
// another one with the same name.
func run(ctx context.Context, url, stream string, count int, config jetstream.ConsumerConfig) error {
	conn, err := nats.Connect(url, nats.PingInterval(pullTime))
	if err != nil {
		return fmt.Errorf("connect to %s: %w", url[strings.LastIndexByte(url, '@')+1:], err) // without the login
	}
	defer conn.Close()
	js, err := jetstream.New(conn)
	if err != nil {
		return err
	}
	consumer, err := declare(ctx, js, stream, config)
	for attempts := 1; errors.Is(err, context.DeadlineExceeded) && attempts < maxAttempts; attempts++ {
		consumer, err = declare(ctx, js, stream, config)
	}
	if err != nil {
		return fmt.Errorf("stream %s: %w", stream, err)
	}
	for done := 0; count == 0 || done < count; {
		msg, err := pull(ctx, consumer)
		if err != nil {
			if err := redeclare(ctx, js, stream, config); err != nil {
				return fmt.Errorf("stream %s: %w", stream, err)
			}
			continue
		}
		if work(msg) {
			done++
		}
		if err := acknowledge(ctx, msg); err != nil {
			return fmt.Errorf("%s: %w", msg.Subject(), err)
		}
	}
	return nil
}

// pull returns the next message, or an error if none comes within pullTime.
func pull(ctx context.Context, consumer jetstream.Consumer) (jetstream.Msg, error) {
	ctx, cancel := context.WithTimeout(ctx, pullTime)
	defer cancel()
	msg, err := consumer.Next(jetstream.FetchContext(ctx))
	if err != nil && !errors.Is(err, nats.ErrTimeout) {
		time.Sleep(retryDelay)
	}
	return msg, err
}

// redeclare creates the consumer again if it is gone, as after a restore. A pull cannot tell that from an election or from
// a time without changes. It returns only the errors that another attempt would get too.
func redeclare(ctx context.Context, js jetstream.JetStream, stream string, config jetstream.ConsumerConfig) error {
	asking, cancel := context.WithTimeout(ctx, pullTime/2)
	defer cancel()
	_, err := js.Consumer(asking, stream, config.Durable)
	if errors.Is(err, jetstream.ErrConsumerNotFound) {
		fmt.Fprintln(os.Stderr, "nats-worker: the consumer is gone, and begins again: changes may be missing or repeated")
		_, err = js.CreateConsumer(ctx, stream, config)
	} else if errors.Is(err, jetstream.ErrStreamNotFound) {
		fmt.Fprintln(os.Stderr, "nats-worker: waiting for the stream", stream)
	}
	refusal, refused := errors.AsType[*jetstream.APIError](err)
	if refused && refusal.Code == http.StatusBadRequest || js.Conn().IsClosed() {
		return err
	}
	return ctx.Err()
}

// declare creates the consumer, or updates the one that exists.
func declare(ctx context.Context, js jetstream.JetStream, stream string, config jetstream.ConsumerConfig) (jetstream.Consumer, error) {
	if existing, err := js.Consumer(ctx, stream, config.Durable); err == nil {
		// NATS refuses another start than the stored one, which can differ from that of config.
		stored := existing.CachedInfo().Config
		config.DeliverPolicy, config.OptStartSeq, config.OptStartTime = stored.DeliverPolicy, stored.OptStartSeq, stored.OptStartTime
	} else if !errors.Is(err, jetstream.ErrConsumerNotFound) {
		return nil, err
	}
	return js.CreateOrUpdateConsumer(ctx, stream, config)
}

// acknowledge repeats an acknowledgement until NATS confirms it, because a consumer hears none while it elects a leader.
// It gives up in the end, because the consumer may be gone. Otherwise the change comes again.
func acknowledge(ctx context.Context, msg jetstream.Msg) error {
	for range maxAttempts {
		attempt, cancel := context.WithTimeout(ctx, pullTime)
		err := msg.DoubleAck(attempt)
		if errors.Is(err, nats.ErrNoResponders) {
			<-attempt.Done()
		}
		cancel()
		if ctx.Err() != nil || !errors.Is(err, nats.ErrNoResponders) && !errors.Is(err, context.DeadlineExceeded) {
			return err
		}
	}
	return nil
}

// work handles a change. It returns false for a message that is not a change: other programs may publish to the same stream.
func work(msg jetstream.Msg) bool {
	switch header := msg.Headers(); header.Get("Grove-Kind") {
	case "created", "changed", "deleted", "acl":
		fmt.Printf("%s %s zxid=%s %q\n", header.Get("Grove-Kind"), header.Get("Grove-Path"), header.Get("Grove-Zxid"), msg.Data())
		return true
	case "gap": // changes are missing, as after a restore or a long absence; work ignores a snapshot that follows
		if strings.HasSuffix(msg.Subject(), ".gap") && concernsMe(msg) { // the others are copies for filters
			fmt.Printf("missed zxids %s to %s\n", header.Get("Grove-Gap-From"), header.Get("Grove-Gap-To"))
		}
	}
	return false
}

// concernsMe reports whether a gap is for all consumers, or names this one as fallen behind.
func concernsMe(gap jetstream.Msg) bool {
	names := strings.Fields(gap.Headers().Get("Grove-Gap-Consumers"))
	meta, err := gap.Metadata()
	return len(names) == 0 || err != nil || slices.Contains(names, meta.Consumer)
}
