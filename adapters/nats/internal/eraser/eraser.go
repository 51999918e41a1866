package eraser

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/sdk"
)

const (
	interval      = time.Second // between two reads of the change log
	sweepInterval = time.Minute // the shortest time between two checks of the whole tree
	maxPending    = 10_000      // the closings that are read ahead
	nodeBatch     = 16          // the nodes of a snapshot that are read at once; each may have a megabyte
)

// Config says which stream an Eraser cleans.
type Config struct {
	Host      sdk.Host
	JetStream jetstream.JetStream
	Stream    string
	Prefix    string      // of the stream's subjects
	Idle      func() bool // reports whether the publisher has stored all that it has to publish
	Log       *slog.Logger
}

// Eraser remembers its progress between the publisher's attempts. The zero Eraser is ready for use. Only one Start at a
// time may be running.
type Eraser struct {
	read      int64     // it has read the change log up to this zxid
	pending   []closing // in the order of the change log
	mustSweep bool      // the change log has lost changes that the eraser has not read
	lastSweep time.Time
	bookmark  bookmark
}

// closing is a change that has left a node private.
type closing struct {
	path string
	zxid int64
}

// Start erases in a goroutine until ctx ends or stop is called. Stop waits for the goroutine. The publisher must start
// after it.
func (e *Eraser) Start(ctx context.Context, c Config) (stop func(), err error) {
	s, err := openStream(ctx, c)
	if err != nil {
		return nil, err
	}
	published, err := s.lastZxid(ctx)
	if err != nil {
		return nil, err
	}
	erased, err := e.bookmark.open(ctx, c.JetStream, s, published)
	if err != nil {
		return nil, err
	}
	first, err := s.firstZxid(ctx)
	if err != nil {
		return nil, err
	}
	e.skip(max(erased, first-1))
	e.rewind(published) // if NATS has lost messages, the publisher stores their data again
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		e.run(ctx, c, s)
	}()
	return func() { cancel(); <-done }, nil
}

// skip makes the eraser leave out the changes up to zxid.
func (e *Eraser) skip(zxid int64) {
	e.read = max(e.read, zxid)
	e.pending = slices.DeleteFunc(e.pending, func(c closing) bool { return c.zxid <= zxid })
}

// rewind makes the eraser read the changes after zxid again.
func (e *Eraser) rewind(zxid int64) {
	e.read = min(e.read, zxid)
	for len(e.pending) > 0 && e.pending[len(e.pending)-1].zxid > zxid {
		e.pending = e.pending[:len(e.pending)-1]
	}
}

func (e *Eraser) run(ctx context.Context, c Config, s stream) {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for failing := false; ; {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		err := e.step(ctx, c, s)
		if err != nil && !failing && ctx.Err() == nil {
			c.Log.Warn("the stream may still have old values of private nodes", "error", err)
		}
		failing = err != nil
	}
}

func (e *Eraser) step(ctx context.Context, c Config, s stream) error {
	var published int64
	if c.Idle() { // a filter may have left out the last changes, and the publisher has had a whole interval to read them
		published = e.read
	}
	if err := e.readLog(ctx, c.Host); err != nil {
		return err
	}
	if err := e.erasePending(ctx, s, published); err != nil {
		return err
	}
	if !e.mustSweep {
		return e.bookmark.save(ctx, c.JetStream, c.Stream)
	}
	if time.Since(e.lastSweep) < sweepInterval {
		return nil
	}
	if err := sweep(ctx, c.Host, s); err != nil {
		return err
	}
	e.mustSweep, e.lastSweep = false, time.Now()
	return nil
}

// erasePending erases the closings that the publisher has passed. It has passed at least those up to the zxid published.
func (e *Eraser) erasePending(ctx context.Context, s stream, published int64) error {
	if len(e.pending) == 0 {
		return nil
	}
	last, err := s.lastZxid(ctx)
	if err != nil {
		return err
	}
	for len(e.pending) > 0 && e.pending[0].zxid <= max(published, last) {
		next := e.pending[0]
		if err := s.erase(ctx, next); err != nil {
			return err
		}
		if e.pending = e.pending[1:]; !e.mustSweep {
			e.bookmark.advance(min(next.zxid-1, last)) // the transaction may have more closings
		}
	}
	return nil
}

// readLog adds the new changes that have left a node private to e.pending, until that is full.
func (e *Eraser) readLog(ctx context.Context, host sdk.Host) error {
	for len(e.pending) < maxPending {
		err := readClosings(ctx, host, &e.read, func(found closing) bool {
			e.pending = append(e.pending, found)
			return len(e.pending) < maxPending
		})
		compacted, ok := errors.AsType[*sdk.CompactedError](err)
		if !ok || compacted.Floor <= e.read {
			return err
		}
		e.read, e.mustSweep = compacted.Floor, true
	}
	return nil
}

// sweep erases the old values of all private nodes, if the stream has messages that are older than the change log.
func sweep(ctx context.Context, host sdk.Host, s stream) (err error) {
	status, err := host.Status(ctx)
	if err != nil {
		return fmt.Errorf("status: %w", err)
	}
	if first, err := s.firstZxid(ctx); err != nil || first > status.Floor {
		return err
	}
	snapshot, err := host.Snapshot(ctx, "/")
	if err != nil {
		return fmt.Errorf("snapshot: %w", err)
	}
	defer func() { err = errors.Join(err, snapshot.Close()) }()
	nodes := make([]sdk.Change, nodeBatch)
	for {
		n, err := snapshot.Next(ctx, nodes)
		for _, node := range nodes[:n] {
			if !node.Private {
				continue
			}
			if err := s.erase(ctx, closing{node.Path, snapshot.Zxid()}); err != nil {
				return err
			}
		}
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return fmt.Errorf("snapshot: %w", err)
		}
	}
}
