package nats

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// consumerTimeout limits one attempt to create a consumer. A NATS cluster that is forming drops requests.
const consumerTimeout = 10 * time.Second

// printStream prints the stream's messages with the subject, and then those that arrive later. The ordered consumer
// resumes after a lost connection.
func (t *tail) printStream(ctx context.Context, conn *nats.Conn, subject string) error {
	js, err := jetstream.New(conn)
	if err != nil {
		return err
	}
	var messages jetstream.MessagesContext
	if err := t.conn.AwaitStart(ctx, isForming, func() (err error) {
		messages, err = t.openConsumer(ctx, js, subject)
		return err
	}); err != nil {
		return err
	}
	defer messages.Stop()
	defer context.AfterFunc(ctx, messages.Stop)()
	for n := 0; ; {
		msg, err := messages.Next()
		if err != nil {
			return fmt.Errorf("%s: %w", subject, err)
		}
		if t.isBeforeStart(msg.Headers()) || t.reportGap(msg.Subject(), msg.Headers()) {
			continue
		}
		n++
		if err := t.print(msg.Subject(), msg.Headers(), msg.Data()); err != nil || n == t.count {
			return err
		}
	}
}

// isForming reports whether an error is one of those that JetStream gives while its servers form a cluster.
func isForming(err error) bool {
	return isUnavailable(err) || errors.Is(err, nats.ErrNoResponders) || errors.Is(err, jetstream.ErrStreamNotFound)
}

// noStreamError says that no stream has a subject.
type noStreamError string

func (e noStreamError) Error() string {
	return fmt.Sprintf("no stream has the subject %s; without --from, the command prints messages as they arrive", string(e))
}

func (noStreamError) Unwrap() error { return jetstream.ErrStreamNotFound }

func (t *tail) openConsumer(ctx context.Context, js jetstream.JetStream, subject string) (jetstream.MessagesContext, error) {
	ctx, cancel := context.WithTimeout(ctx, t.conn.Timeout)
	defer cancel()
	name, err := findStream(ctx, js, subject)
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		return nil, noStreamError(subject)
	}
	if err != nil {
		return nil, fmt.Errorf("stream of %s: %w", subject, err)
	}
	consumer, err := t.consumerWithGaps(ctx, js, name, subject)
	if err != nil { // the user's permissions, or a NATS server before 2.10, may allow only a single filter
		t.gapSubject = ""
		ctx, cancel := context.WithTimeout(ctx, consumerTimeout)
		defer cancel()
		consumer, err = js.OrderedConsumer(ctx, name, jetstream.OrderedConsumerConfig{FilterSubjects: []string{subject}})
	}
	if err != nil {
		return nil, fmt.Errorf("stream %s: %w", name, err)
	}
	messages, err := consumer.Messages()
	if err != nil {
		return nil, fmt.Errorf("stream %s: %w", name, err)
	}
	_, err = fmt.Fprintln(t.out.Stderr, "reading", subject, "from stream", name)
	return messages, err
}

// isBeforeStart reports whether a message belongs to a transaction before the zxid of --from.
func (t *tail) isBeforeStart(header nats.Header) bool {
	zxid, err := strconv.ParseInt(header.Get("Grove-Zxid"), 10, 64)
	return err == nil && zxid < t.from
}

// print prints one message: the main headers and the body on one line, or all headers with --json.
func (t *tail) print(subject string, header nats.Header, body []byte) error {
	if t.out.JSON {
		return t.out.PrintJSON(newMessageJSON(subject, header, body))
	}
	line := subject
	for _, show := range []struct{ word, header string }{
		{"zxid", "Grove-Zxid"}, {"path", "Grove-Path"}, {"withheld", "Grove-Withheld"}, {"snapshot", "Grove-Snapshot"}, {"from", "Grove-Gap-From"}, {"to", "Grove-Gap-To"},
	} {
		if value := header.Get(show.header); value != "" {
			line += " " + show.word + "=" + value
		}
	}
	_, err := fmt.Fprintf(t.out.Stdout, "%s %q\n", line, body)
	return err
}

// messageJSON holds a message as --json prints it, with "body" for text and "body_base64" for other data.
type messageJSON struct {
	Subject string            `json:"subject"`
	Headers map[string]string `json:"headers,omitempty"`
	Body    *string           `json:"body,omitempty"`
	Base64  []byte            `json:"body_base64,omitempty"`
}

func newMessageJSON(subject string, header nats.Header, body []byte) messageJSON {
	e := messageJSON{Subject: subject, Headers: make(map[string]string, len(header))}
	for key := range header {
		e.Headers[key] = header.Get(key)
	}
	if !utf8.Valid(body) {
		e.Base64 = body
		return e
	}
	text := string(body)
	e.Body = &text
	return e
}
