package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/grove-coordination/grove/cmd/internal/testcluster"
)

// run is a new cluster of Grove and a new etcd, and what they have done.
type run struct {
	options
	state
	reference *server
	cluster   []*server
	watches   map[*server]*watches // by the member of Grove

	raised         bool // the feature level of a cluster that the release has started
	taken          []step
	errors, events int // that both sides have had
}

// play takes steps until their source ends or one fails. It leaves the folder of a run that has failed.
func play(ctx context.Context, o options, next func(state) (step, bool)) (r *run, err error) {
	r = &run{options: o, state: state{revision: 1}, watches: map[*server]*watches{}}
	if r.dir, err = os.MkdirTemp(o.dir, "run"); err != nil {
		return r, err
	}
	all, err := testcluster.New(testcluster.Options{Dir: r.dir, Servers: o.members + 1})
	if err != nil {
		return r, err
	}
	defer all.Close()
	r.reference, r.cluster = newEtcd("etcd", all.Servers[o.members]), newGrove(all.Servers[:o.members])
	if o.grove == "" {
		r.cluster, r.grove = []*server{newEtcd("other", all.Servers[0])}, o.etcd
	}
	patiently := func(f func(context.Context) error) error {
		ctx, cancel := context.WithTimeout(ctx, o.patience)
		defer cancel()
		return f(ctx)
	}
	err = patiently(func(ctx context.Context) error { return r.start(ctx, cmp.Or(o.release, r.grove)) })
	for err == nil {
		s, ok := next(r.state)
		if !ok {
			err = patiently(r.compareEvents)
			break
		}
		s.revision = r.revision
		r.taken = append(r.taken, s)
		err = patiently(func(ctx context.Context) error { return r.take(ctx, s) })
		if d := new(difference); r.more > 0 && errors.As(err, &d) {
			fmt.Printf("%v\n%v\n", s, d)
			r.more, err = r.more-1, nil
		}
	}
	for _, s := range r.servers() {
		r.stop(s, syscall.SIGKILL)
	}
	if err == nil {
		err = os.RemoveAll(r.dir)
	}
	return r, err
}

func (r *run) servers() []*server { return append([]*server{r.reference}, r.cluster...) }

// start starts the servers that do not run, those of Grove with a program, and waits until all serve.
func (r *run) start(ctx context.Context, program string) (err error) {
	for _, s := range r.servers() {
		if s == r.reference && !s.started {
			err = errors.Join(err, s.start(r.etcd))
		} else if !s.started {
			err = errors.Join(err, s.start(program))
		}
	}
	for _, s := range r.servers() {
		if err == nil {
			err = s.await(ctx)
		}
	}
	return err
}

func (r *run) stop(s *server, signal syscall.Signal) {
	r.closeWatches(s)
	s.stop(signal)
}

func (r *run) closeWatches(s *server) {
	if w := r.watches[s]; w != nil {
		w.close()
		delete(r.watches, s)
	}
}

// outdated reports whether a member runs the release.
func (r *run) outdated(s *server) bool { return s.Program == r.release }

func (r *run) take(ctx context.Context, s step) error {
	member := r.cluster[s.member%len(r.cluster)]
	// The answer to these depends on how far the watchers are.
	if s.request == nil || s.action == "KV.Compact" || s.action == "Auth.AuthDisable" || s.action == watchMethod {
		if err := r.compareEvents(ctx); err != nil {
			return err
		}
	}
	switch s.action {
	case stopMember:
		return r.restart(ctx, syscall.SIGTERM, member)
	case killMember:
		return r.restart(ctx, syscall.SIGKILL, member)
	case killAll:
		return r.restart(ctx, syscall.SIGKILL, r.servers()...)
	case raiseLevel:
		return r.raise(ctx)
	case expire:
		return r.expire(ctx, member, s.request)
	case watchMethod:
		if request := s.request.(*pb.WatchRequest); s.user == root || !r.auth {
			return r.watch(ctx, member, request)
		} else if request.GetCreateRequest() == nil { // the watcher of another user ends after its first response
			return nil
		}
	}
	if method(s.action) == nil {
		return fmt.Errorf("there is no action %s", s.action)
	}
	defer r.forgetTokens(s.request)
	return r.compare(ctx, member, s.user, s.action, s.request)
}

