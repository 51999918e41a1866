package teams

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

const count = 6 // of the teams

// timeout bounds each wait for a healthy cluster.
const timeout = 2 * time.Minute

// Config says how the teams reach their cluster.
type Config struct {
	Servers       []Server
	TLS           func() *tls.Config // returns the present authorities, and a certificate that etcd's port accepts
	Dir           string             // for the files of rules
	BulkNodes     int                // of the largest delete
	BulkInStreams bool               // the streams of a team have its whole space, and not only its values
	Report        *Report

	NATSLogin func() (user, password string) // without an account, for the shared stream
	CAFile    string                         // has the present authorities
	Mirrors   []string                       // programs that print the updates of a mirror; see the soak's DESIGN.md

	// Grove runs a command as the administrator until it has succeeded, and returns its output.
	Grove func(args ...string) (string, error)
}

// Teams are all teams and their clients.
type Teams struct {
	Config
	Gaps atomic.Int64 // that consumers have got after their first write

	teams   []*team
	bank    *team // no fault replaces its account
	users   []*user
	stopped func() bool // reports whether the clients have been stopped; Start sets it
	turn    int         // chooses the team of the next fault

	transferred atomic.Int64 // the zxid of a recent transfer of the bank
	awaited     atomic.Int64 // the zxid that its mirrors must reach
}

// command has the arguments of grove.
type command []string

// SetUp makes the accounts, spaces, rules and streams. Root must exist.
func SetUp(config Config) (*Teams, error) {
	ts := &Teams{Config: config}
	moduleFile := ts.ModuleFile()
	if err := errors.Join(os.WriteFile(moduleFile, []byte(module), 0o600), os.WriteFile(ts.schemaFile(), []byte(schema), 0o600)); err != nil {
		return nil, err
	}
	if err := ts.run(command{"validator", "install", "size", "--module", moduleFile, "--reads", "none", "--path", inEverySpace("*")}); err != nil {
		return nil, err
	}
	if err := ts.run(command{"create", "--acl", "sasl:nobody:cdrwa", PrivateNode, "private"}); err != nil {
		return nil, err
	}
	var group errgroup.Group
	group.Go(ts.addBank)
	for i := range count {
		t := &team{all: ts, index: i, name: fmt.Sprint("team", i+1)}
		ts.teams = append(ts.teams, t)
		group.Go(func() error {
			if err := t.addAccount(); err != nil {
				return err
			}
			if err := t.addSpace(); err != nil {
				return err
			}
			return t.addStreams()
		})
	}
	return ts, group.Wait()
}

// ModuleFile returns the file of the module that refuses large values.
func (ts *Teams) ModuleFile() string { return filepath.Join(ts.Dir, "size.wasm") }

func (ts *Teams) schemaFile() string { return filepath.Join(ts.Dir, "schema.json") }

// run runs commands until one fails.
func (ts *Teams) run(commands ...command) error {
	for _, args := range commands {
		if _, err := ts.Grove(args...); err != nil {
			return err
		}
	}
	return nil
}

// Start starts a writer and a watcher for each team and protocol. Across the teams, every protocol watches every other.
// Each team also gets a consumer in each of its two streams. The bank gets its writers and mirrors.
func (ts *Teams) Start(ctx context.Context, clients *sync.WaitGroup) {
	ts.stopped = func() bool { return ctx.Err() != nil }
	ts.startBank(ctx, clients)
	for _, t := range ts.teams {
		for i, p := range protocols {
			secret := secretKind((t.index + i) % 2)
			writes := &writer{user: user{team: t, role: "writer", protocol: p, secret: secret}, path: t.node(p.name), unanswered: make(map[int64]bool)}
			watches := &watcher{user: user{team: t, role: "watcher", protocol: protocols[(i+t.index)%len(protocols)], secret: secretKind(i % 2)}, of: writes}
			ts.users = append(ts.users, &writes.user, &watches.user)
			clients.Go(func() { writes.run(ctx, writes.use) })
			clients.Go(func() { watches.run(ctx, watches.use) })
			if i == t.index {
				ts.startConsumers(ctx, clients, writes)
			}
		}
	}
}

func (ts *Teams) startConsumers(ctx context.Context, clients *sync.WaitGroup, of *writer) {
	for kind, role := range map[secretKind]string{forAccountStream: "account's consumer", forTokenStream: "token's consumer"} {
		c := &consumer{user: user{team: of.team, role: role, protocol: natsProtocol, secret: kind}, of: of}
		ts.users = append(ts.users, &c.user)
		clients.Go(func() { c.run(ctx, c.use) })
	}
}

// AwaitProgress waits until every writer has written again, every watcher has heard of a write, and every consumer and
// mirror has caught up. It returns nil early if ctx ends, the clients are stopped, or a check has failed.
func (ts *Teams) AwaitProgress(ctx context.Context) error {
	ts.awaited.Store(ts.transferred.Load())
	before := make([]int64, len(ts.users))
	for i, u := range ts.users {
		before[i] = u.successes.Load()
	}
	end := time.Now().Add(timeout)
	for i, u := range ts.users {
		for u.successes.Load() == before[i] && !ts.Report.Failed() && !ts.stopped() && sleep.For(ctx, 50*time.Millisecond) {
			if time.Now().After(end) {
				return fmt.Errorf("%s has not worked for %v; its last error: %v", u.name(), timeout, u.lastError.Load())
			}
		}
	}
	return nil
}

// Restored tells the writers that older data will come back. No server runs.
func (ts *Teams) Restored() {
	for _, t := range ts.teams {
		t.generation.Add(1)
	}
}

// next returns the team whose turn it is.
func (ts *Teams) next() *team {
	ts.turn++
	return ts.teams[ts.turn%count]
}

// retry repeats an attempt until it succeeds. A busy machine causes elections also between two faults.
func retry(attempt func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	err := attempt(ctx)
	first := err
	for err != nil && sleep.For(ctx, writeEvery) {
		err = attempt(ctx)
	}
	if err != nil {
		return fmt.Errorf("%w; after %v: %w", first, timeout, err)
	}
	return nil
}
