package cluster

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/grove-coordination/grove/adapters/nats/internal/treeclient"
	"github.com/grove-coordination/grove/sdk"
)

// registry reads and writes the nodes through which the members coordinate:
//
//	DIR/ready/ID    ephemeral: the embedded server of this member can join
//	DIR/founders    the number of the attempt, and the members that found the NATS cluster
//	DIR/streams/ID  a claim: this member has streams to move into the NATS cluster
//	DIR/mover       ephemeral: the lock of the member that is moving its streams
type registry struct {
	host sdk.Host
	dir  string
}

func (r registry) readyPath() string    { return r.dir + "/ready" }
func (r registry) foundersPath() string { return r.dir + "/founders" }
func (r registry) claimsPath() string   { return r.dir + "/streams" }

// setClaim records whether this member has streams to move. It does nothing if the adapter may not write the node.
func (r registry) setClaim(ctx context.Context, hasStreams bool) error {
	status, err := r.host.Status(ctx)
	if err != nil {
		return err
	}
	session, err := treeclient.Open(ctx, r.host)
	if err != nil {
		return err
	}
	defer session.Close(ctx)
	path := r.claimsPath() + "/" + status.NodeID
	op := sdk.Op{Kind: sdk.OpDelete, Path: path, Version: sdk.AnyVersion}
	if hasStreams {
		if err := session.CreateParents(ctx, path); err != nil {
			return ignoreNoAuth(err)
		}
		op = sdk.Op{Kind: sdk.OpCreate, Path: path, ACL: sdk.OpenACL()}
	}
	reply, err := session.Call(ctx, op)
	if err != nil {
		return err
	}
	if code := reply.Code; code != sdk.OK && code != sdk.CodeNodeExists && code != sdk.CodeNoNode {
		return ignoreNoAuth(code)
	}
	return nil
}

// ensureFounders creates the node founders with these members if it is missing. It does nothing if the adapter may not.
func (r registry) ensureFounders(ctx context.Context, members []string) error {
	session, err := treeclient.Open(ctx, r.host)
	if err != nil {
		return err
	}
	defer session.Close(ctx)
	path := r.foundersPath()
	reply, err := session.Call(ctx, sdk.Op{Kind: sdk.OpGetData, Path: path})
	if err == nil && reply.Code == sdk.CodeNoNode {
		if err = session.CreateParents(ctx, path); err == nil {
			reply, err = session.Call(ctx, sdk.Op{Kind: sdk.OpCreate, Path: path, Data: foundersData(1, members), ACL: sdk.OpenACL()})
		}
	}
	if err == nil && reply.Code != sdk.CodeNodeExists {
		err = reply.Code.Err()
	}
	return ignoreNoAuth(err)
}

// foundersData returns the data of the node founders.
func foundersData(attempt int, members []string) []byte {
	return []byte(strconv.Itoa(attempt) + " " + strings.Join(slices.Sorted(slices.Values(members)), " "))
}

func ignoreNoAuth(err error) error {
	if errors.Is(err, sdk.CodeNoAuth) {
		return nil
	}
	return err
}

// claimants returns the other members that still have streams to move.
func (r registry) claimants(ctx context.Context) ([]string, error) {
	status, err := r.host.Status(ctx)
	if err != nil {
		return nil, err
	}
	session, err := treeclient.Open(ctx, r.host)
	if err != nil {
		return nil, err
	}
	defer session.Close(ctx)
	reply, err := session.Call(ctx, sdk.Op{Kind: sdk.OpGetChildren, Path: r.claimsPath()})
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(reply.Result.Children, func(id string) bool { return id == status.NodeID || !isMember(status, id) }), nil
}

func isMember(status sdk.Status, id string) bool {
	return slices.ContainsFunc(status.Members, func(m sdk.Member) bool { return m.ID == id })
}

// lockMover waits for the lock of the member that moves its streams. See [treeclient.Lock].
func (r registry) lockMover(ctx context.Context) (held context.Context, unlock func(), err error) {
	return treeclient.Lock(ctx, r.host, r.dir+"/mover", nil)
}

// moveLock keeps the mover's lock across a restart of the embedded server. Only one member at a time may move its streams,
// because mergeConsumer compares two positions before it replaces a consumer. One goroutine at a time uses a moveLock.
type moveLock struct {
	registry registry
	held     context.Context // ends if another member could take the lock; nil if this member does not have it
	unlock   func()
	since    time.Time
}

// acquire waits until this member has the lock. A member that has failed to finish within formTimeout releases the lock and
// waits again. If the adapter may not write the node, all members move their streams at once.
func (l *moveLock) acquire(ctx context.Context) error {
	if l.held != nil && l.held.Err() == nil && time.Since(l.since) < formTimeout {
		return nil
	}
	l.release()
	held, unlock, err := l.registry.lockMover(ctx)
	if errors.Is(err, sdk.CodeNoAuth) {
		held, unlock, err = ctx, func() {}, nil
	}
	if err == nil {
		l.keep(held, unlock)
	}
	return err
}

// keep takes over the result of lockMover.
func (l *moveLock) keep(held context.Context, unlock func()) {
	l.held, l.unlock, l.since = held, unlock, time.Now()
}

// release lets the next member move its streams. It does nothing if this member does not have the lock.
func (l *moveLock) release() {
	if l.held != nil {
		l.unlock()
		l.held, l.unlock = nil, nil
	}
}
