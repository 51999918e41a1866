package copier

import (
	"context"
	"errors"
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"

	"github.com/grove-coordination/grove/adapters/etcd/internal/store"
)

var errStillRuns = errors.New("its clients can still renew leases there that will end in Grove: " +
	"stop all members of etcd if the clients have moved; otherwise " + liftFence)

// relay watches a fenced etcd until it has stopped, or all its leases have run out.
//
// A fenced etcd still renews leases. A client that stays connected to it would believe in a lock that Grove has given to
// another. So the relay passes those renewals on. It fails if etcd takes a write.
type relay struct {
	from     side
	note     store.CopyNote
	users    *pb.AuthStatusResponse // of etcd when they were copied; nil if they were not
	members  []*pb.Member
	answers  func(context.Context, string) bool // see Copy.Answers
	handover *handover
	progress *progress
	stop     <-chan struct{}

	lifted bool   // the fence is gone
	waits  string // the name of the member for whose end it has said to wait
}

// run hands the leases over, and passes on their renewals.
func (r *relay) run(ctx context.Context, leases []int64) error {
	for due, heard, first := leases, time.Now(), true; ; first = false {
		failure := r.check(ctx)
		if err := r.handover.pass(ctx, due, failure == nil); err != nil {
			return fmt.Errorf("the copy cannot pass on the leases: %w; run it again", err)
		}
		_, open := r.handover.due()
		switch {
		case failure != nil && !isGone(failure):
			return failure
		case failure == nil && open == 0:
			return nil
		case failure == nil:
			heard = time.Now()
		case time.Since(heard) > retryTime && r.haveAllStopped(ctx):
			r.progress.say("etcd no longer answers")
			return nil
		}
		if first {
			r.progress.say("stop all members of etcd when the clients have moved; until then the copy passes on the renewals of leases")
		}
		select {
		case <-time.After(leaseInterval):
		case <-r.stop:
			return errStillRuns
		case <-ctx.Done():
			return ctx.Err()
		}
		due, _ = r.handover.due()
	}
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
	if err != nil || r.users == nil {
		return err
	}
	users, err := r.from.authStatus(ctx)
	if err == nil && users.GetAuthRevision() != r.users.GetAuthRevision() {
		return errors.New("its users or roles have changed since the copy: repeat that change at Grove, and run the copy again")
	}
	return err
}

// haveAllStopped reports whether no member of etcd answers.
func (r *relay) haveAllStopped(ctx context.Context) bool {
	if r.answers == nil {
		return true
	}
	for _, member := range r.members {
		for _, url := range member.GetPeerURLs() {
			dialing, cancel := context.WithTimeout(ctx, askTimeout/2)
			runs := r.answers(dialing, url)
			if cancel(); !runs {
				continue
			}
			if r.waits != member.GetName() {
				r.waits = member.GetName()
				r.progress.say(fmt.Sprintf("etcd does not answer, but its member %s still runs", r.waits))
			}
			return false
		}
	}
	return true
}

// isGone reports whether etcd has not answered.
func isGone(err error) bool {
	e, ok := errors.AsType[sideError](err)
	return ok && e.side == "etcd" && (e.status.Code() == codes.Unavailable || e.status.Code() == codes.DeadlineExceeded)
}
