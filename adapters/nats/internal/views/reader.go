package views

import (
	"context"
	"errors"

	"github.com/grove-coordination/grove/adapters/nats/internal/fanout"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/sdk"
)

const transactionBatch = 64 // how many transactions a reader takes from the change log at once

// reader turns the change log into messages. One goroutine uses it.
type reader struct {
	open   func(ctx context.Context, after int64) (sdk.Feed, error)
	format message.Format
	root   string           // of the subtree whose changes become messages; "" for all
	at     message.Position // of the last message, or after the last transaction that had none

	hears func(subject string) bool // reports whether a client subscribes to it; nil if the caller wants all messages

	feed   sdk.Feed // nil while it is not open
	buffer []sdk.Transaction
	unread []sdk.Transaction // a part of buffer
	failed error             // what the feed has returned with them
}

// newReader returns a reader of the changes after a position. Follow adds what it wants of them, and opens its feed. The
// caller must close the reader.
func (w *view) newReader(at message.Position, follow func(context.Context, fanout.Reader) (sdk.Feed, error)) *reader {
	r := &reader{format: w.Format, at: at, buffer: make([]sdk.Transaction, transactionBatch)}
	r.format.Reuse = new(message.Message)
	r.open = func(ctx context.Context, after int64) (sdk.Feed, error) {
		open := func(ctx context.Context, after int64) (sdk.Feed, error) { return w.openFeed(ctx, after, r.root) }
		return follow(ctx, fanout.Reader{Open: open, After: after, Login: w.host})
	}
	return r
}

// openFeed opens a feed of the core with all published changes that the login may read. A narrower one would alter the
// indexes of the changes in their transactions. root is that of a copy, or empty.
func (w *view) openFeed(ctx context.Context, after int64, root string) (sdk.Feed, error) {
	want := w.Following
	want.From, want.WholeBelow = after, root
	return w.host.Follow(ctx, want)
}

// next waits for the next change and returns its message, or a gap for changes that are no longer known. It returns nil
// if it has only moved past changes that the login may not read, that are outside the subtree, or that no client
// subscribes to. The message is valid until the next call.
func (r *reader) next(ctx context.Context) (*message.Message, error) {
	for len(r.unread) == 0 {
		err := r.fill(ctx)
		if compacted, ok := errors.AsType[*sdk.CompactedError](err); ok && compacted.Floor > r.at.ResumeAfter() {
			r.close()
			return r.gap(compacted.Floor), nil
		} else if err != nil {
			return nil, err
		}
	}
	txn, index := &r.unread[0], 0
	switch at := r.at; {
	case at.EndsTransaction() && txn.Zxid <= at.Zxid: // a gap has replaced it
		r.unread = r.unread[1:]
		return nil, nil
	case at.EndsTransaction() && len(txn.Changes) == 0:
		r.at, r.unread = message.After(txn.Zxid), r.unread[1:]
		return nil, nil
	case at.EndsTransaction():
	case txn.Zxid != at.Zxid || len(txn.Changes) != at.Size: // the login's rights have changed between two parts of it
		return r.gap(at.Zxid), nil
	default:
		index = at.Index + 1
	}
	if r.at = (message.Position{Zxid: txn.Zxid, Index: index, Size: len(txn.Changes)}); r.at.EndsTransaction() {
		r.unread = r.unread[1:]
	}
	return r.message(txn, index), nil
}

// message returns the message of a change, or nil if no client wants it. A subscriber of a few nodes must not wait
// while the relay builds and publishes a large transaction on other nodes.
func (r *reader) message(txn *sdk.Transaction, index int) *message.Message {
	change := &txn.Changes[index]
	if r.root != "" && !sdk.Below(change.Path, r.root) {
		return nil
	}
	heard := r.hears == nil || r.hears(r.format.ChangeSubject(change))
	if !heard && !r.hears(r.format.SkippedSubject()) {
		return nil
	}
	msg := r.format.Change(txn, index)
	if size, fits := r.format.Fits(msg); !fits {
		return r.format.SkippedChange(txn, index, size)
	}
	if !heard {
		return nil
	}
	return msg
}

// fill reads the next transactions. It returns an error of the feed after those that came with it.
func (r *reader) fill(ctx context.Context) error {
	if r.failed != nil {
		return r.failed
	}
	if r.feed == nil {
		feed, err := r.open(ctx, r.at.ResumeAfter())
		if err != nil {
			return err
		}
		r.feed = feed
	}
	clear(r.buffer)
	n, err := r.feed.Next(ctx, r.buffer)
	r.unread, r.failed = r.buffer[:n], err
	return nil
}

// gap returns the message for the changes up to zxid, and continues after them.
func (r *reader) gap(zxid int64) *message.Message {
	msg := r.format.Gap(r.at.ResumeAfter(), zxid, false)
	r.at = message.After(zxid)
	return msg
}

// close closes the feed. The reader opens a new one if it is used again.
func (r *reader) close() {
	if r.feed != nil {
		_ = r.feed.Close() // nothing depends on it
	}
	r.feed, r.failed = nil, nil
}
