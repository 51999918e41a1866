package kv

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
)

// A bucket is a stream with one subject for each key.
const (
	streamPrefix    = "KV_"
	subjectPrefix   = "$KV."
	headerOperation = "KV-Operation"
	operationDelete = "DEL"
)

const (
	maxWriteAttempts = 16  // for a key that other mirrors keep writing
	minMessageLimit  = 192 // the bytes that a bucket must accept: enough for a delete marker
	writeReserve     = 60  // the bytes that write adds to a message, for the header with the expected sequence number
)

// bucket writes keys, and remembers the last entry of each. One goroutine uses it.
type bucket struct {
	name    string
	conn    *nats.Conn
	js      jetstream.JetStream
	stream  jetstream.Stream
	limit   int              // the size limit of a message
	entries map[string]entry // by key, as last read or written
	skipped *atomic.Int64    // counts the values that were too large
	log     *slog.Logger
}

// entry describes the last message of a key.
type entry struct {
	sequence uint64 // 0 if the key has no message
	zxid     int64
	exists   bool              // false after a delete marker
	sum      [sha256.Size]byte // of the value
}

// has reports whether the key has this value.
func (e entry) has(value []byte) bool { return e.exists && e.sum == sha256.Sum256(value) }

// openBucket creates the bucket if it is missing, and reads its entries. It refuses a bucket that other programs write to.
func openBucket(ctx context.Context, c Config, skipped *atomic.Int64) (*bucket, error) {
	b := &bucket{name: c.Bucket, conn: c.Conn, js: c.JetStream, entries: map[string]entry{}, skipped: skipped, log: c.Log}
	request, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	_, err := b.js.KeyValue(request, b.name)
	if errors.Is(err, jetstream.ErrBucketNotFound) {
		_, err = b.js.CreateKeyValue(request, jetstream.KeyValueConfig{
			Bucket: b.name, Description: "the Grove tree at " + c.Root, History: 1, Storage: jetstream.FileStorage,
			Replicas: c.Replicas,
		})
	}
	if err != nil {
		return nil, err
	}
	if b.stream, err = b.js.Stream(request, streamPrefix+b.name); err != nil {
		return nil, err
	}
	if b.limit = jsapi.MessageLimit(b.conn, b.stream.CachedInfo().Config); b.limit < minMessageLimit {
		return nil, fmt.Errorf("%w: it takes values of %d bytes, and needs to take %d, with the headers of an entry",
			jsapi.ErrUnusable, b.limit, minMessageLimit)
	}
	return b, b.load(ctx)
}

// load reads the last message of every key.
func (b *bucket) load(ctx context.Context) error {
	consumer, err := b.js.OrderedConsumer(ctx, streamPrefix+b.name, jetstream.OrderedConsumerConfig{
		DeliverPolicy: jetstream.DeliverLastPerSubjectPolicy,
	})
	if err != nil {
		return err
	}
	pending := consumer.CachedInfo().NumPending
	if pending == 0 {
		return nil
	}
	messages, err := consumer.Messages()
	if err != nil {
		return err
	}
	defer messages.Stop()
	for pending > 0 {
		msg, err := messages.Next(jetstream.NextContext(ctx))
		if err != nil {
			return err
		}
		meta, err := msg.Metadata()
		if err != nil {
			return err
		}
		if err := b.remember(msg.Subject(), msg.Headers(), msg.Data(), meta.Sequence.Stream); err != nil {
			return err
		}
		pending = meta.NumPending
	}
	return nil
}

// remember records a message as the last entry of its key.
func (b *bucket) remember(subject string, header nats.Header, value []byte, sequence uint64) error {
	key := strings.TrimPrefix(subject, b.subject(""))
	zxid, err := strconv.ParseInt(header.Get(message.HeaderZxid), 10, 64)
	if err != nil {
		return fmt.Errorf("%w: another program has written its entry %s", jsapi.ErrUnusable, key)
	}
	b.entries[key] = entry{sequence, zxid, header.Get(headerOperation) == "", sha256.Sum256(value)}
	return nil
}

func (b *bucket) subject(key string) string { return subjectPrefix + b.name + "." + key }

// put sets the value that a key has at zxid. If the value is too large for a message, it removes the key.
func (b *bucket) put(ctx context.Context, key string, value []byte, zxid int64) error {
	msg := nats.NewMsg(b.subject(key))
	msg.Header.Set(message.HeaderZxid, strconv.FormatInt(zxid, 10))
	msg.Data = value
	size := msg.Size() - len(msg.Subject) + writeReserve
	if size > b.limit {
		b.limit = jsapi.RefreshMessageLimit(ctx, b.conn, b.stream, b.limit)
	}
	if size > b.limit {
		b.skipped.Add(1)
		b.log.Warn("the data of a node is larger than NATS accepts: the bucket has no key for it",
			"bucket", b.name, "key", key, "bytes", size, "limit", b.limit)
		return b.remove(ctx, key, zxid)
	}
	return b.write(ctx, key, msg, entry{zxid: zxid, exists: true, sum: sha256.Sum256(value)})
}

// remove deletes a key as of zxid. It writes a delete marker even for a key that never existed, because a mirror that lags
// may be about to put that key.
func (b *bucket) remove(ctx context.Context, key string, zxid int64) error {
	msg := nats.NewMsg(b.subject(key))
	msg.Header.Set(message.HeaderZxid, strconv.FormatInt(zxid, 10))
	msg.Header.Set(headerOperation, operationDelete)
	return b.write(ctx, key, msg, entry{zxid: zxid, sum: sha256.Sum256(nil)})
}

// write stores a message over the last entry of its key, unless that entry is newer.
func (b *bucket) write(ctx context.Context, key string, msg *nats.Msg, next entry) error {
	for range maxWriteAttempts {
		last := b.entries[key]
		if last.zxid > next.zxid {
			return nil
		}
		request, cancel := context.WithTimeout(ctx, jsapi.PublishTimeout)
		ack, err := b.js.PublishMsg(request, msg, jetstream.WithExpectLastSequencePerSubject(last.sequence), jetstream.WithRetryAttempts(0))
		cancel()
		switch {
		case err == nil:
			next.sequence = ack.Sequence
			b.entries[key] = next
			return nil
		case !jsapi.IsConflict(err):
			return fmt.Errorf("key %s: %w", key, err)
		}
		if err := b.reload(ctx, key); err != nil {
			return err
		}
	}
	return fmt.Errorf("key %s: another program writes it again and again", key)
}

// reload reads the last message of a key again.
func (b *bucket) reload(ctx context.Context, key string) error {
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	stream, err := b.js.Stream(ctx, streamPrefix+b.name)
	if err != nil {
		return err
	}
	msg, err := stream.GetLastMsgForSubject(ctx, b.subject(key))
	switch {
	case errors.Is(err, jetstream.ErrMsgNotFound):
		delete(b.entries, key)
		return nil
	case err != nil:
		return fmt.Errorf("key %s: %w", key, err)
	}
	return b.remember(msg.Subject, msg.Header, msg.Data, msg.Sequence)
}
