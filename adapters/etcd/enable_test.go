package etcd_test

import (
	"context"
	"crypto/tls"
	"crypto/x509/pkix"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// This file tells what becomes of open streams and waiting calls when the logins or the roles change.

var appUsers = []string{
	"x: user-add root top", "x: give root root",
	"x: user-add app pass", "x: role-add app", "x: give app app", "x: grant app READWRITE /app/ /app0",
}

// application has one call of each kind that lasts.
type application struct {
	shared
	ctx      context.Context
	lease    int64
	watch    watchStream
	observer grpc.ServerStreamingClient[v3electionpb.LeaderResponse]
	renewals grpc.BidiStreamingClient[pb.LeaseKeepAliveRequest, pb.LeaseKeepAliveResponse]
	locked   chan error
}

// startApplication makes its calls. It waits for a lock that the key /app/lock/holder has.
func startApplication(ctx context.Context, s shared) *application {
	a := &application{shared: s, ctx: ctx, lease: must(s.LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: 3600})).ID, locked: make(chan error, 1)}
	a.write("/app/lock/holder", "")
	a.write("/app/vote/leader", "")
	a.watch, a.renewals = s.watchAs(ctx, "/app/vote"), must(s.LeaseKeepAlive(ctx))
	a.observer = must(v3electionpb.NewElectionClient(s.conn).Observe(ctx, &v3electionpb.LeaderRequest{Name: []byte("/app/vote")}))
	must(a.observer.Recv())
	go func() { a.locked <- a.lock(ctx) }()
	synctest.Wait()
	return a
}

func (a *application) lock(ctx context.Context) error {
	return errOf(v3lockpb.NewLockClient(a.conn).Lock(ctx, &v3lockpb.LockRequest{Name: []byte("/app/lock"), Lease: a.lease}))
}

func (a *application) write(key, value string) {
	must(a.Put(a.ctx, &pb.PutRequest{Key: []byte(key), Value: []byte(value)}))
}

func (a *application) renew() error {
	_ = a.renewals.Send(&pb.LeaseKeepAliveRequest{ID: a.lease})
	return errOf(a.renewals.Recv())
}

// outlast checks after each step of the operator that all calls go on, and at last that the application gets its lock.
func (a *application) outlast(operator *teller, steps ...string) {
	for _, step := range steps {
		operator.must(step)
		synctest.Wait()
		a.write("/app/vote/leader", step)
		expect(a.t, "the event", string(must(a.watch.Recv()).Events[0].Kv.Value), step)
		expect(a.t, "the leader", string(must(a.observer.Recv()).Kv.Value), step)
		expectError(a.t, "a renewal after "+step, a.renew(), nil)
		expect(a.t, "the answers to Lock after "+step, len(a.locked), 0)
	}
	must(a.DeleteRange(a.ctx, &pb.DeleteRangeRequest{Key: []byte("/app/lock/holder")}))
	expectError(a.t, "the lock", <-a.locked, nil)
}

var harmlessChanges = []string{
	"root: role-add wide", "root: grant wide READWRITE /a /b", "root: give app wide", "root: take app app", "root: role-delete app",
	"root: grant wide READWRITE /app/ /app0", "root: revoke wide /a /b", "root: user-add other pass", "root: user-delete other",
	"root: disable",
}

func TestCallsWithATokenOutlastChangesThatLeaveTheirRights(t *testing.T) {
	withOpenRoot(t, func(t *testing.T, s shared) {
		operator := newTeller(t, s.conn)
		operator.must(append(appUsers, "x: enable", "root: login top", "app: login pass")...)
		startApplication(s.with(operator.tokens["app"]), s).outlast(operator, harmlessChanges...)
	})
}

// As in etcd, a token does not come back with the logins.
func TestCallsWithAnOldTokenAreAskedToLogIn(t *testing.T) {
	withOpenRoot(t, func(t *testing.T, s shared) {
		operator := newTeller(t, s.conn)
		operator.must(append(appUsers, "x: enable", "root: login top", "app: login pass")...)
		old := s.with(operator.tokens["app"])
		before := startApplication(old, s)
		operator.must("root: disable")
		between := s.watchAs(old, "/app")
		operator.must("x: enable", "root: login top", "root: put /app/vote/leader")
		for call, err := range map[string]error{
			"the first watch": errOf(before.watch.Recv()), "the second watch": errOf(between.Recv()),
			"the observer": errOf(before.observer.Recv()), "the renewals": before.renew(), "the wait": <-before.locked,
		} {
			expect(t, fmt.Sprint(call, ": ", err), status.Code(err), codes.Unavailable)
		}
	})
}

