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

	"github.com/grove-coordination/grove/adapters/nats/internal/relay"
	"github.com/grove-coordination/grove/adapters/nats/internal/treeclient"
	"github.com/grove-coordination/grove/sdk"
)

// A new NATS cluster needs the votes of all its servers to elect its first leader. But some members may be down, have no
// embedded server, or run an earlier release. So with Config.Form each server publishes standalone, while the members agree
// in the tree on the founders (see registry).
//
// Each member then starts a candidate: a second server, without clients, beside the one that publishes. When the candidates
// have a leader, one member after the other stops both of its servers, restarts with the candidate's data, and moves its
// streams. Members that come later do the same.

const (
	minFounders = 3                // with fewer, the NATS cluster could not survive the failure of a server
	formTimeout = 30 * time.Second // how long to wait for absent members, and for the first leader
)

// formation takes this member from a standalone server to the NATS cluster. One goroutine uses it.
type formation struct {
	config   Config
	dirs     dirs
	registry registry
	moveLock *moveLock

	session   *treeclient.Session // owns this member's node below ready; nil if there is none
	ready     []string            // the members that were ready at the last step
	founders  string              // the data of the node founders at the last step
	changed   time.Time           // when ready or founders last changed
	candidate *Cluster            // nil if none is running
}

func (m *Member) newFormation() *formation {
	return &formation{config: m.config, dirs: m.dirs, registry: m.registry, moveLock: m.moveLock}
}

