package snapshot

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/sdk"
)

const (
	streamTimeout   = time.Second     // to find the end of the stream
	streamPause     = 5 * time.Second // after a failure to find it, so that the clients that need no stream do not wait
	catchUpTimeout  = time.Second     // for the member to reach that end
	catchUpInterval = 10 * time.Millisecond
)

// parseRequest returns the path that a request asks for.
func parseRequest(body []byte) (string, error) {
	var request struct {
		Path string `json:"path"`
	}
	decoder := json.NewDecoder(bytes.NewReader(body))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&request); err != nil {
		return "", fmt.Errorf(`the request must be like {"path":"/app"}: %w`, err)
	}
	if _, err := decoder.Token(); !errors.Is(err, io.EOF) {
		return "", errors.New("the request has text after the JSON object")
	}
	if err := sdk.ValidatePath(request.Path); err != nil {
		return "", fmt.Errorf("path: %w", err)
	}
	return request.Path, nil
}

// open takes a snapshot of the subtree at path that is at least as new as the end of the stream. The snapshot lives until
// it is closed or ctx ends.
func (s *server) open(ctx context.Context, path string) (*reader, error) {
	head := page{Subjects: message.SubtreeFilters(s.Prefix, path)}
	if s.StreamEnd != nil {
		last, zxid := s.findStreamEnd(ctx)
		if err := s.catchUp(ctx, zxid); err != nil {
			return nil, err
		}
		head.Stream, head.Sequence = s.Stream, last+1
	}
	if sdk.Below(s.Root, path) {
		path = s.Root
	}
	source, err := s.Host.Snapshot(ctx, path)
	if err != nil {
		return nil, err
	}
	head.Zxid = source.Zxid()
	if login, ok := source.(OfLogin); ok {
		head.Follow = &follow{After: head.Zxid, Path: path, Rights: login.Rights()}
	}
	return &reader{source: source, head: head, includes: s.Includes, visibility: s.Visibility}, nil
}

// findStreamEnd returns the sequence number of the stream's last message, and the zxid there. Both are 0 while the stream
// does not answer. A reader then begins at its start, which comes before every later change too.
func (s *server) findStreamEnd(ctx context.Context) (last uint64, zxid int64) {
	if time.Since(s.streamFailed) < streamPause {
		return 0, 0
	}
	ctx, cancel := context.WithTimeout(ctx, streamTimeout)
	defer cancel()
	last, zxid, err := s.StreamEnd(ctx)
	if errors.Is(err, context.DeadlineExceeded) {
		s.streamFailed = time.Now()
	}
	if err != nil {
		return 0, 0
	}
	return last, zxid
}

// catchUp returns when this member has applied the zxid with which the stream ends.
func (s *server) catchUp(ctx context.Context, zxid int64) error {
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	for {
		status, err := s.Host.Status(ctx)
		if err == nil && status.Zxid >= zxid {
			return nil
		}
		select {
		case <-time.After(catchUpInterval):
		case <-ctx.Done():
			return fmt.Errorf("this member has not reached zxid %#x, with which the stream ends: ask again", zxid)
		}
	}
}
