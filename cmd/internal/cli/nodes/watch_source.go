package nodes

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/data/filesync"
	"github.com/grove-coordination/grove/cmd/internal/system/network"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/mirror"
)

// The pauses before a subtreeSource tries again. Servers throttle an address with many failed logins.
const sourcePause, sourceLoginPause = 2 * time.Second, 30 * time.Second

// subtreeSource supplies the updates for 'grove watch --into'. A mirror opens its own session. A second session detects
// and reports outages, restores and refused logins.
type subtreeSource struct {
	env  *cli.Env
	root string
	warn func(string)

	source  mirror.Source // reused, because it remembers the data that it has read
	tls     *tls.Config   // of source
	failing bool          // a failure has been reported since the last update
}

// once supplies updates until the first failure. The first update must arrive within --timeout.
func (s *subtreeSource) once(ctx context.Context, use func(filesync.Update) error) error {
	ctx, cancel := context.WithTimeout(ctx, s.env.Conn.Timeout)
	defer cancel()
	return s.env.WithClient(ctx, func(*client.Client) error { return s.read(ctx, use) })
}

// follow supplies updates until ctx ends or the servers refuse the login for good. It waits for a cluster that is down.
func (s *subtreeSource) follow(ctx context.Context, use func(filesync.Update) error) error {
	if _, err := s.env.Conn.ClientConfig(); err != nil {
		return err
	}
	for ctx.Err() == nil {
		err := s.env.Follow(ctx, func(ctx context.Context, _ *client.Client) error {
			for s.failing = false; ctx.Err() == nil; {
				s.pause(ctx, s.read(ctx, use))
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
func (s *subtreeSource) read(ctx context.Context, use func(filesync.Update) error) error {
	files, _ := s.env.Conn.TLSConfig() // ClientConfig returns the error
	config, err := s.env.Conn.ClientConfig()
	if err != nil {
		return err
	}
	if s.source == nil || !sameTLSFiles(s.tls, files) {
		s.source, s.tls = mirror.Client(network.WithDialer(ctx, config)), files
	}
	return s.source(ctx, s.root, func(u mirror.Update) error {
		s.failing = false
		return use(filesync.Update{Fresh: u.Fresh, Changes: u.Changes, Hidden: func(ctx context.Context, path string) (bool, error) {
			ctx, cancel := context.WithTimeout(ctx, s.env.Conn.Timeout)
			defer cancel()
			return u.Hidden(ctx, path)
		}})
	})
}

// sameTLSFiles reports whether two configurations have the same certificates.
func sameTLSFiles(a, b *tls.Config) bool {
	return a == b || a != nil && b != nil && a.RootCAs.Equal(b.RootCAs) &&
		slices.EqualFunc(a.Certificates, b.Certificates, func(x, y tls.Certificate) bool { return x.Leaf.Equal(y.Leaf) })
}

// pause reports the first of a series of failures, and waits before the next attempt.
func (s *subtreeSource) pause(ctx context.Context, err error) {
	if ctx.Err() == nil && !s.failing {
		s.failing = true
		s.warn(fmt.Sprintf("cannot read %s: %v; keeping the files and retrying", s.root, cli.Fail(err)))
	}
	pause := sourcePause
	if refusesLogin(err) {
		pause = sourceLoginPause
	}
	select {
	case <-ctx.Done():
	case <-time.After(pause):
	}
}
