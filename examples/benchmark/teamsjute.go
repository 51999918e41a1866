package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// securedJute is ZooKeeper's protocol with TLS and logins, for Grove and for ZooKeeper.
type securedJute struct {
	tls       *tls.Config
	scheme    string
	passwords [teams]string
	acl       []sdk.ACL // of new nodes
	termAt    func(ctx context.Context, s *server) (int, error)
}

func (j *securedJute) secret(t team) []byte { return []byte(t.name() + ":" + j.passwords[t]) }

// dial opens a session for a client, and logs in.
func (j *securedJute) dial(ctx context.Context, client int, server string) (*line, error) {
	nc, err := dialAs(ctx, client, server)
	if err != nil {
		return nil, err
	}
	l, err := openSession(ctx, tls.Client(nc, j.tls))
	if err != nil {
		return nil, err
	}
	if err := l.do(ctx, &sdk.Op{Kind: sdk.OpAuth, Scheme: j.scheme, Data: j.secret(teamOf(client))}); err != nil {
		nc.Close()
		return nil, fmt.Errorf("log in as %s: %w", teamOf(client).name(), err)
	}
	return l, nil
}

// creates returns a multi that creates nodes.
func (j *securedJute) creates(paths ...string) *sdk.Op {
	multi := &sdk.Op{Kind: sdk.OpMulti}
	for _, path := range paths {
		multi.Ops = append(multi.Ops, sdk.Op{Kind: sdk.OpCreate, Path: path, Data: value, ACL: j.acl})
	}
	return multi
}

// createForTeams lets each team create some nodes.
func (j *securedJute) createForTeams(ctx context.Context, server string, paths func(team) []string) error {
	return together(teams, func(i int) error {
		l, err := j.dial(ctx, i, server)
		if err != nil {
			return err
		}
		defer l.close(ctx)
		return l.do(ctx, j.creates(paths(team(i))...))
	})
}

// makeRoots creates the roots of the teams.
func (j *securedJute) makeRoots(ctx context.Context, server string) error {
	return j.createForTeams(ctx, server, func(t team) []string { return []string{t.root()} })
}

// lay creates the keys of the teams.
func (j *securedJute) lay(ctx context.Context, server string) error {
	return j.createForTeams(ctx, server, func(t team) (paths []string) {
		for i := range keys / teams {
			paths = append(paths, t.key(i))
		}
		return paths
	})
}

// requests returns the function that makes request n of a client. For ClickHouse's mix, it creates the table first.
func (j *securedJute) requests(ctx context.Context, l *line, t team, what string) (func(n int) *sdk.Op, error) {
	switch what {
	case "set":
		return func(int) *sdk.Op {
			return &sdk.Op{Kind: sdk.OpSetData, Path: t.randomKey(), Data: value, Version: sdk.AnyVersion}
		}, nil
	case "get":
		return func(int) *sdk.Op { return &sdk.Op{Kind: sdk.OpGetData, Path: t.randomKey()} }, nil
	}
	m := newMergeTree(t)
	return func(n int) *sdk.Op { return j.mix(m, n) }, l.do(ctx, j.creates(m.nodes()...))
}

// mix returns request n of ClickHouse's mix.
func (j *securedJute) mix(m mergeTree, n int) *sdk.Op {
	oldest, newest := n/mixSteps, n/mixSteps+tableParts
	switch n % mixSteps {
	case 1:
		return &sdk.Op{Kind: sdk.OpGetChildren2, Path: m.log()}
	case 2:
		return &sdk.Op{Kind: sdk.OpGetData, Path: m.entry(newest)}
	}
	multi := j.creates(m.entry(newest), m.part(newest))
	multi.Ops = append(multi.Ops, sdk.Op{Kind: sdk.OpCheck, Path: string(m), Version: 0},
		sdk.Op{Kind: sdk.OpDelete, Path: m.entry(oldest), Version: sdk.AnyVersion},
		sdk.Op{Kind: sdk.OpDelete, Path: m.part(oldest), Version: sdk.AnyVersion},
		sdk.Op{Kind: sdk.OpSetData, Path: m.pointer(), Data: value, Version: sdk.AnyVersion})
	return multi
}

