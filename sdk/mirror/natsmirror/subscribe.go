package natsmirror

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

const (
	firstWait    = time.Second            // for a change; each reply names the next wait
	prefetchTime = 200 * time.Millisecond // in which the handler should finish a page, because a crash repeats that page
	renewTime    = time.Second            // between two renewals of the claim while the handler runs
	trustTime    = 2 * time.Second        // after which the handler gets no change without a renewal; a claim lasts 5 s
)

var validName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[^\s.*>/\\]{1,255}$`) })

// StreamChange is a change that a subscription delivers.
type StreamChange struct {
	Kind       sdk.ChangeKind
	Path       string
	Data       []byte
	Zxid       int64
	ID         string // stays the same if the change is delivered again
	Withheld   bool   // a client without an account gets no data of a private node
	Deliveries int    // 1 at the first delivery

	Note sdk.Note // what the writer has said about the transaction; empty if nothing, or if the client may not read the node
}

// Options are the options of [Subscribe].
type Options struct {
	OnGap           func() error // required; runs at the first start and whenever changes may be missing: read your nodes again
	Pool            bool         // all subscriptions of this name share the changes, in any order
	Batch           int          // the handler takes slices of up to so many changes, at most 1,000
	Stream, Subject string       // have no effect
	Service         string       // the server's key nats.service; "" stands for its default
}

// Subscribe calls handle for each change at and below the paths, in order and at least once. Grove stores the offset under
// name. A change is acknowledged after handle has returned nil. A failure of NATS is logged with log/slog and retried.
//
// It returns the error of ctx, handle or OnGap, or an error that another attempt would get again. After a revoked login,
// the error wraps sdk.CodeAuthFailed.
func Subscribe[T StreamChange | []StreamChange](
	ctx context.Context, conn *nats.Conn, name string, paths []string, options Options, handle func(T) error,
) error {
	many, takesSlices := any(handle).(func([]StreamChange) error)
	if !takesSlices {
		many = func(changes []StreamChange) error { return handle(any(changes[0]).(T)) }
	}
	switch {
	case options.OnGap == nil:
		return fmt.Errorf("OnGap must be a function that reads your nodes again: %w", sdk.CodeBadArguments)
	case !validName().MatchString(name):
		return fmt.Errorf(`the name %q must have 1 to 255 characters, and no space or any of . * > / \: %w`, name, sdk.CodeBadArguments)
	case len(paths) == 0 || slices.ContainsFunc(paths, func(path string) bool { return sdk.ValidatePath(path) != nil }):
		return fmt.Errorf("the paths %q must be absolute paths of nodes, such as /shop: %w", paths, sdk.CodeBadArguments)
	case options.Batch < 0 || options.Batch > sdk.MaxSubscriptionPage || options.Batch > 0 && !takesSlices:
		return fmt.Errorf("a batch has at most %d changes, and needs a handler that takes a slice: %w", sdk.MaxSubscriptionPage, sdk.CodeBadArguments)
	}
	s := &subscription{Options: options, link: linkOf(conn), inbox: inbox{conn: conn}, name: name, paths: paths, handle: many}
	defer s.link.release()
	defer s.giveBack(context.WithoutCancel(ctx))
	defer s.inbox.close()
	return s.run(ctx)
}

// nextRequest is the body of the request next.
type nextRequest struct {
	Name       string   `json:"name"`
	Paths      []string `json:"paths"`
	Pool       bool     `json:"pool"`
	Ack        string   `json:"ack"`
	Max        int      `json:"max"`
	WaitMS     int64    `json:"wait_ms"`
	Working    string   `json:"working,omitempty"`
	Unfinished string   `json:"unfinished,omitempty"`
	Batch      bool     `json:"batch,omitempty"` // with Unfinished: the handler has got all unhandled changes
}

// nextReply is the reply to a nextRequest.
type nextReply struct {
	refusal
	Ack      string
	WaitMS   int64 `json:"wait_ms"`
	Outdated bool
	Changes  []item
}

// item is a change or a gap in a reply.
type item struct {
	Kind, Path, Data, ID string
	Binary               []byte `json:"data_base64"`
	Zxid                 int64  `json:",string"`
	Withheld             bool
	Deliveries           int

	Message string
	Marker  sdk.Marker
	Reverts int64 `json:",string"`
	BackTo  int64 `json:"back_to,string"`
}

// subscription is a running call of Subscribe.
type subscription struct {
	Options
	link   *link
	inbox  inbox // for the requests for changes
	name   string
	paths  []string
	handle func([]StreamChange) error
	ack    string // of the last page

	mu        sync.Mutex // guards the following fields, which keepClaim shares
	unhandled []item     // of the last page; empty once another process has got them
	confirmed time.Time  // when the request was sent that has last made or renewed the claim
}

func (s *subscription) run(ctx context.Context) error {
	request := nextRequest{Max: max(s.Batch, 1), WaitMS: firstWait.Milliseconds()}
	for ctx.Err() == nil {
		page, sent, err := s.insist(ctx, request)
		if err != nil {
			return err
		}
		s.ack = page.Ack
		request.WaitMS = page.WaitMS
		if len(page.Changes) == 0 {
			sleep.For(ctx, firstPause-time.Since(sent)) // a server that does not wait must not cause a busy loop
			continue
		}
		s.unhandled = page.Changes
		s.confirmed = sent
		began := time.Now()
		if err := s.deliver(ctx); err != nil {
			return err
		}
		if s.Batch == 0 && !s.Pool {
			fit := prefetchTime * time.Duration(len(page.Changes)) / max(time.Since(began), time.Millisecond/10)
			request.Max = min(max(int(fit), 1), 4*request.Max, sdk.MaxSubscriptionPage)
		}
	}
	return ctx.Err()
}

// ask sends a request with the subscription's name, paths and last acknowledgement.
func (s *subscription) ask(ctx context.Context, request nextRequest) (nextReply, error) {
	request.Name = s.name
	request.Paths = s.paths
	request.Pool = s.Pool
	request.Ack = s.ack
	send := s.link.conn.RequestWithContext
	if request.Max > 0 {
		send = s.inbox.request
	}
	return ask[nextReply](ctx, s.link, send, cmp.Or(s.Service, defaultService)+".next", request, time.Duration(request.WaitMS)*time.Millisecond)
}

// insist repeats a request until it has a reply or a final error. It also returns when it has sent the last attempt.
func (s *subscription) insist(ctx context.Context, request nextRequest) (reply nextReply, sent time.Time, err error) {
	logged := ""
	err = s.link.repeat(ctx, func() (err error) {
		sent = time.Now()
		reply, err = s.ask(ctx, request)
		return err
	}, func(err error) bool {
		if err.Error() != logged {
			slog.Warn("the subscription is trying again", "name", s.name, "error", err)
		}
		logged = err.Error()
		return true
	})
	return reply, sent, err
}

// deliver passes on the changes and gaps of the last page, for as long as this process has the claim on them.
func (s *subscription) deliver(ctx context.Context) error {
	var renewing sync.WaitGroup
	defer renewing.Wait()
	keeping, stop := context.WithCancel(context.WithoutCancel(ctx)) // a handler may outlast ctx
	defer stop()
	renewing.Go(func() { s.keepClaim(keeping) })
	for ctx.Err() == nil {
		items, confirmed := s.rest()
		switch {
		case len(items) == 0:
			return nil
		case time.Since(confirmed) > trustTime:
			if err := s.renew(ctx); err != nil {
				return err
			}
			if items, _ = s.rest(); len(items) == 0 {
				return nil
			}
		}
		n, err := s.pass(items)
		if err != nil {
			return err
		}
		s.mu.Lock()
		s.unhandled = s.unhandled[min(n, len(s.unhandled)):]
		s.mu.Unlock()
	}
	return ctx.Err()
}

// pass calls OnGap for a leading gap, or else the handler for the leading changes. It returns the number of those items.
func (s *subscription) pass(items []item) (int, error) {
	if items[0].Kind == "gap" {
		return 1, s.OnGap()
	}
	var changes []StreamChange
	for _, c := range items[:min(max(s.Batch, 1), len(items))] {
		if c.Kind == "gap" {
			break
		}
		note := sdk.Note{Message: c.Message, Marker: c.Marker, Reverts: c.Reverts, BackTo: c.BackTo}
		changes = append(changes, StreamChange{kinds[c.Kind], c.Path, append(c.Binary, c.Data...), c.Zxid, c.ID, c.Withheld, c.Deliveries, note})
	}
	return len(changes), s.handle(changes)
}

func (s *subscription) rest() (unhandled []item, confirmed time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.unhandled, s.confirmed
}

// keepClaim renews the claim until ctx ends. The next request for changes gets a final error again, and returns it.
func (s *subscription) keepClaim(ctx context.Context) {
	for sleep.For(ctx, renewTime) && s.renew(ctx) == nil {
	}
}

// renew acknowledges the handled changes, and keeps the others with this process. It drops them if another process has them.
func (s *subscription) renew(ctx context.Context) error {
	items, _ := s.rest()
	if len(items) == 0 {
		return nil
	}
	reply, sent, err := s.insist(ctx, nextRequest{Working: items[0].ID})
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if reply.Outdated {
		s.unhandled = nil
	} else if sent.After(s.confirmed) {
		s.confirmed = sent
	}
	return nil
}

// giveBack acknowledges the handled changes, and lets the next process have the others at once.
func (s *subscription) giveBack(ctx context.Context) {
	var request nextRequest
	if len(s.unhandled) > 0 {
		request.Unfinished = s.unhandled[0].ID
		request.Batch = s.Batch > 0
	}
	if s.ack != "" {
		_, _ = s.ask(ctx, request) // without it, the claim expires and its changes come again
	}
}
