package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/klauspost/compress/s2"
	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats-server/v2/server/archive"
	"github.com/nats-io/nats.go"
)

// A snapshot of a stream is an archive in s2: the state of the stream, each consumer, and the messages.

// snapshot reads a snapshot of a stream from a server. One goroutine at a time uses it.
type snapshot struct {
	ctx    context.Context
	chunks *nats.Subscription
	rest   []byte // of the last chunk
	ended  bool

	entries   *archive.Reader // at the first message
	state     server.StreamState
	consumers []server.SnapshotConsumerState
}

// openSnapshot asks for a snapshot, and reads it up to the messages. The caller must close it.
func openSnapshot(ctx context.Context, conn *nats.Conn, stream string) (_ *snapshot, err error) {
	s := &snapshot{ctx: ctx}
	if s.chunks, err = conn.SubscribeSync(conn.NewInbox()); err != nil {
		return nil, err
	}
	s.entries = archive.NewReader(s2.NewReader(s))
	var reply server.JSApiStreamSnapshotResponse
	request := server.JSApiStreamSnapshotRequest{DeliverSubject: s.chunks.Subject}
	if err = requestJSON(ctx, conn, fmt.Sprintf(server.JSApiStreamSnapshotT, stream), request, &reply, &reply.ApiResponse); err == nil {
		err = s.decode(&s.state)
	}
	for err == nil && len(s.consumers) < s.state.Consumers {
		s.consumers = append(s.consumers, server.SnapshotConsumerState{})
		err = s.decode(&s.consumers[len(s.consumers)-1])
	}
	if err != nil {
		s.close()
		return nil, fmt.Errorf("snapshot: %w", err)
	}
	return s, nil
}

func (s *snapshot) close() { _ = s.chunks.Unsubscribe() } // fails only if the connection is closed

// decode reads the next entry as JSON.
func (s *snapshot) decode(into any) error {
	if _, err := s.entries.Next(); err != nil {
		return err
	}
	return json.NewDecoder(s.entries).Decode(into)
}

// Read implements io.Reader for the chunks. An empty chunk ends them.
func (s *snapshot) Read(p []byte) (int, error) {
	if len(s.rest) == 0 && !s.ended {
		ctx, cancel := context.WithTimeout(s.ctx, formTimeout)
		defer cancel()
		chunk, err := s.chunks.NextMsgWithContext(ctx)
		if err == nil && chunk.Reply != "" {
			err = chunk.Respond(nil)
		}
		if err != nil {
			return 0, err
		}
		s.rest, s.ended = chunk.Data, len(chunk.Data) == 0
	}
	if s.ended {
		return 0, io.EOF
	}
	n := copy(p, s.rest)
	s.rest = s.rest[n:]
	return n, nil
}

// add adds a consumer. Of two with the same name, the one that is less far stays, so that no client misses a change.
func (s *snapshot) add(c server.SnapshotConsumerState) {
	i := slices.IndexFunc(s.consumers, func(other server.SnapshotConsumerState) bool { return other.Name == c.Name })
	if i < 0 {
		s.consumers = append(s.consumers, c)
	} else if firstUnacknowledged(c.ConsumerState) < firstUnacknowledged(s.consumers[i].ConsumerState) {
		s.consumers[i] = c
	}
}

// writeTo writes the whole archive. It fails if the server has cut the snapshot short.
func (s *snapshot) writeTo(w io.Writer) error {
	compressed := s2.NewWriter(w)
	out := archive.NewWriter(compressed)
	encode := func(name string, value any) error {
		text, err := json.Marshal(value)
		if err == nil {
			err = out.WriteHeader(&archive.Header{Name: name, PayloadSize: int64(len(text))})
		}
		if err == nil {
			_, err = out.Write(text)
		}
		return err
	}
	s.state.Consumers = len(s.consumers)
	err := encode("state.json", s.state)
	for _, c := range s.consumers {
		err = errors.Join(err, encode("consumers/"+c.Name, c))
	}
	buffer := make([]byte, 32<<10)
	for header := (&archive.Header{Sequence: 1}); err == nil && header.Sequence != 0; { // the last entry has no number
		if header, err = s.entries.Next(); errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		} else if err == nil {
			err = out.WriteHeader(header)
		}
		if err == nil {
			_, err = io.CopyBuffer(out, s.entries, buffer)
		}
	}
	return errors.Join(err, out.Close(), compressed.Close())
}

// withSnapshot calls use with a snapshot of a stream that has some more consumers.
func withSnapshot(ctx context.Context, conn *nats.Conn, stream string, added []server.SnapshotConsumerState, use func(io.Reader) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s, err := openSnapshot(ctx, conn, stream)
	if err != nil {
		return err
	}
	defer s.close()
	for _, c := range added {
		s.add(c)
	}
	reader, writer := io.Pipe()
	written := make(chan struct{})
	go func() { // ends with the snapshot, or when the reader is closed
		defer close(written)
		_ = writer.CloseWithError(s.writeTo(writer)) // never fails
	}()
	err = use(reader)
	cancel()
	_ = reader.Close() // never fails
	<-written
	return err
}
