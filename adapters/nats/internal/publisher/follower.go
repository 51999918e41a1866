package publisher

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/spaces"
	"github.com/grove-coordination/grove/sdk"
)

// transactionBatch is how many transactions the follower reads from the change log at once.
const transactionBatch = 64

// sink receives the follower's messages: a pipeline into a stream, or a plain NATS connection. One goroutine uses it.
type sink interface {
	// publish sends a message after all earlier ones.
	publish(msg *message.Message) error
	// checkpoint is called after each batch, with the position that the messages so far have reached.
	checkpoint(ctx context.Context, at message.Position) error
}

// follower turns the change log into messages for a sink, for the length of one attempt.
type follower struct {
	Config
	sink       sink
	counters   *counters
	position   message.Position // of the last published message
	lastSent   time.Time
	doubt      doubt
	owed       *Target // the stream, if its subscribers are owed a gap (owed.go)
	hasSkipped bool    // the last gap of this attempt had no snapshot

	laggards  *laggards // nil without a stream
	purges    purgeGuard
	subjects  subjectMeter
	share     *subjectShare   // nil without a limit for subjects
	exemption exemption       // from that limit
	resumed   *resumed        // nil without a stream
	told      map[string]bool // the ordered consumers that have got a gap for their start, by readerOf
	term      Term            // nil unless the stream is embedded

	interest func(subject string) bool // see Direct; nil if every change gets a message
	batch    int                       // replaces transactionBatch if it is larger

	// refreshLimit returns the current size limit of a message. It is nil if the limit cannot change.
	refreshLimit func(ctx context.Context, previous int) int

	// readAudience finds out what subscribers with a filter need to hear after a gap. It is nil without a stream.
	readAudience func(ctx context.Context, withNodes bool) (audience, error)
	audience     *audience // of the gap that is being published; nil at other times
}

// run publishes the changes after f.position until ctx ends or something fails. It first repeats an unfinished snapshot.
// If the change log no longer has the next change, it publishes a gap and continues after it.
func (f *follower) run(ctx context.Context) error {
	for {
		if err := f.finishSnapshot(ctx); err != nil {
			return err
		}
		if err := f.sink.checkpoint(ctx, f.position); err != nil {
			return err
		}
		f.audience = nil
		want := f.Filter.Following(f.position.ResumeAfter())
		want.Details, want.Backpressure = f.Format.Details, true
		feed, err := f.follow(ctx, want)
		if err == nil {
			f.Ready()
			err = errors.Join(f.publishFeed(ctx, feed), feed.Close())
		}
		compacted, ok := errors.AsType[*sdk.CompactedError](err)
		if !ok {
			return err
		}
		if err := f.bridgeGap(ctx, compacted.Floor); err != nil {
			return err
		}
	}
}

// publishFeed publishes the transactions of a feed until the feed or the sink fails.
func (f *follower) publishFeed(ctx context.Context, feed sdk.Feed) error {
	txns := make([]sdk.Transaction, max(f.batch, transactionBatch))
	for {
		if err := f.watchLaggards(ctx, 0); err != nil {
			return err
		}
		if err := f.tellLaggards(ctx); err != nil {
			return err
		}
		if err := f.checkResumed(ctx); err != nil {
			return err
		}
		if err := f.limitSubjects(ctx); err != nil {
			return err
		}
		f.counters.waiting.Store(true)
		n, err := f.nextOrRecount(ctx, feed, txns)
		f.counters.waiting.Store(n == 0)
		for i := range n {
			f.Filter.Trim(&txns[i])
			if err := f.resume(ctx, &txns[i], spaces.Shortened(feed, f.position.Zxid)); err != nil {
				return err
			}
		}
		if err != nil {
			return err
		}
		if err := f.sink.checkpoint(ctx, f.position); err != nil {
			return err
		}
		clear(txns[:n])
	}
}