// compare sends a request to both sides.
func (r *run) compare(ctx context.Context, member *server, user, action string, request proto.Message) error {
	if mayBeStale(request) || r.auth && r.members > 1 { // also a member of etcd can be late with a right
		if _, err := member.catchUp(ctx); err != nil {
			return err
		}
	}
	want, got := r.reference.call(ctx, user, action, request), member.call(ctx, user, action, request)
	if unavailable(want.err) {
		return fmt.Errorf("etcd has failed: %w", want.err)
	} else if want.err != nil {
		r.errors++
	} else if compaction, ok := request.(*pb.CompactionRequest); ok {
		r.compacted = compaction.Revision
	}
	r.revision = max(r.revision, want.revision())
	if got.String() == want.String() || user != root && forbiddenAndInvalid(got.err, want.err) ||
		twoMistakes(request, got.err, want.err, r.release != "" && !r.raised) ||
		r.outdated(member) && got.revision() == want.revision() {
		return nil
	}
	return &difference{"the answer to " + action, got.String(), want.String()}
}

// longElection is the time after which members without a leader may have ended their watches: they do after 3 s. An election
// takes that long if the program is built with longer timeouts.
const longElection = 2500 * time.Millisecond

func (r *run) restart(ctx context.Context, signal syscall.Signal, servers ...*server) error {
	began := time.Now()
	for _, s := range servers {
		r.stop(s, signal)
	}
	if err := r.start(ctx, r.grove); err != nil {
		return err
	}
	if time.Since(began) > longElection {
		for _, member := range r.cluster {
			r.closeWatches(member)
		}
	}
	for _, member := range r.cluster {
		for _, revision := range []int64{0, r.compacted, (r.compacted + r.revision) / 2} {
			if err := r.compare(ctx, member, root, "KV.Range", &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, Revision: revision}); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *run) raise(ctx context.Context) error {
	if r.release == "" || slices.ContainsFunc(r.cluster, r.outdated) {
		return nil
	}
	r.raised = true
	return until(ctx, "the level rises", func() error {
		said, err := exec.CommandContext(ctx, r.grove, "--server", r.cluster[0].ZooKeeper, "--auth", superuser, "member", "upgrade").CombinedOutput()
		if err != nil {
			return fmt.Errorf("%w: %s", err, said)
		}
		return nil
	})
}

// expire lets a lease with keys end in Grove. In etcd it revokes the lease, so that the speed of the machine does not
// matter.
func (r *run) expire(ctx context.Context, member *server, txn proto.Message) error {
	if granted := member.call(ctx, root, "Lease.LeaseGrant", &pb.LeaseGrantRequest{ID: shortLease, TTL: 2}); granted.err != nil {
		return granted.err
	}
	if member.call(ctx, root, "KV.Txn", txn).err == nil { // or the lease has ended already
		r.reference.call(ctx, root, "Lease.LeaseGrant", &pb.LeaseGrantRequest{ID: shortLease, TTL: 3600})
		r.reference.call(ctx, root, "KV.Txn", txn)
		r.revision = r.reference.call(ctx, root, "Lease.LeaseRevoke", &pb.LeaseRevokeRequest{ID: shortLease}).revision()
	}
	return until(ctx, "the lease ends", func() error {
		if _, err := member.catchUp(ctx); err != nil {
			return err
		}
		list, err := pb.NewLeaseClient(member.conn).LeaseLeases(member.as(ctx, root), &pb.LeaseLeasesRequest{})
		if slices.ContainsFunc(list.GetLeases(), func(l *pb.LeaseStatus) bool { return l.ID == shortLease }) {
			return errors.New("it is still listed")
		}
		return err
	})
}

func (r *run) watch(ctx context.Context, member *server, request *pb.WatchRequest) (err error) {
	if r.outdated(member) {
		return nil
	}
	if _, err := member.catchUp(ctx); err != nil {
		return err
	}
	if r.watches[member] == nil {
		if r.watches[member], err = openWatches(member, r.reference); err != nil {
			return err
		}
	}
	return r.watches[member].send(ctx, request)
}

// compareEvents waits until all watchers have got all events. If one starts in the future, it writes until then.
func (r *run) compareEvents(ctx context.Context) error {
	for _, member := range r.cluster {
		for w := r.watches[member]; w != nil && r.revision < w.latestStart; {
			before := r.revision
			if err := r.compare(ctx, member, root, "KV.Put", &pb.PutRequest{Key: []byte(usualKeys[0])}); err != nil || r.revision == before {
				return cmp.Or(err, errors.New("both sides refuse a plain put"))
			}
		}
	}
	for _, member := range r.cluster {
		if w := r.watches[member]; w != nil {
			count, err := w.compare(ctx, r.revision)
			if r.events += count; err != nil {
				return err
			}
		}
	}
	return nil
}
