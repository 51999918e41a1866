// Package copier copies the keys, leases and users of a running etcd to Grove, and follows etcd until it must stop.
//
// Every key keeps its revisions, its version and its lease. So a client that moves keeps its locks, its place in a queue and
// its watches. Each write checks that Grove is still at the revision of the copy, so a write of another client is found.
//
// Run has two more goroutines, one for the watch and one for the leases. They end before it returns.
package copier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/grove-coordination/grove/adapters/etcd/internal/kv"
)

const (
	callTimeout = time.Minute
	batchEvents = 1000    // in one request to Grove, unless a single revision has more
	batchBytes  = 1 << 20 // likewise
)

// Copy is one run.
type Copy struct {
	From, To grpc.ClientConnInterface
	Stop     <-chan struct{} // closed when the copy shall catch up once more, and end; nil to copy only one moment
	Users    bool            // also copy the users and roles, and whether etcd asks for logins
	Report   func(string)    // is told of each step

	from, to side
	leases   *leases
	users    *users // nil without Users
	revision int64  // of Grove
}

// Result is what both stores have at the end.
type Result struct {
	Keys     int   `json:"keys"`
	Leases   int   `json:"leases"`
	Revision int64 `json:"revision"`

	Users  int  `json:"users,omitempty"`
	Roles  int  `json:"roles,omitempty"`
	Logins bool `json:"logins,omitempty"` // are enabled
}

// Run copies. It succeeds only if both stores had the same keys at the end. Grove must be empty, or have an earlier revision
// of the same etcd.
func (c *Copy) Run(ctx context.Context) (result Result, err error) {
	c.from, c.to = side{"etcd", c.From}, side{"Grove", c.To}
	var running sync.WaitGroup
	defer running.Wait()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	defer func() {
		if err != nil {
			err = cmp.Or(context.Cause(ctx), err)
		}
	}()
	if err := c.checkSource(ctx); err != nil { // before Grove goes back to revision 1
		return result, err
	}
	if err := c.announce(ctx); err != nil {
		return result, err
	}
	if c.Users { // so that the end takes little time, and a user that cannot be copied is found early
		c.users = &users{from: c.from, to: c.to, report: c.Report}
		if err := c.users.copy(ctx); err != nil {
			return result, err
		}
	}
	c.leases = newLeases(c.from, c.to)
	keeping, stopLeases := context.WithCancel(ctx)
	defer stopLeases()
	running.Go(func() {
		if err := c.leases.keep(keeping); keeping.Err() == nil {
			fail(err)
		}
	})
	if err := c.begin(ctx); err != nil {
		return result, err
	}
	if err := c.follow(ctx); err != nil {
		return result, err
	}
	if c.Users {
		if err := c.users.copy(ctx); err != nil {
			return result, err
		}
	}
	if result, err = c.finish(ctx); err != nil || !c.Users {
		return result, err
	}
	stopLeases()
	err = c.users.finish(ctx, &result)
	return result, err
}

// checkSource returns an error if etcd does not answer, or refuses what the copy must read.
func (c *Copy) checkSource(ctx context.Context) error {
	if c.Users {
		if _, err := c.from.directory(ctx); err != nil {
			return err
		}
	}
	_, err := c.from.revision(ctx)
	return err
}

// announce tells Grove that a copy begins, and learns its revision. A Grove that goes back to revision 1 for the copy is
// unavailable for a moment.
func (c *Copy) announce(ctx context.Context) (err error) {
	for began := time.Now(); ; {
		if c.revision, err = c.to.revision(ctx); err != nil {
			return err
		}
		if err := c.send(ctx, nil); !retry(ctx, err, began) {
			return err
		}
	}
}

// begin copies the keys of one revision into an empty Grove. Otherwise it compares both stores at Grove's revision.
func (c *Copy) begin(ctx context.Context) error {
	newest, err := c.from.revision(ctx)
	if err != nil {
		return err
	}
	if c.revision > 1 {
		if _, err := c.compare(ctx); err != nil {
			return c.explain(err, newest)
		}
		c.Report(fmt.Sprintf("Grove has the keys of revision %d already", c.revision))
		return nil
	}
	var events []*mvccpb.Event
	for keys := c.from.keys(newest); keys.next(ctx, &err); {
		events = append(events, &mvccpb.Event{Kv: keys.current})
	}
	if err != nil || newest == 1 {
		return err
	}
	count := len(events)
	slices.SortStableFunc(events, func(a, b *mvccpb.Event) int { return cmp.Compare(a.Kv.GetModRevision(), b.Kv.GetModRevision()) })
	if count == 0 || events[count-1].Kv.GetModRevision() < newest {
		events = append(events, &mvccpb.Event{Kv: &mvccpb.KeyValue{ModRevision: newest}})
	}
	if err := c.apply(ctx, events); err != nil {
		return err
	}
	c.Report(fmt.Sprintf("copied %d keys of revision %d", count, newest))
	return c.to.call(ctx, pb.KV_Compact_FullMethodName, &pb.CompactionRequest{Revision: newest}, new(pb.CompactionResponse))
}

