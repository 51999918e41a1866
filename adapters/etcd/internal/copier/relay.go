package copier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"

	"github.com/grove-coordination/grove/adapters/etcd/internal/store"
)

// portionLeases is how many leases the relay hands over between two looks at those that are due.
const portionLeases = 1000

var errStillRuns = errors.New("its clients can still renew leases there that will end in Grove: " +
	"stop all members of etcd if the clients have moved; otherwise " + liftFence)

// relay watches a fenced etcd until it has stopped, all its leases have run out, or another process has taken over.
//
// A fenced etcd still renews leases. A client that stays connected to it would believe in a lock that Grove has given to
// another. So the relay passes those renewals on. It fails if etcd takes a write.
type relay struct {
	from      side
	note      store.CopyNote
	users     *pb.AuthStatusResponse // of etcd when they were copied; nil if they were not
	auth      *authState
	mirror    *mirror    // nil if the leases shall run out in etcd; run stops it
	successor *successor // nil if the relay stays to the end
	members   *members
	handover  *handover
	progress  *progress
	stop      <-chan struct{}

	lifted bool    // the fence is gone
	held   []int64 // the leases that are not handed over yet
}

// run hands the leases over, and passes on their renewals. In the end it cannot know which leases were renewed since it has
// asked, so those that still run get their whole TTL.
func (r *relay) run(ctx context.Context, leases []int64) error {
	r.held = leases
	failure := r.watch(ctx)
	if r.mirror != nil {
		r.mirror.stop()
		if r.lifted {
			r.mirror.flush(ctx)
		}
	}
	if r.successor != nil && r.successor.finish() && failure == nil {
		return nil
	}
	if err := r.handover.pass(ctx, append(r.handover.open(), r.held...), false); err != nil {
		return cmp.Or(failure, errNotPassed(err))
	}
	return failure
}

func errNotPassed(cause error) error {
	return fmt.Errorf("the copy cannot pass on the leases: %w; run it again", cause)
}

// watch passes on renewals until the relay ends.
func (r *relay) watch(ctx context.Context) error {
	r.progress.say("stop all members of etcd when the clients have moved; until then the copy passes on the renewals of leases")
	for heard := time.Now(); ; {
		failure := r.check(ctx)
		if failure != nil && !isGone(failure) {
			return failure
		}
		due, _ := r.handover.due()
		portion := min(len(r.held), portionLeases)
		if err := r.handover.pass(ctx, append(due, r.held[:portion]...), failure == nil); err != nil {
			return errNotPassed(err)
		}
		r.held = r.held[portion:]
		switch _, open := r.handover.due(); {
		case len(r.held) > 0:
			continue
		case failure == nil && (!open || r.isRelieved(ctx)):
			return nil
		case failure == nil:
			heard = time.Now()
		case time.Since(heard) > retryTime && r.members.haveStopped(ctx):
			r.progress.say("etcd no longer answers")
			return r.members.doubt()
		}
		select {
		case <-time.After(leaseInterval):
		case <-r.stop:
			return errStillRuns
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// isRelieved starts the successor when only the mirror keeps leases alive in etcd, and reports whether it has taken over.
func (r *relay) isRelieved(ctx context.Context) bool {
	if r.successor == nil {
		return false
	}
	if r.mirror.haveMoved(r.handover.open()) {
		r.successor.start(ctx)
	}
	return r.successor.runs.Load()
}

// check returns an error if etcd is no longer as the copy has left it, or does not answer at once.
func (r *relay) check(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	header, err := r.from.header(ctx)
	if err != nil {
		return err
	}
	if header.GetClusterId() != r.note.Cluster {
		return errors.New("its address leads to another cluster now: stop all members of etcd if the clients have moved")
	}
	stands, err := fence{r.from}.stands(ctx)
	if r.lifted = err == nil && !stands || header.GetRevision() != r.note.UpTo; r.lifted {
		return fmt.Errorf("the fence is gone: Grove lacks what etcd takes after revision %d", r.note.UpTo)
	}
	if err != nil || r.users == nil || r.auth.needsSnapshot {
		return err
	}
	users, err := r.auth.read(ctx)
	if err == nil && (users.GetAuthRevision() != r.users.GetAuthRevision() || users.GetEnabled() != r.users.GetEnabled()) {
		if r.users.GetEnabled() && r.auth.release.opensBehindFence() {
			return errUncheckedUsers
		}
		return errors.New("its users or roles have changed since the copy: repeat that change at Grove, and run the copy again")
	}
	return err
}

// isGone reports whether etcd has not answered.
func isGone(err error) bool {
	e, ok := errors.AsType[sideError](err)
	return ok && e.side == "etcd" && (e.status.Code() == codes.Unavailable || e.status.Code() == codes.DeadlineExceeded)
}
