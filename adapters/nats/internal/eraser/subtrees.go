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
//
// Before each purge it calls current, and spares the subtrees that are no longer among the roots that it returns.
func StartSubtrees(ctx context.Context, c Config, roots []string, current func(context.Context) ([]string, error)) (stop func()) {
	if len(roots) == 0 {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		(&subtrees{Config: c, roots: roots, current: current}).run(ctx)
	}()
	return func() { cancel(); <-done }
}

// subtrees erases whole subtrees from the stream.
type subtrees struct {
	Config
	roots   []string
	current func(context.Context) ([]string, error)
	until   int64 // the publisher may have read their changes up to this zxid; 0 before the first step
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
	status, err := e.Host.Status(ctx)
	if err != nil {
		return false, fmt.Errorf("status: %w", err)
	}
	if !status.Serving { // the member may have a space whose removal it has yet to apply
		return false, nil
	}
	if e.until == 0 {
		e.until = status.Zxid
	} else if finished = e.Idle(); !finished {
		published, err := s.lastZxid(ctx)
		if err != nil {
			return false, err
		}
		finished = published > e.until
	}
	// The roots are read after the end of the stream, so no message up to that end is from after the removal of a space.
	end, err := s.last(ctx, s.prefix+".>")
	if err != nil {
		return false, err
	}
	roots, err := e.current(ctx)
	if err != nil {
		return false, fmt.Errorf("spaces: %w", err)
	}
	roots = slices.DeleteFunc(roots, func(root string) bool { return !slices.Contains(e.roots, root) })
	for _, root := range roots {
		if subject := message.Subject(s.prefix, "*", root); !message.IsLong(s.prefix, subject) {
			if err := errors.Join(s.purge(ctx, subject, end.sequence), s.purge(ctx, subject+".>", end.sequence)); err != nil {
				return false, err
			}
		}
	}
	return finished, s.purgeLong(ctx, roots, end.sequence)
}

// purgeLong purges the nodes of the subtrees whose subjects do not spell out the path, up to a sequence number.
func (s stream) purgeLong(ctx context.Context, roots []string, end uint64) error {
	for after := uint64(0); ; {
		request, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
		msg, err := s.GetMsg(request, after+1, jetstream.WithGetMsgSubject(message.LongFilter(s.prefix)))
		if cancel(); errors.Is(err, jetstream.ErrMsgNotFound) {
			return nil
		} else if err != nil {
			return err
		}
		after = msg.Sequence
		if path := message.PathStart(msg.Header); slices.ContainsFunc(roots, func(root string) bool { return sdk.Below(path, root) }) {
			if err := s.purge(ctx, msg.Subject, end); err != nil {
				return err
			}
		}
	}
}

// purge removes the messages of a filter up to a sequence number. It looks first, because every member writes a purge.
func (s stream) purge(ctx context.Context, filter string, end uint64) error {
	last, err := s.last(ctx, filter)
	if err != nil || last.sequence == 0 || end == 0 {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	return s.Purge(ctx, jetstream.WithPurgeSubject(filter), jetstream.WithPurgeSequence(end+1))
}
