//go:build upgrade

package upgrade

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/grove-coordination/grove/sdk"
)

// privateKeys remembers what the user app has stored through etcd's port after "auth enable".
type privateKeys struct {
	rounds  int
	latest  []string
	earlier []etcdState
}

// The range of the user's role.
const appStart, appEnd = "/app/", "/app0"

// writePrivateKeys adds etcd's users and roles, turns logins on, and grants a lease.
func writePrivateKeys(s *server) privateKeys {
	s.askEtcd("adds users", func(ctx context.Context, conn *grpc.ClientConn) error {
		auth := pb.NewAuthClient(conn)
		for _, name := range []string{"root", "app"} { // the grants fail unless this attempt or an earlier one has added both
			_, _ = auth.UserAdd(ctx, &pb.AuthUserAddRequest{Name: name, Password: passwordOf(name)})
			_, _ = auth.RoleAdd(ctx, &pb.AuthRoleAddRequest{Name: name})
		}
		keys := &authpb.Permission{PermType: authpb.READWRITE, Key: []byte(appStart), RangeEnd: []byte(appEnd)}
		return errors.Join(
			errorOf(auth.RoleGrantPermission(ctx, &pb.AuthRoleGrantPermissionRequest{Name: "app", Perm: keys})),
			errorOf(auth.UserGrantRole(ctx, &pb.AuthUserGrantRoleRequest{User: "app", Role: "app"})),
			errorOf(auth.UserGrantRole(ctx, &pb.AuthUserGrantRoleRequest{User: "root", Role: "root"})))
	})
	s.askEtcd("turns logins on", func(ctx context.Context, conn *grpc.ClientConn) error {
		return except(rpctypes.ErrGRPCUserEmpty, errorOf(pb.NewAuthClient(conn).AuthEnable(ctx, &pb.AuthEnableRequest{})))
	})
	s.askAsApp("grants a lease", func(ctx context.Context, conn *grpc.ClientConn) error {
		grant := &pb.LeaseGrantRequest{ID: etcdLease, TTL: int64(leaseTime.Seconds())}
		return except(rpctypes.ErrGRPCLeaseExist, errorOf(pb.NewLeaseClient(conn).LeaseGrant(ctx, grant)))
	})
	return privateKeys{}
}

// except returns err, unless it is the sign that an earlier attempt has succeeded.
func except(sign, err error) error {
	if errors.Is(err, sign) {
		return nil
	}
	return err
}

// askAsApp is askAs for the user app.
func (s *server) askAsApp(what string, request func(context.Context, *grpc.ClientConn) error) {
	s.t.Helper()
	s.askAs("app", what, request)
}

func passwordOf(user string) string { return "password of " + user }

// askAs is askEtcd after a login.
func (s *server) askAs(user, what string, request func(context.Context, *grpc.ClientConn) error) {
	s.t.Helper()
	s.askEtcd(what, func(ctx context.Context, conn *grpc.ClientConn) error {
		login, err := pb.NewAuthClient(conn).Authenticate(ctx, &pb.AuthenticateRequest{Name: user, Password: passwordOf(user)})
		if err != nil {
			return err
		}
		return request(metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, login.Token), conn)
	})
}

// readAppKeys is readKeys for the keys of app.
func (s *server) readAppKeys(revision int64) (state etcdState) {
	s.t.Helper()
	s.askAsApp(fmt.Sprint("reads the keys at revision ", revision), func(ctx context.Context, conn *grpc.ClientConn) error {
		reply, err := pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: []byte(appStart), RangeEnd: []byte(appEnd), Revision: revision})
		state = stateOf(reply)
		return err
	})
	return state
}

