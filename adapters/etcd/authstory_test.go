package etcd_test

import (
	"context"
	"encoding/base64"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"golang.org/x/crypto/bcrypt"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

var storyAddress = flag.String("auth.address", "", "tell the story of users and roles to the empty store at this `HOST:PORT`")

// The answers in the story are those of etcd 3.7.4, which .ci/etcd.d/accounts checks.
func TestUsersAndRolesAnswerLikeEtcd(t *testing.T) {
	t.Parallel()
	if *storyAddress != "" {
		conn := must(grpc.NewClient(*storyAddress, grpc.WithTransportCredentials(insecure.NewCredentials())))
		defer conn.Close()
		tellAuthStory(t, conn)
		return
	}
	simtest.Run(t, func(t *testing.T) { tellAuthStory(t, serve(t, openNode(t), nil).conn) })
}

func tellAuthStory(t *testing.T, conn *grpc.ClientConn) {
	teller := newTeller(t, conn)
	for i, line := range strings.Split(string(must(os.ReadFile("testdata/auth.txt"))), "\n") {
		if step, want, ok := strings.Cut(line, " -> "); ok {
			expect(t, fmt.Sprintf("line %d: %s", i+1, step), teller.do(step), want)
		}
	}
}

// teller carries out steps of the form "USER: VERB ARGUMENTS". A user sends the token of its last login, if it has one.
type teller struct {
	t      *testing.T
	conn   *grpc.ClientConn
	tokens map[string]string
}

func newTeller(t *testing.T, conn *grpc.ClientConn) *teller {
	return &teller{t, conn, map[string]string{}}
}

// must carries out steps that have to succeed.
func (s *teller) must(steps ...string) {
	s.t.Helper()
	for _, step := range steps {
		expect(s.t, step, s.do(step), "ok")
	}
}

func (s *teller) expect(step, want string) {
	s.t.Helper()
	if got := s.do(step); !strings.Contains(got, want) {
		s.t.Errorf("%s: got %q, want %q", step, got, want)
	}
}

func (s *teller) do(step string) string {
	who, rest, _ := strings.Cut(step, ": ")
	ctx, cancel := context.WithCancel(s.t.Context())
	defer cancel()
	if token := s.tokens[who]; token != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, token)
	}
	words := append(strings.Fields(rest), "''", "''", "''", "''")
	for i := range words {
		words[i] = strings.NewReplacer("''", "", `\0`, "\x00", `\xff`, "\xff").Replace(words[i])
	}
	answer, err := s.manage(ctx, who, words[0], words[1:])
	if answer == nil {
		answer, err = s.use(ctx, words[0], words[1:])
	}
	if err != nil {
		return fmt.Sprint(status.Code(err), " ", strings.TrimPrefix(status.Convert(err).Message(), "etcdserver: "))
	}
	return fmt.Sprint(answer)
}

func okUnless[T any](_ T, err error) (any, error) { return "ok", err }

// manage makes a call of the Auth service. It returns nil for another verb.
func (s *teller) manage(ctx context.Context, who, verb string, a []string) (any, error) {
	auth := pb.NewAuthClient(s.conn)
	switch verb {
	case "login":
		r, err := auth.Authenticate(s.t.Context(), &pb.AuthenticateRequest{Name: who, Password: a[0]})
		if err == nil {
			s.tokens[who] = r.Token
		}
		return "ok", err
	case "enable":
		return okUnless(auth.AuthEnable(ctx, &pb.AuthEnableRequest{}))
	case "disable":
		return okUnless(auth.AuthDisable(ctx, &pb.AuthDisableRequest{}))
	case "state":
		r, err := auth.AuthStatus(ctx, &pb.AuthStatusRequest{})
		return fmt.Sprint(r.GetEnabled(), " ", r.GetAuthRevision()), err
	case "user-add":
		return okUnless(auth.UserAdd(ctx, &pb.AuthUserAddRequest{Name: a[0], Password: a[1], Options: &authpb.UserAddOptions{NoPassword: a[2] == "none"}}))
	case "passwd":
		return okUnless(auth.UserChangePassword(ctx, &pb.AuthUserChangePasswordRequest{Name: a[0], Password: a[1]}))
	case "passwd-hash":
		hash := base64.StdEncoding.EncodeToString(must(bcrypt.GenerateFromPassword([]byte(a[1]), bcrypt.MinCost)))
		return okUnless(auth.UserChangePassword(ctx, &pb.AuthUserChangePasswordRequest{Name: a[0], HashedPassword: hash}))
	case "user-delete":
		return okUnless(auth.UserDelete(ctx, &pb.AuthUserDeleteRequest{Name: a[0]}))
	case "user-get":
		r, err := auth.UserGet(ctx, &pb.AuthUserGetRequest{Name: a[0]})
		return r.GetRoles(), err
	case "users":
		r, err := auth.UserList(ctx, &pb.AuthUserListRequest{})
		return r.GetUsers(), err
	case "give":
		return okUnless(auth.UserGrantRole(ctx, &pb.AuthUserGrantRoleRequest{User: a[0], Role: a[1]}))
	case "take":
		return okUnless(auth.UserRevokeRole(ctx, &pb.AuthUserRevokeRoleRequest{Name: a[0], Role: a[1]}))
	case "role-add":
		return okUnless(auth.RoleAdd(ctx, &pb.AuthRoleAddRequest{Name: a[0]}))
	case "role-delete":
		return okUnless(auth.RoleDelete(ctx, &pb.AuthRoleDeleteRequest{Role: a[0]}))
	case "roles":
		r, err := auth.RoleList(ctx, &pb.AuthRoleListRequest{})
		return r.GetRoles(), err
	case "role-get":
		r, err := auth.RoleGet(ctx, &pb.AuthRoleGetRequest{Role: a[0]})
		var perms []string
		for _, p := range r.GetPerm() {
			perms = append(perms, fmt.Sprintf("%v:%q-%q", p.PermType, p.Key, p.RangeEnd))
		}
		return perms, err
	case "grant":
		perm := &authpb.Permission{PermType: authpb.Permission_Type(authpb.Permission_Type_value[a[1]]), Key: []byte(a[2]), RangeEnd: []byte(a[3])}
		if a[1] == "" {
			perm = nil
		}
		return okUnless(auth.RoleGrantPermission(ctx, &pb.AuthRoleGrantPermissionRequest{Name: a[0], Perm: perm}))
	case "revoke":
		return okUnless(auth.RoleRevokePermission(ctx, &pb.AuthRoleRevokePermissionRequest{Role: a[0], Key: []byte(a[1]), RangeEnd: []byte(a[2])}))
	}
	return nil, nil
}