// explain says why the copy cannot continue with the keys that Grove has. It gets the error of compare, and etcd's revision.
func (c *Copy) explain(err error, newest int64) error {
	const advice = "if you need none of Grove's keys, delete its etcd.root with 'grove deleteall', and copy again"
	const written = "Grove's keys are no copy of this etcd, or a client or the end of a lease has changed them since"
	failure, failed := errors.AsType[sideError](err)
	switch {
	case c.revision > newest:
		return fmt.Errorf("%s: Grove is at revision %d, and etcd at %d; %s", written, c.revision, newest, advice)
	case !failed:
		return fmt.Errorf("%s: %w; %s", written, err, advice)
	case failure.Error() == errCompacted.Error():
		return fmt.Errorf("etcd has compacted revision %d, at which Grove is, so the copy cannot continue; %s", c.revision, advice)
	}
	return err
}

// apply writes events in batches of whole revisions.
func (c *Copy) apply(ctx context.Context, events []*mvccpb.Event) error {
	for len(events) > 0 {
		n := 0
		for size := 0; n < len(events); n++ {
			kv := events[n].GetKv()
			if (n >= batchEvents || size >= batchBytes) && kv.GetModRevision() != events[n-1].GetKv().GetModRevision() {
				break
			}
			if err := c.leases.need(ctx, kv.GetLease()); err != nil {
				return err
			}
			size += len(kv.GetKey()) + len(kv.GetValue())
		}
		if err := c.send(ctx, events[:n]); err != nil {
			return err
		}
		c.leases.reached(c.revision)
		events = events[n:]
	}
	return nil
}

func (c *Copy) send(ctx context.Context, events []*mvccpb.Event) error {
	reached := new(pb.ResponseHeader)
	err := c.to.call(ctx, kv.ReceiveMethod, &pb.WatchResponse{Header: &pb.ResponseHeader{Revision: c.revision}, Events: events}, reached)
	if codeOf(err) == codes.Unimplemented {
		return errors.New("the target is not Grove's port for etcd's clients")
	}
	if err == nil {
		c.revision = reached.GetRevision()
	}
	return err
}

// follow applies etcd's changes until Stop is closed, and then up to the revision that etcd has at that moment.
func (c *Copy) follow(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	batches, start, stop := make(chan []*mvccpb.Event), c.revision+1, c.Stop
	running.Go(func() { fail(c.from.watch(ctx, start, batches)) })
	if stop == nil {
		closed := make(chan struct{})
		close(closed)
		stop = closed
	} else {
		c.Report("following etcd: stop its clients, press Ctrl-C, and start them with Grove's address")
	}
	for last := int64(0); last == 0 || c.revision < last; {
		var err error
		select {
		case events := <-batches:
			err = c.apply(ctx, events)
		case <-stop:
			stop = nil
			last, err = c.from.revision(ctx)
		case <-ctx.Done():
			err = context.Cause(ctx)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// finish compares the stores, and gives every lease its full time.
func (c *Copy) finish(ctx context.Context) (result Result, err error) {
	if result.Keys, err = c.compare(ctx); err != nil {
		return result, err
	}
	if result.Leases, err = c.leases.finish(ctx, c.revision); err != nil {
		return result, err
	}
	for _, s := range []side{c.to, c.from} {
		if result.Revision, err = s.revision(ctx); err != nil {
			return result, err
		}
		if result.Revision != c.revision {
			return result, fmt.Errorf("%s was written after the copy of revision %d: stop its clients, and copy again", s.name, c.revision)
		}
	}
	return result, nil
}

// compare returns the number of keys at Grove's revision, or an error if etcd had others.
func (c *Copy) compare(ctx context.Context) (count int, err error) {
	for theirs, ours := c.from.keys(c.revision), c.to.keys(c.revision); ; count++ {
		a, b := theirs.next(ctx, &err), ours.next(ctx, &err)
		switch {
		case err != nil, !a && !b:
			return count, err
		case !proto.Equal(theirs.current, ours.current):
			return count, fmt.Errorf("at revision %d, etcd has %s and Grove has %s", c.revision, describe(theirs.current), describe(ours.current))
		}
	}
}

func describe(kv *mvccpb.KeyValue) string {
	if kv == nil {
		return "no more keys"
	}
	return fmt.Sprintf("%q of revision %d", kv.GetKey(), kv.GetModRevision())
}

// sideError is an error of one of the stores.
type sideError struct {
	side   string
	status *status.Status
}

func (e sideError) Error() string { return e.side + ": " + e.status.Message() }

func codeOf(err error) codes.Code {
	if e, ok := errors.AsType[sideError](err); ok {
		return e.status.Code()
	}
	return status.Code(err)
}

var errCompacted = sideError{"etcd", status.Convert(rpctypes.ErrGRPCCompacted)}
