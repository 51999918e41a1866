package nodes

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/data/filesync"
	"github.com/grove-coordination/grove/cmd/internal/data/hostreport"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/mirror"
)

// sourcePause is the time before a subtreeSource tries again.
const sourcePause = 2 * time.Second

// subtreeSource supplies the updates for 'grove watch --into'.
type subtreeSource struct {
	env  *cli.Env
	root string
	warn func(string)

	reporter        *hostreport.Reporter // nil without --report
	allowIncomplete bool
	listAlways      bool // look for unreadable nodes after each update, and not only at the start of a session

	sessions mirror.Sessions
	failing  bool // a failure has been reported since the last update
}

// once supplies updates until the first failure. The first update must arrive within --timeout.
func (s *subtreeSource) once(ctx context.Context, use func(filesync.Update) error) error {
	ctx, cancel := context.WithTimeout(ctx, s.env.Conn.Timeout)
	defer cancel()
	return s.env.WithClient(ctx, func(c *client.Client) error { return s.read(ctx, c, use) })
}

// follow supplies updates until ctx ends or the servers refuse the login for good. It waits for a cluster that is down.
func (s *subtreeSource) follow(ctx context.Context, use func(filesync.Update) error) error {
	if _, err := s.env.Conn.ClientConfig(); err != nil {
		return err
	}
	for ctx.Err() == nil {
		err := s.env.Follow(ctx, func(ctx context.Context, c *client.Client) error {
			if s.reporter != nil {
				var reporting sync.WaitGroup // ends with ctx
				defer reporting.Wait()
				s.reporter.Reset()
				reporting.Go(func() { s.reporter.Serve(ctx, c) })
			}
			for s.failing = false; ctx.Err() == nil; {
				s.pause(ctx, s.read(ctx, c, use))
			}
			return ctx.Err()
		})
		if refusesLogin(err) || errors.Is(err, sdk.ErrRevoked) {
			return err
		}
		s.pause(ctx, err)
	}
	return ctx.Err()
}

func refusesLogin(err error) bool {
	return errors.Is(err, sdk.CodeAuthFailed) || errors.Is(err, sdk.CodeAuthRequired)
}

// read supplies the updates of one session.
func (s *subtreeSource) read(ctx context.Context, c *client.Client, use func(filesync.Update) error) error {
	unreadable := unreadableNodes{root: s.root}
	return s.sessions.Source(c)(ctx, s.root, func(u mirror.Update) error {
		if u.Fresh || !s.allowIncomplete && (s.listAlways || len(unreadable.paths) > 0) {
			if err := unreadable.update(ctx, c, u); err != nil {
				return err
			}
			if paths := unreadable.paths; s.allowIncomplete && len(paths) > 0 {
				s.warn(fmt.Sprintf("this login may not read %s (unreadable nodes: %d)", paths[0], len(paths)))
			}
		}
		s.failing = false
		if s.reporter != nil {
			s.reporter.Received(u)
		}
		hidden := func(ctx context.Context, path string) (bool, error) {
			ctx, cancel := context.WithTimeout(ctx, s.env.Conn.Timeout)
			defer cancel()
			return u.Hidden(ctx, path)
		}
		return use(filesync.Update{Fresh: u.Fresh, Changes: u.Changes, Version: u.Version, Hidden: hidden, Unreadable: unreadable.paths})
	})
}

// pause reports the first of a series of failures, and waits before the next attempt.
func (s *subtreeSource) pause(ctx context.Context, err error) {
	if ctx.Err() == nil && !s.failing {
		s.failing = true
		s.warn(fmt.Sprintf("cannot read %s: %v; keeping the files and retrying", s.root, cli.Fail(err)))
	}
	select {
	case <-ctx.Done():
	case <-time.After(sourcePause):
	}
}