// resume publishes the next transaction. If the stream ends within one that now has other changes, because of a login's
// rights or because the feed has shortened it, it first abandons that one.
func (f *follower) resume(ctx context.Context, txn *sdk.Transaction, shortened bool) error {
	if err := f.eraseClosed(ctx, txn); err != nil {
		return err
	}
	at := f.position
	if !at.EndsTransaction() && (shortened || f.Login != nil) && (txn.Zxid != at.Zxid || len(txn.Changes) != at.Size) {
		if err := f.abandonTransaction(ctx); err != nil || txn.Zxid == at.Zxid {
			return err
		}
	}
	if err := f.watchLaggards(ctx, 1); err != nil { // so the gap for what the last message has dropped comes first
		return err
	}
	if err := f.tellLaggards(ctx); err != nil {
		return err
	}
	if err := f.limitSubjects(ctx); err != nil {
		return err
	}
	return f.publishTransaction(ctx, txn)
}

// abandonTransaction publishes a gap for the transaction in which the stream ends. It has other changes now,
// so their indexes no longer say which ones the stream has.
func (f *follower) abandonTransaction(ctx context.Context) error {
	zxid := f.position.Zxid
	f.position = message.After(zxid - 1)
	f.findAudience(ctx)
	err := f.sendGap(ctx, zxid, false)
	f.audience = nil
	return err
}

// publishTransaction publishes those changes of a transaction that the stream does not have yet.
func (f *follower) publishTransaction(ctx context.Context, txn *sdk.Transaction) error {
	first := 0
	switch at := f.position; {
	case !at.EndsTransaction() && (txn.Zxid != at.Zxid || len(txn.Changes) != at.Size):
		return fmt.Errorf("%w: it ends within transaction %#x of %d changes, and the tree continues with transaction %#x of %d changes: "+
			"the stream has the history of another tree, or was published with other paths or kinds",
			jsapi.ErrUnusable, at.Zxid, at.Size, txn.Zxid, len(txn.Changes))
	case !at.EndsTransaction():
		first = at.Index + 1
	case txn.Zxid <= at.Zxid:
		return fmt.Errorf("the change log has zxid %#x after zxid %#x", txn.Zxid, at.Zxid)
	}
	if visibility := f.Format.Visibility; txn.Zxid <= f.doubt.until {
		defer func() { f.Format.Visibility = visibility }()
		txn, f.Format.Visibility = f.doubt.redact(*txn, visibility)
	} else {
		f.doubt = doubt{}
	}
	for index := first; index < len(txn.Changes); index++ {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err := f.publishChange(ctx, txn, index); err != nil {
			return err
		}
	}
	f.position = message.Position{Zxid: txn.Zxid, Index: len(txn.Changes) - 1, Size: len(txn.Changes)}
	return f.publishProgress(txn)
}

// publishChange publishes one change. If no message can hold it, it publishes a marker instead, because a message that NATS
// always rejects would block all later ones.
func (f *follower) publishChange(ctx context.Context, txn *sdk.Transaction, index int) error {
	if !f.isWanted(&txn.Changes[index]) {
		return nil
	}
	msg := f.build(ctx, func(format message.Format) *message.Message { return format.Change(txn, index) })
	if size, fits := f.Format.Fits(msg); !fits {
		f.counters.skipped.Add(1)
		f.Log.Warn("a change is larger than NATS accepts, and is not published: raise max_payload of the NATS server, or max_msg_size of the stream",
			"zxid", fmt.Sprintf("%#x", txn.Zxid), "path", txn.Changes[index].Path, "bytes", size, "limit", f.Format.MaxPayload)
		msg = f.Format.SkippedChange(txn, index, size)
	}
	if err := f.watchLaggards(ctx, msg.Bytes()); err != nil {
		return err
	}
	return f.send(msg, txn.Time)
}

// publishProgress publishes a progress marker if no change has passed the filter for ProgressInterval.
func (f *follower) publishProgress(txn *sdk.Transaction) error {
	if len(txn.Changes) > 0 || time.Since(f.lastSent) < f.ProgressInterval {
		return nil
	}
	return f.send(f.Format.Progress(txn.Zxid), txn.Time)
}

// send passes a message to the sink. Millis is the time of its transaction, or 0.
func (f *follower) send(msg *message.Message, millis int64) error {
	if msg.Truncated {
		f.counters.truncated.Add(1)
	}
	if f.laggards != nil {
		f.laggards.sent += int64(msg.Bytes())
		f.laggards.last++
		f.subjects.add(msg.Subject)
	}
	f.lastSent, msg.Time = time.Now(), millis
	return f.sink.publish(msg)
}
