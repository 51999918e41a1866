package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/treeclient"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/durable"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// The members stop an unused JetStream by a two-phase commit, whose record is one node of the tree:
//
//  1. The leader of the NATS cluster finds that all its servers answer, and have had no consumer for a while. It creates the
//     node with their names, and calls the roll.
//  2. Each member writes a file, and stops its server. If its files have no consumer either, it takes its name off the node.
//  3. A node without names is the decision to stop. Until then any member can delete the node, and all keep their files.
//
// A member with that file starts no server before it knows the decision, so no consumer can arise after a vote. The stop
// begins the next generation, whose number is the zxid of the node.

const (
	// StopDelay is the shortest time without a consumer after which JetStream stops.
	StopDelay = time.Minute

	proposeInterval = 5 * time.Second       // between two roll calls of a leader that has no consumer
	voteTimeout     = 5 * time.Second       // how long a stopped server waits for the votes of the others
	voteInterval    = 20 * time.Millisecond // between two looks at them
)

// ErrUnused means that the server must restart, so that JetStream can stop.
var ErrUnused = errors.New("JetStream has no consumers")

// Use says how the JetStream of one member, or of all, is used.
type Use struct {
	Unused  time.Duration `json:"unused"`  // for how long it has had no consumer; 0 if it must keep running
	Durable bool          `json:"durable"` // it has had a durable consumer, or was not started on request
}

// Usage tells when JetStream should stop. One goroutine calls its methods.
type Usage interface {
	// Use looks at this member's server.
	Use() Use
	// IsOver reports whether JetStream should stop after the use of all members.
	IsOver(ctx context.Context, all Use) bool
}

