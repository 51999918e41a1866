package eraser

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/sdk"
)

// StartSubtrees purges all messages about some subtrees, of which the publisher reads no more changes. It does so in a
// goroutine, at once and then at intervals until the publisher has stored what it had read before. Stop waits for it.
func StartSubtrees(ctx context.Context, c Config, roots []string) (stop func()) {
	if len(roots) == 0 {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		(&subtrees{Config: c, roots: roots}).run(ctx)
	}()
	return func() { cancel(); <-done }
}

// subtrees erases whole subtrees from the stream.
type subtrees struct {
	Config
	roots []string
	until int64 // the publisher may have read their changes up to this zxid; 0 before the first step
}

func (e *subtrees) run(ctx context.Context) {
	for failing := false; ; {
		finished, err := e.step(ctx)
		if err == nil && finished {
			return
		}
		if err != nil && !failing && ctx.Err() == nil {
			e.Log.Warn("the stream may still have messages from before a space was added", "error", err)
		}
		failing = err != nil
		select {
		case <-time.After(interval):
		case <-ctx.Done():
			return
		}
	}
}

// step purges the subtrees, and reports whether no message about them can follow.
func (e *subtrees) step(ctx context.Context) (finished bool, err error) {
	s, err := openStream(ctx, e.Config)
	if err != nil {
		return false, err
	}
	if e.until == 0 {
		status, err := e.Host.Status(ctx)
		if err != nil {
			return false, fmt.Errorf("status: %w", err)
		}
		e.until = status.Zxid
	} else if finished = e.Idle(); !finished {
		published, err := s.lastZxid(ctx)
		if err != nil {
			return false, err
		}
		finished = published > e.until
	}
	for _, root := range e.roots {
		if subject := message.Subject(s.prefix, "*", root); !message.IsLong(s.prefix, subject) {
			if err := errors.Join(s.purge(ctx, subject), s.purge(ctx, subject+".>")); err != nil {
				return false, err
			}
		}
	}
	return finished, e.purgeLong(ctx, s)
}

// purgeLong purges the nodes of the subtrees whose subjects do not spell out the path.
func (e *subtrees) purgeLong(ctx context.Context, s stream) error {
	for after := uint64(0); ; {
		request, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
		msg, err := s.GetMsg(request, after+1, jetstream.WithGetMsgSubject(message.LongFilter(s.prefix)))
		if cancel(); errors.Is(err, jetstream.ErrMsgNotFound) {
			return nil
		} else if err != nil {
			return err
		}
		after = msg.Sequence
		if path := message.PathStart(msg.Header); slices.ContainsFunc(e.roots, func(root string) bool { return sdk.Below(path, root) }) {
			if err := s.purge(ctx, msg.Subject); err != nil {
				return err
			}
		}
	}
}

// purge removes all messages that match a filter. It looks first, because a purge is a write at every member.
func (s stream) purge(ctx context.Context, filter string) error {
	last, err := s.last(ctx, filter)
	if err != nil || last.sequence == 0 {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	return s.Purge(ctx, jetstream.WithPurgeSubject(filter))
}
