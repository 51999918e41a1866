package cli

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"sync"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/system/network"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

const (
	// redialPause is the time between two attempts to open a session, and between two reads of a refused secret's file.
	redialPause = time.Second
	// refusedPause is the time before a refused secret is sent again. Servers throttle an address with many failed logins.
	refusedPause = 30 * time.Second
)

// Follow calls [Sessions.Run] for a command that follows nodes until it is interrupted.
func (e *Env) Follow(ctx context.Context, serve func(context.Context, *client.Client) error) error {
	config, err := e.Conn.ClientConfig()
	if err != nil {
		return err
	}
	return Sessions{Env: e, AwaitLogin: true, ReportOutages: true}.Run(ctx, config, serve)
}

// Sessions opens one session after another for a long-running command.
type Sessions struct {
	Env           *Env
	Timeout       time.Duration // the session timeout to ask for; 0 means the client's default
	AwaitLogin    bool          // when a secret from a file is refused, wait for a new secret
	ReportOutages bool          // also report each lost connection on standard error

	config client.Config
}

// Run calls serve in a session, and again in a new session whenever the session has ended. The context of serve ends with
// the session. After a restore, a new session may see lower or reused zxids.
//
// Run returns when ctx ends, when serve returns while its session lives, when the first session cannot be opened within
// --timeout, or when the servers refuse a login that Run does not wait for.
func (s Sessions) Run(ctx context.Context, config client.Config, serve func(context.Context, *client.Client) error) error {
	s.config = config
	s.config.Timeout = s.Timeout
	c, err := s.openFirst(ctx)
	if err != nil {
		return s.Env.Admin.ExplainFailure(ctx, AdviseTLS(err))
	}
	for {
		ended, err := s.serve(ctx, c, serve)
		if ended == nil || ctx.Err() != nil {
			return err
		}
		if errors.Is(ended, sdk.ErrRevoked) && !s.awaitsLogin() {
			return ended
		}
		s.report("warning: the session has ended:", ended)
		if c, err = s.reopen(ctx); err != nil {
			return err
		}
		s.report("connected again, in a new session")
	}
}

func (s Sessions) report(words ...any) { fmt.Fprintln(s.Env.Out.Stderr, words...) }

func (s Sessions) awaitsLogin() bool { return s.AwaitLogin && s.Env.Conn.hasRenewableLogin() }

func isLoginRefused(err error) bool {
	return errors.Is(err, sdk.CodeAuthFailed) || errors.Is(err, sdk.CodeAuthRequired)
}

// dial opens a session within --timeout. It reads the files with secrets and certificates again.
func (s Sessions) dial(ctx context.Context) (*client.Client, error) {
	ctx, cancel := context.WithTimeout(ctx, s.Env.Conn.Timeout)
	defer cancel()
	return network.DialSession(ctx, s.config)
}

func (s Sessions) openFirst(ctx context.Context) (c *client.Client, err error) {
	ctx, cancel := context.WithTimeout(ctx, s.Env.Conn.Timeout)
	defer cancel()
	err = s.Env.Conn.AwaitStart(ctx, IsDown, func() (err error) {
		c, err = s.dial(ctx)
		return err
	})
	return c, err
}

// reopen tries until it has a new session. It reports the first of a series of like failures.
func (s Sessions) reopen(ctx context.Context) (*client.Client, error) {
	for reported := ""; ; {
		sent, _ := s.Env.Conn.credentials() // the client reports an unreadable file
		c, err := s.dial(ctx)
		if err == nil || ctx.Err() != nil || isLoginRefused(err) && !s.awaitsLogin() {
			return c, err
		}
		warning, wait := "warning: cannot connect:", redialPause
		if isLoginRefused(err) {
			warning, wait = "warning: cannot log in:", refusedPause
		}
		if warning != reported {
			reported = warning
			s.report(warning, s.Env.Conn.AdviseLogin(err))
		}
		for ; wait > 0; wait -= redialPause {
			select {
			case <-ctx.Done():
				return nil, ctx.Err()
			case <-time.After(redialPause):
			}
			if now, err := s.Env.Conn.credentials(); err == nil && !reflect.DeepEqual(now, sent) {
				break
			}
		}
	}
}

// serve calls body and closes the session. If the session had ended before, ended is the cause.
func (s Sessions) serve(ctx context.Context, c *client.Client, body func(context.Context, *client.Client) error) (ended, err error) {
	defer func() { _ = c.Close() }() // without a reply the session expires
	ctx, cancel := context.WithCancelCause(ctx)
	var monitoring sync.WaitGroup // ends with ctx
	monitoring.Go(func() {
		if s.monitor(ctx, c) {
			ended = errors.New("the servers accept only a new session, as after a restore")
			_ = c.Close() // also ends the calls that do not use ctx
		}
		cancel(c.Err())
	})
	err = body(ctx, c)
	cancel(nil)
	monitoring.Wait()
	if ended == nil {
		ended = c.Err()
	}
	return ended, err
}

// monitor returns false when ctx or the session ends, and true when the servers reject the session without ending it. A
// cluster does that to a client that has seen higher zxids than the cluster has.
//
// A session can outlive a long outage, and then misses no event. So monitor gives it up only if a new client is served.
func (s Sessions) monitor(ctx context.Context, c *client.Client) (rejected bool) {
	for {
		if _, err := c.Await(ctx, client.StateDisconnected); err != nil {
			return false
		}
		if s.ReportOutages {
			s.report("warning: connection lost: no change arrives until a server accepts this client again")
		}
		outage, end := context.WithCancel(ctx)
		var probing sync.WaitGroup // ends with outage
		probing.Go(func() {
			rejected = s.servesOthers(outage, c.SessionTimeout()/2)
			end()
		})
		_, err := c.Await(outage, client.StateConnected)
		end()
		probing.Wait()
		if err != nil {
			return rejected
		}
		if s.ReportOutages {
			s.report("connected again")
		}
	}
}

// servesOthers tries to open a session at each interval. It returns true one interval after a server has answered, and
// false if ctx ends before. It reports the first refused certificate, because waiting does not cure that.
func (s Sessions) servesOthers(ctx context.Context, interval time.Duration) bool {
	for answered, reported := false, false; ; {
		select {
		case <-ctx.Done():
			return false
		case <-time.After(interval):
		}
		if answered {
			return true
		}
		probe, err := s.dial(ctx)
		if err == nil {
			_ = probe.Close()
		}
		if IsTLSRefusal(err) && !reported {
			reported = true
			s.report("warning: cannot connect:", err)
		}
		answered = err == nil || isLoginRefused(err)
	}
}