// use makes a call of another service. A lease is named by one letter.
func (s *teller) use(ctx context.Context, verb string, a []string) (any, error) {
	kv, leases, ops := pb.NewKVClient(s.conn), pb.NewLeaseClient(s.conn), pb.NewMaintenanceClient(s.conn)
	key, end, id := []byte(a[0]), []byte(a[1]), func(name string) int64 { return int64((name + "\x00")[0]) }
	switch verb {
	case "get":
		r, err := kv.Range(ctx, &pb.RangeRequest{Key: key, RangeEnd: end})
		return r.GetCount(), err
	case "put", "put-prev", "put-keep":
		return okUnless(kv.Put(ctx, &pb.PutRequest{Key: key, Lease: id(a[1]), PrevKv: verb == "put-prev", IgnoreValue: verb == "put-keep"}))
	case "del", "del-prev":
		r, err := kv.DeleteRange(ctx, &pb.DeleteRangeRequest{Key: key, RangeEnd: end, PrevKv: verb == "del-prev"})
		return r.GetDeleted(), err
	case "if":
		return okUnless(kv.Txn(ctx, &pb.TxnRequest{Compare: []*pb.Compare{{Key: key, RangeEnd: end}}}))
	case "else-put":
		put := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: key, Lease: id(a[1])}}}
		nested := &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: &pb.TxnRequest{Success: []*pb.RequestOp{put}}}}
		return okUnless(kv.Txn(ctx, &pb.TxnRequest{Failure: []*pb.RequestOp{nested}}))
	case "compact":
		return okUnless(kv.Compact(ctx, &pb.CompactionRequest{Revision: 2}))
	case "watch":
		stream := must(pb.NewWatchClient(s.conn).Watch(ctx))
		_ = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: key, RangeEnd: end}}})
		r, err := stream.Recv()
		return strings.TrimSpace(fmt.Sprint(!r.GetCanceled(), " ", r.GetCancelReason())), err
	case "lease":
		return okUnless(leases.LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: id(a[0]), TTL: 600}))
	case "lease-end":
		return okUnless(leases.LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: id(a[0])}))
	case "lease-get":
		r, err := leases.LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: id(a[0]), Keys: a[1] == "keys"})
		return len(r.GetKeys()), err
	case "leases":
		r, err := leases.LeaseLeases(ctx, &pb.LeaseLeasesRequest{})
		return len(r.GetLeases()), err
	case "renew":
		stream := must(leases.LeaseKeepAlive(ctx))
		_ = stream.Send(&pb.LeaseKeepAliveRequest{ID: id(a[0])})
		return okUnless(stream.Recv())
	case "lock":
		_, err := v3lockpb.NewLockClient(s.conn).Lock(ctx, &v3lockpb.LockRequest{Name: key, Lease: id(a[1])})
		return withoutCode(err), nil
	case "unlock":
		return withoutCode(errOf(v3lockpb.NewLockClient(s.conn).Unlock(ctx, &v3lockpb.UnlockRequest{Key: key}))), nil
	case "campaign":
		_, err := v3electionpb.NewElectionClient(s.conn).Campaign(ctx, &v3electionpb.CampaignRequest{Name: key, Lease: id(a[1])})
		return withoutCode(err), nil
	case "status":
		return okUnless(ops.Status(ctx, &pb.StatusRequest{}))
	case "members":
		return okUnless(pb.NewClusterClient(s.conn).MemberList(ctx, &pb.MemberListRequest{}))
	case "alarms":
		return okUnless(ops.Alarm(ctx, &pb.AlarmRequest{}))
	case "disarm":
		return okUnless(ops.Alarm(ctx, &pb.AlarmRequest{Action: pb.AlarmRequest_DEACTIVATE, Alarm: pb.AlarmType_NOSPACE}))
	case "defragment":
		return okUnless(ops.Defragment(ctx, &pb.DefragmentRequest{}))
	case "hash":
		return okUnless(ops.HashKV(ctx, &pb.HashKVRequest{}))
	case "snapshot":
		return okUnless(must(ops.Snapshot(ctx, &pb.SnapshotRequest{})).Recv())
	}
	panic("unknown verb " + verb)
}

// withoutCode is for locks and elections, whose errors all have the code Unknown in etcd.
func withoutCode(err error) string {
	if err == nil {
		return "ok"
	}
	return strings.TrimPrefix(status.Convert(err).Message(), "etcdserver: ")
}