// AwaitStop returns ErrUnused when the members vote on the stop of JetStream, and otherwise runs until ctx ends. The caller
// must then stop the server, and call FinishStop.
func (m *Member) AwaitStop(ctx context.Context, c *Cluster, usage Usage) error {
	var asked time.Time
	for {
		var generation int64
		select {
		case generation = <-c.roll.stops:
		case <-time.After(sleep.ToNext(checkInterval)):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		use := usage.Use()
		c.roll.update(func(p *presence) { p.Use = use })
		unused := use.Unused >= StopDelay
		if generation == 0 && unused && c.server.NATS.JetStreamIsLeader() && time.Since(asked) >= proposeInterval {
			asked = time.Now()
			generation = m.proposeStop(ctx, c, usage)
		}
		if generation == 0 {
			continue
		}
		if unused && m.dirs.setStopping(generation) == nil {
			c.stopping = true
			return ErrUnused
		}
		_, _ = m.registry.vote(ctx, generation, false) // or the others wait for voteTimeout
	}
}

// proposeStop begins a vote if JetStream should stop, and returns its generation. Otherwise it returns 0.
func (m *Member) proposeStop(ctx context.Context, c *Cluster, usage Usage) int64 {
	status, others, err := m.members(ctx)
	r, known := c.roster(status)
	if err != nil || !known || len(r.former) > 0 {
		return 0
	}
	connected := c.connected(others)
	all := c.roll.call(ctx, connected)
	voters := slices.Compact(slices.Sorted(slices.Values(slices.Concat(r.members, connected))))
	use := all[0].Use
	for _, p := range all {
		use.Unused = min(use.Unused, p.Use.Unused)
		use.Durable = use.Durable || p.Use.Durable
	}
	if len(all) < len(voters) || !usage.IsOver(ctx, use) {
		return 0
	}
	generation, err := m.registry.beginVote(ctx, voters)
	if err != nil {
		m.config.Log.Debug("JetStream keeps running without consumers", "error", err)
		return 0
	}
	c.roll.update(func(p *presence) { p.Stop = generation })
	c.roll.call(ctx, connected)
	c.roll.update(func(p *presence) { p.Stop = 0 })
	return generation
}

// FinishStop does nothing unless this member takes part in a vote on the stop of JetStream, also from before a crash. It
// then votes, waits for the decision, and deletes the data of the NATS cluster if all have agreed. The server must not be
// running.
func (m *Member) FinishStop(ctx context.Context) error {
	generation, err := m.dirs.stopping()
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	own, ownErr := m.dirs.generation()
	if err := errors.Join(err, ownErr); err != nil {
		return fmt.Errorf("store_dir: %w", err)
	}
	agreed := false
	if generation > own {
		err = m.retry(ctx, func() (err error) {
			if agreed, err = m.registry.vote(ctx, generation, !m.dirs.hasConsumers()); err != nil {
				return waiting{fmt.Errorf("the members' decision on the stop of JetStream is unknown: %w", err)}
			}
			return nil
		})
		if err != nil {
			return err
		}
		if !agreed {
			m.config.Log.Info("JetStream keeps running, because a member has a consumer or has not answered")
		}
	}
	err = embedded.WhileLocked(string(m.dirs), func() error { return m.dirs.endStopping(generation, agreed) })
	if err != nil {
		return fmt.Errorf("store_dir: %w", err)
	}
	return nil
}

// RemoveUnused deletes the streams of a standalone server that has stopped, unless they have a consumer.
func RemoveUnused(storeDir string) error {
	d := dirs(storeDir)
	if !d.hasStandaloneStreams() || d.hasConsumers() {
		return nil
	}
	return embedded.WhileLocked(storeDir, d.removeStandalone)
}

func (r registry) stopPath() string { return r.dir + "/stop" }

// beginVote replaces the node of the last vote, and returns the zxid of the new one.
func (r registry) beginVote(ctx context.Context, voters []string) (generation int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	session, err := treeclient.Open(ctx, r.host)
	if err != nil {
		return 0, err
	}
	defer session.Close(ctx)
	if err := session.CreateParents(ctx, r.stopPath()); err != nil {
		return 0, err
	}
	replies, err := session.CallAll(ctx,
		sdk.Op{Kind: sdk.OpDelete, Path: r.stopPath(), Version: sdk.AnyVersion},
		sdk.Op{Kind: sdk.OpCreate, Path: r.stopPath(), Data: []byte(strings.Join(voters, "\n")), ACL: sdk.OpenACL()},
		sdk.Op{Kind: sdk.OpExists, Path: r.stopPath()})
	if err != nil {
		return 0, err
	}
	return replies[2].Result.Stat.Czxid, errors.Join(replies[1].Code.Err(), replies[2].Code.Err())
}

// vote gives this member's vote, and returns the decision. It ends a vote that is undecided after voteTimeout.
func (r registry) vote(ctx context.Context, generation int64, yes bool) (agreed bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, voteTimeout+jsapi.RequestTimeout)
	defer cancel()
	status, err := r.host.Status(ctx)
	if err != nil {
		return false, err
	}
	session, err := treeclient.Open(ctx, r.host) // that is a write, so the session reads no outdated node
	if err != nil {
		return false, err
	}
	defer session.Close(ctx)
	for began := time.Now(); ; {
		node, err := session.Do(ctx, sdk.Op{Kind: sdk.OpGetData, Path: r.stopPath()})
		if errors.Is(err, sdk.CodeNoNode) || err == nil && node.Stat.Czxid != generation {
			return false, nil
		} else if err != nil || len(node.Data) == 0 {
			return err == nil, err
		}
		voters := strings.Split(string(node.Data), "\n")
		op := sdk.Op{Kind: sdk.OpDelete, Path: r.stopPath(), Version: node.Stat.Version}
		if yes && time.Since(began) < voteTimeout {
			i := slices.Index(voters, status.NodeID)
			if i < 0 {
				sleep.For(ctx, voteInterval)
				continue
			}
			op.Kind = sdk.OpSetData
			op.Data = []byte(strings.Join(slices.Delete(voters, i, i+1), "\n"))
		}
		switch _, err := session.Do(ctx, op); {
		case err == nil, errors.Is(err, sdk.CodeBadVersion), errors.Is(err, sdk.CodeNoNode):
		case op.Kind == sdk.OpSetData: // the cluster may accept only deletes
			yes = false
		default:
			return false, err
		}
	}
}

// stoppingFile returns the file that has the generation of a vote in which this member takes part.
func (d dirs) stoppingFile() string { return filepath.Join(string(d), "stopping") }

func (d dirs) setStopping(generation int64) error {
	return durable.WriteFile(d.stoppingFile(), strconv.AppendInt(nil, generation, 10), 0o600)
}

func (d dirs) stopping() (generation int64, err error) {
	text, err := os.ReadFile(d.stoppingFile())
	generation, _ = strconv.ParseInt(string(text), 10, 64) // after damage, the member learns the generation from the others
	return generation, err
}

// endStopping carries out the decision of a vote.
func (d dirs) endStopping(generation int64, agreed bool) error {
	if agreed {
		if err := d.setGeneration(generation); err != nil {
			return err
		}
		if err := d.dropUnfounded(); err != nil {
			return err
		}
	}
	return os.Remove(d.stoppingFile())
}

// hasConsumers reports whether the files of a stopped server have a consumer. It also does so if it cannot read them.
func (d dirs) hasConsumers() bool {
	for _, root := range Roots(string(d)) {
		if hasEntry(root, "*", "streams", "*", "obs", "*") {
			return true
		}
	}
	return false
}

// hasEntry reports whether a directory has an entry at a path in which * stands for any directory, or cannot be read.
func hasEntry(dir string, names ...string) bool {
	if len(names) == 0 {
		return true
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return !errors.Is(err, os.ErrNotExist)
	}
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool {
		return e.IsDir() && (names[0] == "*" || names[0] == e.Name()) && hasEntry(filepath.Join(dir, e.Name()), names[1:]...)
	})
}
