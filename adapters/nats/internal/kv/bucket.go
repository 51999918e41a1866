package kv

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"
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

	markers []marker  // the delete markers, oldest first; some have been overwritten since
	purgeAt time.Time // when to try again to purge markers

	owned   bool   // see Config.Owned
	checked uint64 // if owned: no unnoticed foreign message has a sequence number up to this one
}

// entry describes the last message of a key.
type entry struct {
	sequence uint64 // 0 if the key has no message
	zxid     int64
	exists   bool              // false after a delete marker
	sum      [sha256.Size]byte // of the value; zero if another program has written it
}

// has reports whether the key has this value.
func (e entry) has(value []byte) bool { return e.exists && e.sum == sha256.Sum256(value) }

// openBucket creates the bucket if it is missing, and reads its entries. It refuses a bucket that other programs write to.
func openBucket(ctx context.Context, c Config, skipped *atomic.Int64) (*bucket, error) {
	b := &bucket{name: c.Bucket, conn: c.Conn, js: c.JetStream, entries: map[string]entry{}, skipped: skipped, log: c.Log, owned: c.Owned}
	request, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	_, err := b.js.KeyValue(request, b.name)
	if errors.Is(err, jetstream.ErrBucketNotFound) {
		_, err = b.js.CreateStream(request, b.streamConfig(c))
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
	if b.owned { // clients could delete a consumer, take its messages, or use up the stream's limit of consumers
		b.checked = max(b.stream.CachedInfo().Config.FirstSeq, 1) - 1
		_, err = b.readNew(ctx, math.MaxInt)
		return b, err
	}
	return b, b.load(ctx)
}

// streamConfig returns the stream of a new bucket. CreateKeyValue would create the same stream, but cannot set its first
// revision. A watcher of a lost bucket resumes after its last revision, and would skip every entry up to that number.
func (b *bucket) streamConfig(c Config) jetstream.StreamConfig {
	config := jetstream.StreamConfig{
		Name: streamPrefix + b.name, Description: "the Grove tree at " + c.Root, Subjects: []string{b.subject(">")},
		Storage: jetstream.FileStorage, Replicas: max(c.Replicas, 1), MaxMsgsPerSubject: 1, Discard: jetstream.DiscardNew,
		AllowRollup: true, AllowDirect: true, DenyDelete: true,
	}
	if c.FirstRevision != nil {
		config.FirstSeq = c.FirstRevision()
	}
	return config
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
		if err := b.remember(&jetstream.RawStreamMsg{
			Subject: msg.Subject(), Header: msg.Headers(), Data: msg.Data(), Sequence: meta.Sequence.Stream, Time: meta.Timestamp,
		}); err != nil {
			return err
		}
		pending = meta.NumPending
	}
	return nil
}

// remember records a message as the last entry of its key.
func (b *bucket) remember(msg *jetstream.RawStreamMsg) error {
	key := strings.TrimPrefix(msg.Subject, b.subject(""))
	zxid, ok := zxidOf(msg)
	switch {
	case ok:
		b.record(key, entry{msg.Sequence, zxid, msg.Header.Get(headerOperation) == "", sha256.Sum256(msg.Data)}, msg.Time)
	case b.owned: // any write replaces it
		b.entries[key] = entry{sequence: msg.Sequence, exists: true}
	default:
		return fmt.Errorf("%w: another program has written its entry %s", jsapi.ErrUnusable, key)
	}
	return nil
}

// zxidOf returns the zxid of an entry, or false if no mirror has written it. An answer to a direct get copies the headers of
// another entry, but also names the stream.
func zxidOf(msg *jetstream.RawStreamMsg) (int64, bool) {
	zxid, err := strconv.ParseInt(msg.Header.Get(message.HeaderZxid), 10, 64)
	return zxid, err == nil && msg.Header.Get(jetstream.StreamHeader) == ""
}

// record notes the last entry of a key, which was stored at the given time.
func (b *bucket) record(key string, e entry, stored time.Time) {
	if !e.exists && b.entries[key].sequence != e.sequence {
		now := time.Now()
		stored = now.Add(min(stored.Sub(now), 0)) // the marker ages on the monotonic clock, also if its time is in the future
		b.markers = append(b.markers, marker{key: key, sequence: e.sequence, stored: stored})
	}
	b.entries[key] = e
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
			b.record(key, next, time.Now())
			if ack.Sequence == b.checked+1 {
				b.checked++
			}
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
	msg, err := b.get(ctx, server.JSApiMsgGetRequest{LastFor: b.subject(key)})
	switch {
	case err != nil:
		return fmt.Errorf("key %s: %w", key, err)
	case msg == nil:
		delete(b.entries, key)
		return nil
	}
	return b.remember(msg)
}

// get asks the leader of the bucket for a message, and returns nil if there is none. The JetStream client would use a direct
// get, which any replica may answer, and which adds headers.
func (b *bucket) get(ctx context.Context, request server.JSApiMsgGetRequest) (*jetstream.RawStreamMsg, error) {
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	body, err := json.Marshal(request)
	if err != nil {
		return nil, err
	}
	reply, err := b.conn.RequestWithContext(ctx, fmt.Sprintf(server.JSApiMsgGetT, streamPrefix+b.name), body)
	if err != nil {
		return nil, err
	}
	var answer struct {
		Error   *jetstream.APIError `json:"error"`
		Message server.StoredMsg    `json:"message"`
	}
	switch err := json.Unmarshal(reply.Data, &answer); {
	case err != nil:
		return nil, err
	case answer.Error != nil && answer.Error.ErrorCode == jetstream.JSErrCodeMessageNotFound:
		return nil, nil
	case answer.Error != nil:
		return nil, answer.Error
	}
	m := answer.Message
	header, _ := nats.DecodeHeadersMsg(m.Header) // a message without valid headers counts as foreign
	return &jetstream.RawStreamMsg{Subject: m.Subject, Sequence: m.Sequence, Header: header, Data: m.Data, Time: m.Time}, nil
}

// purge removes the messages of a subject up to a sequence number.
func (b *bucket) purge(ctx context.Context, subject string, sequence uint64) error {
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	return b.stream.Purge(ctx, jetstream.WithPurgeSubject(subject), jetstream.WithPurgeSequence(sequence+1))
}
