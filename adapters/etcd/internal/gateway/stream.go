package gateway

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"sync"
	"time"

	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
)

// stream is a grpc.ServerStream whose requests are the JSON objects in a body. Each response is a line {"result": …}.
type stream struct {
	ctx     context.Context
	w       http.ResponseWriter
	control *http.ResponseController
	many    bool // the client may send several requests
	begun   bool // the status was sent

	mu       sync.Mutex // guards the fields below, and is held while a goroutine reads the body
	decoder  *decoder
	finished bool
}

func newStream(w http.ResponseWriter, r *http.Request, requests *decoder, many bool) *stream {
	s := &stream{ctx: r.Context(), w: w, control: http.NewResponseController(w), many: many, decoder: requests}
	_ = s.control.EnableFullDuplex() // never fails for the servers of net/http
	return s
}

func (s *stream) Context() context.Context   { return s.ctx }
func (*stream) SetHeader(metadata.MD) error  { return nil }
func (*stream) SendHeader(metadata.MD) error { return nil }
func (*stream) SetTrailer(metadata.MD)       {}

func (s *stream) RecvMsg(message any) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.finished:
		return io.EOF
	case s.many:
		return s.decoder.decodeNext(message)
	}
	if err := s.decoder.decodeOne(message); err != nil {
		return err
	}
	return s.decoder.call.Linger()
}

func (s *stream) SendMsg(message any) error {
	s.begun = true
	if err := writeResult(s.ctx, s.w, message.(proto.Message)); err != nil {
		return err
	}
	return s.control.Flush()
}

// finish sends the error of the handler, if any, and waits for a goroutine that still reads the body.
func (s *stream) finish(err error) {
	if err != nil {
		f := failureOf(err)
		if !s.begun {
			s.w.WriteHeader(f.HTTPCode)
		}
		_ = json.NewEncoder(s.w).Encode(map[string]failure{"error": f}) // fails only if the client is gone
	}
	if !s.mu.TryLock() {
		_ = s.control.SetReadDeadline(time.Now()) // ends the read, and with HTTP/1 the connection
		s.mu.Lock()
	}
	defer s.mu.Unlock()
	s.finished = true
}