// withCertificate tells a story in which all calls have a certificate with a subject.
func withCertificate(t *testing.T, subject pkix.Name, story func(*testing.T, shared, *teller)) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		file, node := selfSigned(t, subject), openNode(t)
		f := serve(t, node, map[string]any{"tls_cert": file, "tls_key": file, "tls_ca": file, "private": true})
		f.connectByTLS(nil, must(tls.LoadX509KeyPair(file, file)))
		story(t, shared{f, node}, newTeller(t, f.conn))
	})
}

func TestCallsWithACertificateOutlastTheStartOfLogins(t *testing.T) {
	withCertificate(t, pkix.Name{CommonName: "app"}, func(t *testing.T, s shared, operator *teller) {
		steps := slices.Concat(appUsers, []string{"x: enable", "root: login top"}, harmlessChanges, []string{"x: enable"})
		startApplication(t.Context(), s).outlast(operator, steps...)
	})
}

// The client may have a password for another name than that of its certificate.
func TestCertificateOfNoUserIsAskedToLogIn(t *testing.T) {
	withCertificate(t, pkix.Name{CommonName: "host"}, func(t *testing.T, s shared, operator *teller) {
		watch := s.watchAs(t.Context(), "/app")
		operator.must(append(appUsers, "x: enable")...)
		expect(t, "the end of the watch", status.Code(errOf(watch.Recv())), codes.Unavailable)
		operator.expect("x: watch /app/k", "permission denied")
	})
}

func TestCertificateWithoutACommonNameIsNoUser(t *testing.T) {
	withCertificate(t, pkix.Name{Organization: []string{"shop"}}, func(_ *testing.T, _ shared, operator *teller) {
		operator.must(append(appUsers, "x: enable")...)
		operator.expect("x: put /app/k", "user name is empty")
	})
}

func TestClientWithAPasswordResumesAfterTheStartOfLogins(t *testing.T) {
	withOpenRoot(t, func(t *testing.T, s shared) {
		operator := newTeller(t, s.conn)
		operator.must(appUsers...)
		a, unused := startApplication(t.Context(), s), s.watchAs(t.Context())
		synctest.Wait()
		operator.must("x: enable", "app: login pass")
		a.ctx = s.with(operator.tokens["app"])
		a.write("/app/vote/leader", "secret")

		// etcd's Go client logs in after each of these errors.
		expect(t, "the end of the watch", status.Code(errOf(a.watch.Recv())), codes.Unavailable)
		expect(t, "the end of the observer", status.Code(errOf(a.observer.Recv())), codes.Unavailable)
		expectError(t, "the end of the renewals", a.renew(), rpctypes.ErrGRPCUserEmpty)
		expectError(t, "the end of the wait", <-a.locked, rpctypes.ErrGRPCUserEmpty)
		_ = unused.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte("/app/k")}}})
		expect(t, "a new watcher in an old stream", status.Code(errOf(unused.Recv())), codes.Unavailable)
		operator.expect("x: watch /app/vote/leader", "user name is empty")

		expect(t, "the keys of the holder and the waiter", operator.do("app: get /app/lock/ /app/lock0"), "2")
		operator.expect("app: del /app/lock/holder", "1")
		expectError(t, "the repeated Lock", a.lock(a.ctx), nil)
		expect(t, "the keys after it", operator.do("app: get /app/lock/ /app/lock0"), "1")
	})
}

func TestQuietWatcherCanResumeAfterACompaction(t *testing.T) {
	withOpenRoot(t, func(t *testing.T, s shared) {
		operator := newTeller(t, s.conn)
		operator.must(appUsers...)
		watch := s.watchAs(t.Context(), "/app/quiet", "/app/busy")
		s.put("/app/busy/k", "", 0)
		last := s.put("/app/busy/k", "", 0)
		watch.until(last)
		must(s.Compact(t.Context(), &pb.CompactionRequest{Revision: last}))
		operator.must("x: enable")
		progress := must(watch.Recv())
		expect(t, "the progress", fmt.Sprint(progress.WatchId, progress.Header.Revision, progress.Canceled), fmt.Sprint(0, last, false))
		expect(t, "what follows", status.Code(errOf(watch.Recv())), codes.Unavailable)
	})
}

// A member that hears late of the logins has an event in its hands when it does.
func TestWatcherWithoutALoginGetsNothingFromAfterTheirStart(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		node := openNode(t)
		late, operator := serve(t, lateNews{node}, nil), newTeller(t, serve(t, node, nil).conn)
		watch := shared{late, node}.watchAs(t.Context(), "/app")
		operator.must(append(appUsers, "x: put /a", "x: compact", "x: enable", "app: login pass", "app: put /app/secret")...)
		_, err := watch.Recv()
		expect(t, fmt.Sprint("a login is due: ", err), strings.Contains(fmt.Sprint(err), "authentication has been enabled"), true)
	})
}
