package main

import (
	"context"
	"sync/atomic"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// steady is a client with one session that writes one thing after the other.
type steady struct {
	client *client.Client
	path   string
	pace   pace
	wrote  atomic.Int64
	failed atomic.Int64
}

func (s *steady) run(ctx context.Context) {
	for ; ctx.Err() == nil; s.pace.wait() {
		if _, err := s.client.Set(context.WithoutCancel(ctx), s.path, nil, sdk.AnyVersion); err != nil {
			s.failed.Add(1)
		} else {
			s.wrote.Add(1)
		}
	}
}