// goOn checks the keys at each revision, the user's range and the lease, and runs one more transaction.
func (k *privateKeys) goOn(s *server) {
	for _, want := range append([]etcdState{{0, k.latest}}, k.earlier...) {
		if got := s.readAppKeys(want.revision); !slices.Equal(got.keys, want.keys) {
			s.t.Fatalf("%s, revision %d:\ngot  %v\nwant %v", s.ID, want.revision, got.keys, want.keys)
		}
	}
	s.askAsApp("refuses another key", func(ctx context.Context, conn *grpc.ClientConn) error {
		_, err := pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: []byte("/other")})
		if err == nil {
			s.t.Errorf("%s: app reads beyond its range", s.ID)
		}
		return except(rpctypes.ErrGRPCPermissionDenied, err)
	})
	k.rounds++
	s.askAsApp("runs a transaction", func(ctx context.Context, conn *grpc.ClientConn) error {
		return errorOf(pb.NewKVClient(conn).Txn(ctx, transactionOf(k.rounds)))
	})
	state := s.readAppKeys(0)
	if len(state.keys) != 1+k.rounds {
		s.t.Fatalf("%s has the keys %v, want one job and %d with the lease", s.ID, state.keys, k.rounds)
	}
	k.latest, k.earlier = state.keys, append(k.earlier, state)
	k.renew(s)
}

// transactionOf returns the transaction of a round, which a repetition does not apply again. It adds a key to the lease, and
// in a nested transaction replaces all earlier jobs by a new one.
func transactionOf(round int) *pb.TxnRequest {
	put := func(key []byte, lease int64) *pb.RequestOp {
		return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: key, Value: []byte(secretWord), Lease: lease}}}
	}
	leased, job := fmt.Appendf(nil, "/app/leased/%02d", round), fmt.Appendf(nil, "/app/jobs/%02d", round)
	earlierJobs := &pb.DeleteRangeRequest{Key: []byte("/app/jobs/"), RangeEnd: job}
	nested := &pb.TxnRequest{
		Compare: []*pb.Compare{{Key: job, Target: pb.Compare_VALUE, TargetUnion: &pb.Compare_Value{Value: []byte("never")}}},
		Failure: []*pb.RequestOp{{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: earlierJobs}}, put(job, 0)},
	}
	return &pb.TxnRequest{
		Compare: []*pb.Compare{{Key: leased, Target: pb.Compare_VERSION, TargetUnion: &pb.Compare_Version{}}},
		Success: []*pb.RequestOp{put(leased, etcdLease), {Request: &pb.RequestOp_RequestTxn{RequestTxn: nested}}},
	}
}

// renew renews the lease, which the leader does in memory. It also grants a short lease, for a leader to end.
func (k *privateKeys) renew(s *server) {
	s.askAsApp("renews the lease", func(ctx context.Context, conn *grpc.ClientConn) error {
		stream, err := pb.NewLeaseClient(conn).LeaseKeepAlive(ctx)
		if err != nil {
			return err
		}
		_ = stream.Send(&pb.LeaseKeepAliveRequest{ID: etcdLease}) // Recv has the error
		renewed, err := stream.Recv()
		if err != nil {
			return err
		}
		if renewed.TTL != int64(leaseTime.Seconds()) {
			s.t.Errorf("%s renews the lease for %d s, want %v", s.ID, renewed.TTL, leaseTime)
		}
		return errorOf(pb.NewLeaseClient(conn).LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: 1}))
	})
}

// revoke ends the lease, which deletes the keys that either program has attached. The short leases must end by themselves.
func (k *privateKeys) revoke(s *server) {
	s.askAsApp("revokes the lease", func(ctx context.Context, conn *grpc.ClientConn) error {
		return except(rpctypes.ErrGRPCLeaseNotFound, errorOf(pb.NewLeaseClient(conn).LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: etcdLease})))
	})
	if got := s.readAppKeys(0).keys; len(got) != 1 {
		s.t.Errorf("%s has the keys %v after the lease, want only the job", s.version.name, got)
	}
	admin := s.dial(super)
	defer admin.Close()
	eventually(s.t, "the short leases end", func() bool {
		_, exists, err := admin.Exists(s.t.Context(), sdk.LeasesRoot) // it goes with the last lease
		return err == nil && !exists
	})
}
