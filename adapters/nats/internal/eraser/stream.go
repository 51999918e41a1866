package eraser

import (
	"context"
	"errors"
	"fmt"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
)

// stream finds and purges messages in the stream of changes.
type stream struct {
	jetstream.Stream
	prefix string
}

// stored describes a message. The zero value means none.
type stored struct {
	sequence uint64
	zxid     int64 // 0 for a foreign message
	hasData  bool
}

func openStream(ctx context.Context, c Config) (stream, error) {
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	opened, err := c.JetStream.Stream(ctx, c.Stream)
	if err != nil {
		return stream{}, fmt.Errorf("stream %s: %w", c.Stream, err)
	}
	return stream{opened, c.Prefix}, nil
}

// lastZxid returns the zxid of the last message, or 0.
func (s stream) lastZxid(ctx context.Context) (int64, error) {
	msg, err := s.last(ctx, s.prefix+".>")
	return msg.zxid, err
}

// firstZxid returns the zxid of the first message, or 0.
func (s stream) firstZxid(ctx context.Context) (int64, error) {
	msg, err := s.next(ctx, s.prefix+".>", 0)
	return msg.zxid, err
}

// Erase purges from a stream the data that a node had up to a zxid.
func Erase(ctx context.Context, from jetstream.Stream, prefix, path string, zxid int64) error {
	return stream{from, prefix}.erase(ctx, closing{path, zxid})
}

// erase purges a node's messages, up to the last one that has data from before the closing.
func (s stream) erase(ctx context.Context, c closing) error {
	for _, subject := range message.DataSubjects(s.prefix, c.path) {
		last, err := s.lastWithData(ctx, subject, c.zxid)
		if err == nil && last > 0 {
			request, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
			err = s.Purge(request, jetstream.WithPurgeSubject(subject), jetstream.WithPurgeSequence(last+1))
			cancel()
		}
		if err != nil {
			return fmt.Errorf("%s: %w", subject, err)
		}
	}
	return nil
}

// lastWithData returns the sequence number of a subject's last message up to zxid that has data, or 0.
func (s stream) lastWithData(ctx context.Context, subject string, zxid int64) (found uint64, err error) {
	msg, err := s.last(ctx, subject)
	if err != nil || msg.sequence == 0 || msg.hasData && msg.zxid <= zxid {
		return msg.sequence, err
	}
	for msg = (stored{}); ; {
		if msg, err = s.next(ctx, subject, msg.sequence); err != nil || msg.sequence == 0 || msg.zxid > zxid {
			return found, err
		}
		if msg.hasData {
			found = msg.sequence
		}
	}
}

func (s stream) last(ctx context.Context, subject string) (stored, error) {
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	return describe(s.GetLastMsgForSubject(ctx, subject))
}

// next returns the first message of a subject after a sequence number.
func (s stream) next(ctx context.Context, subject string, after uint64) (stored, error) {
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	return describe(s.GetMsg(ctx, after+1, jetstream.WithGetMsgSubject(subject)))
}

func describe(msg *jetstream.RawStreamMsg, err error) (stored, error) {
	switch {
	case errors.Is(err, jetstream.ErrMsgNotFound):
		return stored{}, nil
	case err != nil:
		return stored{}, err
	}
	at, err := message.PositionOf(msg.Header)
	return stored{sequence: msg.Sequence, zxid: at.Zxid, hasData: err == nil && message.HasData(msg.Header)}, nil
}