// put implements driver. It opens the sessions before the clock runs.
func (j *securedJute) put(ctx context.Context, servers []string, l load) (measured, error) {
	sessions, next := make(lines, l.sessions), make([]func(int) *sdk.Op, l.sessions)
	defer sessions.end()
	err := together(l.sessions, func(i int) (err error) {
		if sessions[i], err = j.dial(ctx, i, servers[i%len(servers)]); err == nil {
			next[i], err = j.requests(ctx, sessions[i], teamOf(i), l.what)
		}
		return err
	})
	if err != nil {
		return measured{}, err
	}
	times, start := make([][]time.Duration, l.sessions), time.Now()
	err = together(l.sessions, func(i int) (err error) {
		times[i], err = sessions[i].pump(ctx, l.depth, start.Add(l.duration), next[i])
		return err
	})
	return summary(slices.Concat(times...), start), err
}

// pump keeps depth requests unanswered until the end, and returns the time of each. It answers replies that arrive together with
// one write.
func (l *line) pump(ctx context.Context, depth int, end time.Time, next func(n int) *sdk.Op) (times []time.Duration, err error) {
	type asked struct {
		kind sdk.OpKind
		at   time.Time
	}
	var open []asked
	for {
		if now := time.Now(); now.Before(end) && !l.frames.Buffered() {
			for len(open) < depth {
				op := next(len(times) + len(open))
				if err := l.ask(op); err != nil {
					return nil, err
				}
				open = append(open, asked{op.Kind, now})
			}
			if err := l.flush(ctx); err != nil {
				return nil, err
			}
		}
		if len(open) == 0 {
			return times, nil
		}
		if err := l.hearReplyTo(open[0].kind); err != nil {
			return nil, fmt.Errorf("%v: %w", open[0].kind, err)
		}
		times, open = append(times, time.Since(open[0].at)), open[1:]
	}
}

// status returns the answer to the four-letter word srvr.
func (j *securedJute) status(ctx context.Context, server string) (string, error) {
	nc, err := (&tls.Dialer{Config: j.tls}).DialContext(ctx, "tcp", server)
	if err != nil {
		return "", err
	}
	defer nc.Close()
	deadlineErr := nc.SetDeadline(time.Now().Add(patience))
	_, writeErr := io.WriteString(nc, "srvr")
	answer, readErr := io.ReadAll(nc)
	if !strings.Contains(string(answer), "Mode: ") {
		return "", errors.Join(fmt.Errorf("%s does not serve", server), deadlineErr, writeErr, readErr)
	}
	return string(answer), nil
}

// read implements driver. It needs no account, because those come later.
func (j *securedJute) read(ctx context.Context, server string) error {
	_, err := j.status(ctx, server)
	return err
}

// leads implements driver.
func (j *securedJute) leads(ctx context.Context, server string) bool {
	status, _ := j.status(ctx, server)
	return strings.Contains(status, "Mode: leader")
}

// term implements securedProtocol.
func (j *securedJute) term(ctx context.Context, s *server) (int, error) { return j.termAt(ctx, s) }

// epoch returns ZooKeeper's term, the upper half of its zxid.
func (j *securedJute) epoch(ctx context.Context, s *server) (int, error) {
	status, err := j.status(ctx, s.client)
	if err != nil {
		return 0, err
	}
	zxid, err := numberAfter(status, "Zxid: ")
	return zxid >> 32, err
}

// join implements securedProtocol with Grove's Go client, which resumes its session and logs in again by itself.
func (j *securedJute) join(ctx context.Context, number int, dial func(context.Context) (net.Conn, error)) (resident, error) {
	t := teamOf(number)
	c, err := client.Dial(ctx, client.Config{
		Servers: slices.Repeat([]string{farHost + ":1"}, members), // dial chooses; their number sets the time for one attempt
		Timeout: sessionTimeout, TLS: j.tls, Auth: []client.Credential{{Scheme: j.scheme, Secret: j.secret(t)}},
		Dial: func(ctx context.Context, _, _ string) (net.Conn, error) { return dial(ctx) },
	})
	if err != nil {
		return resident{}, err
	}
	path := fmt.Sprintf("%s/client-%016x", t.root(), rand.Uint64())
	_, err = c.Create(ctx, path, value, sdk.ModeEphemeral, j.acl)
	return resident{leave: func() { _ = c.Close() }, write: func(ctx context.Context) error {
		_, err := c.Set(ctx, path, value, sdk.AnyVersion)
		if err != nil && (c.Err() != nil || errors.Is(err, sdk.CodeNoNode)) {
			return errSessionLost
		}
		return err
	}}, err
}
