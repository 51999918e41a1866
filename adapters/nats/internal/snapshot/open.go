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
	openTimeout     = 2 * time.Second // to find the end of the stream, and for the member to reach it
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
func (c *Config) open(ctx context.Context, path string) (*reader, error) {
	head := page{Subjects: message.SubtreeFilters(c.Prefix, path)}
	if c.StreamEnd != nil {
		last, err := c.catchUp(ctx)
		if err != nil {
			return nil, err
		}
		head.Stream, head.Sequence = c.Stream, last+1
	}
	if sdk.Below(c.Root, path) {
		path = c.Root
	}
	source, err := c.Host.Snapshot(ctx, path)
	if err != nil {
		return nil, err
	}
	head.Zxid = source.Zxid()
	if login, ok := source.(OfLogin); ok {
		head.Follow = &follow{After: head.Zxid, Path: path, Rights: login.Rights()}
	}
	return &reader{source: source, head: head, includes: c.Includes, visibility: c.Visibility}, nil
}

// catchUp returns the sequence number of the stream's last message, when this member has applied its transaction.
func (c *Config) catchUp(ctx context.Context) (last uint64, err error) {
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	last, zxid, err := c.StreamEnd(ctx)
	if err != nil {
		return 0, fmt.Errorf("the stream %s is not available: %w", c.Stream, err)
	}
	for {
		status, err := c.Host.Status(ctx)
		if err == nil && status.Zxid >= zxid {
			return last, nil
		}
		select {
		case <-time.After(catchUpInterval):
		case <-ctx.Done():
			return 0, fmt.Errorf("this member has not reached zxid %d, with which the stream ends: ask again", zxid)
		}
	}
}