// run returns errFormed when the embedded server can restart in the NATS cluster, and otherwise runs until ctx ends. The
// member then holds the mover's lock, which lasts as long as lockCtx.
func (f *formation) run(ctx, lockCtx context.Context) error {
	defer f.close(ctx)
	tick := time.NewTicker(checkInterval)
	defer tick.Stop()
	for {
		select {
		case now := <-tick.C:
			canJoin, err := f.step(ctx, now)
			if err == nil && canJoin {
				if err = f.join(ctx, lockCtx); err == nil {
					return errFormed
				}
			}
			if err != nil && ctx.Err() == nil {
				f.config.Log.Debug("the embedded NATS server stays alone", "error", err)
				f.withdraw(ctx)
			}
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// step does the next thing that is due, and reports whether there is a NATS cluster that this member can join.
func (f *formation) step(ctx context.Context, now time.Time) (canJoin bool, err error) {
	status, err := f.config.Host.Status(ctx)
	if err != nil || !status.Serving {
		return false, err
	}
	others, ok := otherMembers(status)
	if !ok || len(others) == 0 {
		f.close(ctx)
		return false, nil
	}
	if err := f.announce(ctx, status.NodeID); err != nil {
		return false, err
	}
	ready, founders, version, err := f.read(ctx)
	if err != nil {
		return false, err
	}
	if !slices.Equal(ready, f.ready) || founders != f.founders {
		f.ready, f.changed = ready, now
	}
	if founders != f.founders || f.candidate == nil && founders != "" {
		f.stopCandidate()
		f.founders = founders
		if err := f.startCandidate(status.NodeID, others); err != nil {
			return false, err
		}
	}
	if f.candidate != nil && f.candidate.hasLeader() {
		return true, nil
	}
	members := len(others) + 1
	if len(ready) < max(minFounders, members/2+1) {
		return false, nil
	}
	if now.Sub(f.changed) >= formTimeout || founders == "" && len(ready) == members {
		return false, f.propose(ctx, ready, version)
	}
	return false, nil
}

// announce opens a session and creates the node that says that this member is ready, unless it has done so before.
func (f *formation) announce(ctx context.Context, id string) (err error) {
	if f.session != nil {
		return nil
	}
	if err := relay.MayForm(ctx, f.config.Relay); err != nil {
		return err
	}
	if f.session, err = treeclient.Open(ctx, f.config.Host); err != nil {
		return err
	}
	path := f.registry.readyPath() + "/" + id
	if err := f.session.CreateParents(ctx, path); err != nil {
		return err
	}
	reply, err := f.session.Call(ctx, sdk.Op{Kind: sdk.OpCreate, Path: path, Mode: sdk.ModeEphemeral, ACL: sdk.OpenACL()})
	if err == nil && reply.Code != sdk.OK { // an earlier session that has not expired yet may still own the node
		err = fmt.Errorf("%s: %w", path, reply.Code)
	}
	return err
}

// withdraw ends the session, and so deletes the node that says that this member is ready.
func (f *formation) withdraw(ctx context.Context) {
	if f.session != nil {
		f.session.Close(ctx)
		f.session = nil
	}
}

// read returns the members that are ready, and the data and version of the node founders.
func (f *formation) read(ctx context.Context) (ready []string, founders string, version int32, err error) {
	replies, err := f.session.CallAll(ctx, sdk.Op{Kind: sdk.OpGetChildren, Path: f.registry.readyPath()},
		sdk.Op{Kind: sdk.OpGetData, Path: f.registry.foundersPath()})
	if err != nil {
		return nil, "", 0, err
	}
	ready, node := slices.Sorted(slices.Values(replies[0].Result.Children)), replies[1]
	switch {
	case replies[0].Code != sdk.OK:
		return nil, "", 0, replies[0].Code
	case node.Code == sdk.CodeNoNode:
		return ready, "", sdk.AnyVersion, nil
	case node.Code != sdk.OK:
		return nil, "", 0, node.Code
	}
	return ready, string(node.Result.Data), node.Result.Stat.Version, nil
}

// propose writes the founders of the next attempt. If two members do so at once, one of them succeeds.
func (f *formation) propose(ctx context.Context, founders []string, version int32) error {
	previous, _, _ := strings.Cut(f.founders, " ")
	attempt, _ := strconv.Atoi(previous) // 0 if there was none
	data := foundersData(attempt+1, founders)
	op := sdk.Op{Kind: sdk.OpSetData, Path: f.registry.foundersPath(), Data: data, Version: version}
	if version == sdk.AnyVersion {
		op = sdk.Op{Kind: sdk.OpCreate, Path: op.Path, Data: data, ACL: sdk.OpenACL()}
	}
	reply, err := f.session.Call(ctx, op)
	if err != nil || reply.Code == sdk.CodeNodeExists || reply.Code == sdk.CodeBadVersion {
		return err
	}
	return reply.Code.Err()
}

// startCandidate starts the candidate for the attempt in f.founders. The candidate keeps its data within one attempt.
func (f *formation) startCandidate(self string, others []string) error {
	config := f.config.Server
	config.Listen, config.StoreDir = "127.0.0.1:0", string(f.dirs.forming())
	file := filepath.Join(config.StoreDir, "founders")
	if before, err := os.ReadFile(file); err != nil || string(before) != f.founders {
		if err := os.RemoveAll(config.StoreDir); err != nil {
			return err
		}
		if err := os.MkdirAll(config.StoreDir, 0o700); err != nil {
			return err
		}
		if err := os.WriteFile(file, []byte(f.founders), 0o600); err != nil {
			return err
		}
	}
	if founders := strings.Fields(f.founders)[1:]; slices.Contains(founders, self) { // nats-server expects a vote for each route
		others = slices.DeleteFunc(founders, func(id string) bool { return id == self })
	}
	candidate := newCluster(f.config, self, others)
	if err := candidate.start(config, false); err != nil { // clients must not learn its address
		return err
	}
	f.candidate = candidate
	return nil
}

func (f *formation) stopCandidate() {
	if f.candidate != nil {
		f.candidate.server.Stop()
		f.candidate.Close()
		f.candidate = nil
	}
}

// join takes the mover's lock, stops the candidate, and moves its data to where the restarted server will find it.
func (f *formation) join(ctx, lockCtx context.Context) error {
	f.withdraw(ctx)
	if err := f.registry.setClaim(ctx, true); err != nil {
		return err
	}
	lockCtx, cancel := context.WithCancel(lockCtx)
	detach := context.AfterFunc(ctx, cancel) // until the join is certain, the lock also ends with ctx
	held, unlock, err := f.registry.lockMover(lockCtx)
	if err != nil {
		cancel()
		return err
	}
	release := func() { unlock(); cancel() }
	if err = f.confirm(ctx); err == nil && !detach() {
		err = context.Cause(ctx)
	}
	if err == nil {
		f.stopCandidate()
		err = os.Rename(f.dirs.forming().clustered(), f.dirs.clustered())
	}
	if err != nil {
		release()
		return err
	}
	f.moveLock.keep(held, release)
	return nil
}

// confirm checks that this attempt is still the current one and has a leader. It then rewrites the node founders, so that
// a proposal fails that another member has based on the node's earlier version.
func (f *formation) confirm(ctx context.Context) error {
	session, err := treeclient.Open(ctx, f.config.Host)
	if err != nil {
		return err
	}
	defer session.Close(ctx)
	path := f.registry.foundersPath()
	reply, err := session.Call(ctx, sdk.Op{Kind: sdk.OpGetData, Path: path})
	if err != nil {
		return err
	}
	node := reply.Result
	if reply.Code != sdk.OK || string(node.Data) != f.founders || !f.candidate.hasLeader() {
		return errors.New("the servers of the other members have no leader any more")
	}
	_, err = session.Do(ctx, sdk.Op{Kind: sdk.OpSetData, Path: path, Data: node.Data, Version: node.Stat.Version})
	return err
}

// close stops the candidate and ends the session. A later step starts them again.
func (f *formation) close(ctx context.Context) {
	f.stopCandidate()
	f.withdraw(ctx)
}
