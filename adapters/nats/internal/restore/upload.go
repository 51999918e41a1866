package restore

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

const (
	answerTimeout = 10 * time.Second // for one request; a server that has stopped never answers
	abortTimeout  = 2 * time.Second
	chunkBytes    = 256 << 10 // the most that one request carries

	serverPatience = 5 * time.Second // nats-server ends a restore after such a pause between two chunks
	idleInterval   = time.Second     // the longest pause that upload makes

	// errCodeStreamExists means that a restore has found the stream. While routes are opening, a server can receive a request
	// twice, and then this error arrives before the reply to the first request, by at most secondReplyTimeout.
	errCodeStreamExists = jetstream.ErrorCode(server.JSStreamNameExistRestoreFailedErr)
	secondReplyTimeout  = 2 * time.Second
)

// An s2 stream is a list of frames. Each starts with a byte for its type, and three bytes for the length of the rest.
const frameHeaderBytes = 4

// paddingFrame is a frame that a reader of s2 skips.
var paddingFrame = []byte{0xfe, 0, 0, 0}

// ErrNotBegun means that no server has answered the request for a restore. A NATS cluster lets only the server that it has
// chosen take a restore, and for some minutes it can choose a server that has died. The stream's name then stays taken.
var ErrNotBegun = errors.New("no server takes the messages")

// reply holds the fields of the answers to a restore.
type reply struct {
	Error          *jetstream.APIError   `json:"error"`
	DeliverSubject string                `json:"deliver_subject"` // in the first answer
	State          jetstream.StreamState `json:"state"`           // in the last
}

// upload sends an archive to the server that restores the stream, and returns the state of the stream there.
func upload(ctx context.Context, conn *nats.Conn, config jetstream.StreamConfig, archive io.Reader, beginTimeout time.Duration) (jetstream.StreamState, error) {
	first, err := readFrame(archive)
	if err != nil {
		return jetstream.StreamState{}, fmt.Errorf("read the archive: %w", err)
	}
	subject, err := begin(ctx, conn, config, beginTimeout)
	if err != nil {
		return jetstream.StreamState{}, err
	}
	if err := sendFrames(ctx, conn, subject, first, archive); err != nil {
		abort(ctx, conn, subject)
		return jetstream.StreamState{}, err
	}
	last, err := request(ctx, conn, subject, nil)
	if err != nil && ctx.Err() != nil {
		abort(ctx, conn, subject)
	}
	return last.State, err
}

// abort ends the archive, and waits for at most abortTimeout until the server has ended the restore. The caller may stop the
// server next, which would miss a stream that the restore is still creating.
func abort(ctx context.Context, conn *nats.Conn, subject string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
	defer cancel()
	_, _ = request(ctx, conn, subject, nil) // the caller has the first error
}

// begin asks for a restore, and returns the subject for the chunks.
func begin(ctx context.Context, conn *nats.Conn, config jetstream.StreamConfig, timeout time.Duration) (subject string, err error) {
	body, err := json.Marshal(map[string]any{"config": config})
	if err != nil {
		return "", err
	}
	replies, err := conn.SubscribeSync(conn.NewInbox())
	if err != nil {
		return "", err
	}
	defer func() { _ = replies.Unsubscribe() }() // fails only if the connection is closed
	if err := conn.PublishRequest(fmt.Sprintf(server.JSApiStreamRestoreT, config.Name), replies.Subject, body); err != nil {
		return "", err
	}
	next := func(timeout time.Duration) (reply, error) {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		return decode(replies.NextMsgWithContext(ctx))
	}
	got, err := next(timeout)
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		return "", fmt.Errorf("%w: %w", ErrNotBegun, err)
	}
	if got.Error != nil && got.Error.ErrorCode == errCodeStreamExists {
		if second, failure := next(secondReplyTimeout); failure == nil {
			return second.DeliverSubject, nil
		}
	}
	return got.DeliverSubject, err
}

// sendFrames sends the first frame and then those of rest. It sends padding while rest has no frame ready.
func sendFrames(ctx context.Context, conn *nats.Conn, subject string, frame []byte, rest io.Reader) error {
	type read struct {
		frame []byte
		err   error
	}
	reads, done := make(chan read, 1), make(chan struct{})
	defer close(done)
	go func() { // ends with rest, or with the first Read that returns after done is closed
		for r := (read{}); r.err == nil; {
			r.frame, r.err = readFrame(rest)
			select {
			case reads <- r:
			case <-done:
				return
			}
		}
	}()
	for {
		for chunk := range slices.Chunk(frame, min(chunkBytes, int(conn.MaxPayload()))) {
			if _, err := request(ctx, conn, subject, chunk); err != nil {
				return err
			}
		}
		select {
		case r := <-reads:
			if frame = r.frame; r.err == io.EOF {
				return nil
			} else if r.err != nil {
				return fmt.Errorf("read the archive: %w", r.err)
			}
		case <-time.After(idleInterval):
			frame = paddingFrame
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// readFrame returns the next frame of an s2 stream, or io.EOF after the last.
func readFrame(r io.Reader) ([]byte, error) {
	frame := make([]byte, frameHeaderBytes)
	if _, err := io.ReadFull(r, frame); err != nil {
		return nil, err
	}
	frame = append(frame, make([]byte, int(frame[1])|int(frame[2])<<8|int(frame[3])<<16)...)
	_, err := io.ReadFull(r, frame[frameHeaderBytes:])
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return frame, err
}

// request sends a chunk and returns the answer. An empty chunk ends the archive.
func request(ctx context.Context, conn *nats.Conn, subject string, chunk []byte) (reply, error) {
	waiting, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	got, err := decode(conn.RequestWithContext(waiting, subject, chunk))
	if err != nil {
		err = cmp.Or(context.Cause(ctx), err)
	}
	return got, err
}

// decode returns the content of an answer, and its error if it has one.
func decode(msg *nats.Msg, err error) (got reply, _ error) {
	if err == nil && len(msg.Data) > 0 {
		err = json.Unmarshal(msg.Data, &got)
	}
	if err == nil && got.Error != nil {
		err = got.Error
	}
	return got, err
}
