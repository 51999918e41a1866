package natsmirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/sdk"
)

const maxBatch = 1000

var validName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[^\s.*>/\\]{1,255}$`) })

// StreamChange is a change that a subscription delivers.
type StreamChange struct {
	Kind     sdk.ChangeKind
	Path     string
	Data     []byte
	Zxid     int64
	ID       string // stays the same if the change is delivered again
	Withheld bool   // the shared stream omits the data of a private node
}

// Options are the options of [Subscribe].
type Options struct {
	OnGap           func() error // required; runs at the first start and whenever changes may be missing: read your nodes again
	Pool            bool         // all subscriptions of this name share the changes, in any order
	Batch           int          // the handler takes slices of up to so many changes, at most 1,000
	Stream, Subject string       // the server's keys nats.stream and nats.subject; "" stands for the default
}

// Subscribe calls handle for each change at and below the paths, in order and at least once. Grove stores the offset under
// name. A change is acknowledged after handle has returned nil. A failure of NATS is logged with log/slog and retried.
//
// It returns the error of ctx, handle or OnGap, or an error that another attempt would get again. After a revoked login,
// the error wraps sdk.CodeAuthFailed.
func Subscribe[T StreamChange | []StreamChange](
	ctx context.Context, conn *nats.Conn, name string, paths []string, options Options, handle func(T) error,
) error {
	s := &subscription{Options: options, conn: conn, name: name}
	s.Stream, s.Subject = cmp.Or(s.Stream, "GROVE"), cmp.Or(s.Subject, "grove")
	many, takesSlices := any(handle).(func([]StreamChange) error)
	s.handle = many
	if !takesSlices {
		s.handle = func(changes []StreamChange) error { return handle(any(changes[0]).(T)) }
	}
	switch {
	case s.OnGap == nil:
		return fmt.Errorf("OnGap must be a function that reads your nodes again: %w", sdk.CodeBadArguments)
	case !validName().MatchString(name):
		return fmt.Errorf(`the name %q must have 1 to 255 characters, and no space or any of . * > / \: %w`, name, sdk.CodeBadArguments)
	case len(paths) == 0 || slices.ContainsFunc(paths, func(path string) bool { return sdk.ValidatePath(path) != nil }):
		return fmt.Errorf("the paths %q must be absolute paths of nodes, such as /shop: %w", paths, sdk.CodeBadArguments)
	case s.Batch < 0 || s.Batch > maxBatch || s.Batch > 0 && !takesSlices:
		return fmt.Errorf("a batch has at most %d changes, and needs a handler that takes a slice: %w", maxBatch, sdk.CodeBadArguments)
	}
	s.Batch = max(s.Batch, 1)
	s.setPaths(paths)
	defer func() { _ = conn.FlushTimeout(timeout) }() // without the last acknowledgement, the change comes again
	return s.run(ctx)
}

// subscription is a running call of Subscribe.
type subscription struct {
	Options
	conn    *nats.Conn
	name    string
	roots   map[string]bool
	filters []string // of the consumer, sorted
	handle  func([]StreamChange) error

	due      time.Time         // the next check of the consumer
	idle     bool              // the last pull has waited, and got no message
	declared time.Time         // the creation of the last consumer that has had the paths of this subscription
	reported string            // the ID of the last gap in the consumer's metadata that OnGap has seen
	handled  map[identity]bool // the last messages, which come again if an acknowledgement is lost
}

func (s *subscription) run(ctx context.Context) error {
	for ctx.Err() == nil {
		began := time.Now()
		gap, messages, err := s.next(ctx)
		s.idle = gap == "" && len(messages) == 0 && err == nil && time.Since(began) >= pollTime
		switch {
		case ctx.Err() != nil:
		case errors.Is(err, sdk.CodeBadArguments) || errors.Is(err, sdk.CodeAuthFailed):
			return err
		case err != nil:
			slog.Warn("the subscription is trying again", "name", s.name, "error", err)
			await(ctx, time.After(pollTime+rand.N(time.Second))) // programs that have failed together take turns
			s.due = began
		case gap != "":
			if err := s.OnGap(); err != nil {
				return err
			}
			s.reported, s.due, s.handled = gap, began, nil // a new consumer repeats older changes, so it must also repeat the last
		case len(messages) > 0:
			if err := s.deliver(ctx, messages); err != nil {
				return err
			}
		case !s.idle: // the consumer may be gone
			await(ctx, time.After(pollTime))
			s.due = began
		}
	}
	return ctx.Err()
}

// deliver passes on the changes and gaps in the messages. Meanwhile it keeps NATS from delivering them again.
func (s *subscription) deliver(ctx context.Context, messages []*nats.Msg) error {
	done := make(chan struct{})
	defer close(done)
	go s.reportProgress(messages, done)
	for from, to := 0, 0; from < len(messages) && ctx.Err() == nil; from = to {
		var changes []StreamChange
		var gap bool
		for ; to < min(len(messages), from+s.Batch); to++ {
			change, isGap, err := s.read(messages[to])
			if err != nil {
				return err
			} else if to > from && isGap != gap {
				break
			}
			gap = isGap
			if !gap && change.Kind != 0 {
				changes = append(changes, change)
			}
		}
		var err error
		if gap {
			err = s.OnGap()
		} else if len(changes) > 0 {
			err = s.handle(changes)
		}
		if err != nil {
			return err
		}
		s.answer(messages[from:to], "+ACK")
	}
	s.handled = make(map[identity]bool, len(messages))
	for _, msg := range messages {
		s.handled[identityOf(msg)] = true
	}
	return nil
}

func (s *subscription) reportProgress(messages []*nats.Msg, done <-chan struct{}) {
	for {
		select {
		case <-done:
			return
		case <-time.After(time.Second):
			s.answer(messages, "+WPI")
			leaveIfHung(s.conn)
		}
	}
}

// read returns the change in a message, or that it is a gap. It returns neither if the message does not concern s.
func (s *subscription) read(msg *nats.Msg) (change StreamChange, gap bool, err error) {
	get := msg.Header.Get
	zxid, _ := placeOf(msg.Header)
	path, _ := url.PathUnescape(get("Grove-Path")) // only a truncated path is invalid
	kind := kinds[get("Grove-Kind")]
	switch word := get("Grove-Kind"); {
	case s.handled[identityOf(msg)]:
		return change, false, nil
	case word == "gap":
		return change, slices.Contains(strings.Fields(cmp.Or(get("Grove-Gap-Consumers"), s.name)), s.name), nil
	case get("Grove-Snapshot") != "": // it follows a gap
		return change, false, nil
	case word == "skipped" || get("Grove-Path-Truncated") != "":
		return change, true, nil
	case !s.covers(path):
		return change, false, nil
	case hasEnvelope(msg.Header, msg.Data, zxid):
		return change, false, errEnvelope
	case word == "acl":
		kind = sdk.ACLChanged
	}
	return StreamChange{kind, path, msg.Data, zxid, get(nats.MsgIdHdr), get("Grove-Withheld") != ""}, get("Grove-Truncated") != "", nil
}
