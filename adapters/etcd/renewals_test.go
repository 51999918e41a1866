package etcd_test

import (
	"context"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/adapters/etcd"
	"github.com/grove-coordination/grove/adapters/etcd/internal/copytarget"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

const tokenOfEtcd = "forgotten.1"

// uncheckedRenewals is a connection whose renewals pass with any token, as in etcd 3.5.16.
type uncheckedRenewals struct{ likeEtcd }

func (c uncheckedRenewals) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string, options ...grpc.CallOption) (grpc.ClientStream, error) {
	if method == pb.Lease_LeaseKeepAlive_FullMethodName {
		ctx = metadata.NewOutgoingContext(ctx, nil)
	}
	return c.likeEtcd.NewStream(ctx, desc, method, options...)
}

// copyLeasesOfUsers copies a store with logins, in which root has the leases a and b. It returns a teller at another
// frontend of the target, whose user "old" has a token of etcd, and what the copy has said.
func copyLeasesOfUsers(t *testing.T, to shared, checksRenewals bool) (ours *teller, said string) {
	from := serve(t, openNode(t), nil)
	theirs := withUsers(t, from)
	theirs.must("root: lease a", "root: put /lock a", "root: lease b")
	asRoot := likeEtcd{ClientConn: from.conn, token: theirs.tokens["root"], snapshot: snapshotWith(t, map[string]string{"root": "top", "app": "pass"})}
	var source grpc.ClientConnInterface = uncheckedRenewals{asRoot}
	if checksRenewals {
		source = asRoot
	}
	must(etcd.Copy(t.Context(), source, to.conn, etcd.CopyOptions{Users: true, Report: func(line string) { said += line }}))
	ours = newTeller(t, serve(t, to.node, nil).conn)
	ours.tokens["old"] = tokenOfEtcd
	ours.must("root: login top", "app: login pass")
	return ours, said
}

func TestACopiedLeaseIsRenewedWithoutALoginUntilItEnds(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		node := openNode(t)
		s := shared{serve(t, node, nil), node}
		users, said := copyLeasesOfUsers(t, s, false)
		expect(t, said, strings.Contains(said, "any client renew"), true)
		time.Sleep(20 * time.Second)
		users.must("old: renew a")
		left := must(s.LeaseTimeToLive(s.with(users.tokens["root"]), &pb.LeaseTimeToLiveRequest{ID: 'a'})).TTL
		expect(t, "the seconds after the renewal", left, 599)

		users.must("root: lease n", "root: put /new n")
		for who, denial := range map[string]string{"old": "invalid auth token", "x": "user name is empty", "app": "permission denied"} {
			users.must(who + ": renew a")
			for _, step := range []string{"renew n", "lease-end a", "lease-get a keys", "put /app a", "watch /lock"} {
				users.expect(who+": "+step, denial)
			}
		}

		stream := must(s.LeaseKeepAlive(s.with(tokenOfEtcd)))
		renew := func(id int64) (*pb.LeaseKeepAliveResponse, error) {
			_ = stream.Send(&pb.LeaseKeepAliveRequest{ID: id})
			return stream.Recv()
		}
		users.must("root: lease-end a")
		expect(t, "the TTL of the ended lease", must(renew('a')).TTL, 0)
		expect(t, "the TTL of the other one", must(renew('b')).TTL, 600)
		users.must("root: lease a")
		expectError(t, "a new lease with the same ID", errOf(renew('a')), rpctypes.ErrGRPCInvalidAuthToken)
	})
}

func TestACopiedLeaseNeedsTheLoginThatItsSourceNeeded(t *testing.T) {
	withOpenRoot(t, func(t *testing.T, s shared) {
		users, said := copyLeasesOfUsers(t, s, true)
		expect(t, said, strings.Contains(said, "does not know etcd's tokens"), true)
		users.must("root: renew a")
		users.expect("old: renew a", "invalid auth token")
		users.expect("x: renew a", "user name is empty")
		users.expect("app: renew a", "permission denied")
	})
}

func TestLoginsThatBeginAfterACopyCoverItsLeases(t *testing.T) {
	withOpenRoot(t, func(t *testing.T, s shared) {
		from := serve(t, openNode(t), nil)
		newTeller(t, from.conn).must("x: lease a")
		must(copyOnce(t, from.conn, s.conn))
		withUsers(t, s.frontend).expect("x: renew a", "user name is empty")
	})
}

func TestAPortWithLoginsLetsAStrangerOnlyRenewOpenLeases(t *testing.T) {
	withLogins(t, func(t *testing.T, s shared, connect func(string) shared) {
		listed, lease := connect("listed"), &pb.LeaseTimeToLiveResponse{ID: 'a', GrantedTTL: 60, TTL: 60}
		grant := func(ctx context.Context, at shared) error {
			return at.conn.Invoke(ctx, copytarget.OpenLeaseMethod, lease, new(pb.ResponseHeader))
		}
		newTeller(t, listed.conn).must("x: lease n")
		expectError(t, "the copy grants", grant(t.Context(), listed), nil)
		users := newTeller(t, s.conn)
		users.tokens["old"] = tokenOfEtcd
		users.must("old: renew a", "x: renew a")
		users.expect("x: renew n", "user name is empty")
		users.expect("old: renew n", "invalid auth token")
		users.expect("old: watch /k", "false rpc error: code = Unauthenticated")
		expectError(t, "an account grants", grant(s.team("ann"), s), rpctypes.ErrGRPCPermissionDenied)
	})
}

// jetcd closes its side of the stream after the refusal, and would take the end of the stream for that of its watcher.
func TestAnUnknownTokenCancelsEachWatcherAndKeepsTheStream(t *testing.T) {
	withOpenRoot(t, func(t *testing.T, s shared) {
		users := withUsers(t, s.frontend)
		ctx, cancel := context.WithCancel(s.with(tokenOfEtcd))
		defer time.AfterFunc(5*time.Second, cancel).Stop()
		stream := must(pb.NewWatchClient(s.conn).Watch(ctx))
		for range 2 {
			_ = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte("/app")}}})
			r := must(stream.Recv())
			expect(t, "created and canceled without an ID", r.Created && r.Canceled && r.WatchId == -1, true)
			expect(t, "the reason", r.CancelReason, rpctypes.ErrGRPCInvalidAuthToken.Error())
			users.must("app: put /app")
		}
		_ = stream.CloseSend()
		expect(t, "the end of the stream", status.Code(errOf(stream.Recv())), codes.Canceled)
	})
}
