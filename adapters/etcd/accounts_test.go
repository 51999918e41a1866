package etcd_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/adapters/etcd/internal/auth"
	"github.com/grove-coordination/grove/adapters/etcd/internal/kv"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// shared is a frontend with a private root, and the means of its operator.
type shared struct {
	*frontend
	node *core.Node
}

func withShared(t *testing.T, story func(*testing.T, shared)) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		node := openNode(t)
		story(t, shared{serve(t, node, map[string]any{"private": true}), node})
	})
}

// withOpenRoot is withShared for a story in which a client without a login uses the keys.
func withOpenRoot(t *testing.T, story func(*testing.T, shared)) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		node := openNode(t)
		story(t, shared{serve(t, node, nil), node})
	})
}

func (s shared) manage(request access.Request) access.Reply {
	reply := must(s.node.Access(s.t.Context(), sdk.Operator{Identities: []sdk.Identity{sdk.Super}}, request))
	synctest.Wait()
	return reply
}

func grantsOn(path string, perms sdk.Perm) []access.Grant {
	return []access.Grant{{Path: path, Perms: access.Perms(perms)}}
}

var secret = must(access.HashPassword("", "secret", false))

// user adds an account with a role of the same name, and returns the context of its calls.
func (s shared) user(name, path string, perms sdk.Perm) context.Context {
	s.manage(access.Request{Do: access.AddRole, Name: name, Grants: grantsOn(path, perms)})
	s.manage(access.Request{Do: access.AddAccount, Name: name, Password: secret, Roles: []string{name}})
	return s.with(must(s.authenticate(name, "secret")))
}

func (s shared) authenticate(name, password string) (string, error) {
	response, err := pb.NewAuthClient(s.conn).Authenticate(s.t.Context(), &pb.AuthenticateRequest{Name: name, Password: password})
	return response.GetToken(), err
}

func (s shared) with(token string) context.Context {
	return metadata.AppendToOutgoingContext(s.t.Context(), rpctypes.TokenFieldNameGRPC, token)
}

func (s shared) watchAs(ctx context.Context, prefixes ...string) watchStream {
	stream := must(pb.NewWatchClient(s.conn).Watch(ctx))
	for _, prefix := range prefixes {
		create := &pb.WatchCreateRequest{Key: []byte(prefix + "/"), RangeEnd: []byte(prefix + "0")}
		_ = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}})
		expect(s.t, "the objection to a watcher", must(stream.Recv()).CancelReason, "")
	}
	return watchStream{stream}
}

func errOf[T any](_ T, err error) error { return err }

func expectError(t testing.TB, what string, got, want error) {
	t.Helper()
	expect(t, what, fmt.Sprint(got), fmt.Sprint(want))
}

// everyCall makes each kind of call that concerns the keys below a prefix, and returns the errors.
func (s shared) everyCall(ctx context.Context, prefix string) map[string]error {
	key, from, to := []byte(prefix+"/k"), []byte(prefix+"/"), []byte(prefix+"0")
	put := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: key}}}
	nested := &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: &pb.TxnRequest{Failure: []*pb.RequestOp{put}}}}
	locks, elections := v3lockpb.NewLockClient(s.conn), v3electionpb.NewElectionClient(s.conn)
	election := &v3electionpb.LeaderRequest{Name: []byte(prefix + "/e")}
	won, campaign := elections.Campaign(ctx, &v3electionpb.CampaignRequest{Name: election.Name})
	leader := &v3electionpb.LeaderKey{Key: key, Rev: 1}
	if campaign == nil {
		leader = won.Leader
	}
	watch := must(pb.NewWatchClient(s.conn).Watch(ctx))
	_ = watch.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: from, RangeEnd: to}}})
	created, watching := watch.Recv()
	if created.GetCanceled() {
		watching = fmt.Errorf("%s", created.CancelReason)
	}
	return map[string]error{
		"put":          errOf(s.Put(ctx, &pb.PutRequest{Key: key})),
		"range":        errOf(s.Range(ctx, &pb.RangeRequest{Key: from, RangeEnd: to, Serializable: true})),
		"range stream": errOf(must(s.RangeStream(ctx, &pb.RangeRequest{Key: key})).Recv()),
		"compare":      errOf(s.Txn(ctx, &pb.TxnRequest{Compare: []*pb.Compare{{Key: key}}})),
		"other branch": errOf(s.Txn(ctx, &pb.TxnRequest{Failure: []*pb.RequestOp{nested}})),
		"watch":        watching,
		"campaign":     campaign,
		"leader":       errOf(elections.Leader(ctx, election)),
		"observe":      errOf(must(elections.Observe(ctx, election)).Recv()),
		"proclaim":     errOf(elections.Proclaim(ctx, &v3electionpb.ProclaimRequest{Leader: leader})),
		"resign":       errOf(elections.Resign(ctx, &v3electionpb.ResignRequest{Leader: leader})),
		"lock":         errOf(locks.Lock(ctx, &v3lockpb.LockRequest{Name: []byte(prefix + "/l")})),
		"unlock":       errOf(locks.Unlock(ctx, &v3lockpb.UnlockRequest{Key: key})),
		"delete":       errOf(s.DeleteRange(ctx, &pb.DeleteRangeRequest{Key: from, RangeEnd: to})),
	}
}

func (s shared) expectOfEveryCall(who string, ctx context.Context, prefix string, want error) {
	s.t.Helper()
	for call, err := range s.everyCall(ctx, prefix) {
		expectError(s.t, who+": "+call+" at "+prefix, err, want)
	}
}

func TestClusterWithoutAccountsIgnoresLogins(t *testing.T) {
	withOpenRoot(t, func(t *testing.T, s shared) {
		expectError(t, "a login", errOf(s.authenticate("root", "any")), rpctypes.ErrGRPCAuthNotEnabled)
		s.expectOfEveryCall("a token of another etcd", s.with("abc.17"), "/a", nil)
	})
}

func TestSpaceOnARunningFrontendChecksEveryCall(t *testing.T) {
	withOpenRoot(t, func(t *testing.T, s shared) {
		revision, before := s.put("/b/secret", "1", 0), s.watch(0)
		s.manage(access.Request{Do: access.AddSpace, Name: "etcd", Path: "/etcd"})
		expect(t, "the open watch ends", status.Code(errOf(before.Recv())), codes.Unavailable)
		ann, owner := s.user("ann", "/etcd/teams/a", sdk.PermAll), s.user("olga", "/etcd", sdk.PermAll)
		s.expectOfEveryCall("ann", ann, "/teams/a", nil)
		s.expectOfEveryCall("ann", ann, "/b", rpctypes.ErrGRPCPermissionDenied)
		s.expectOfEveryCall("nobody", t.Context(), "/teams/a", rpctypes.ErrGRPCUserEmpty)
		s.expectOfEveryCall("a wrong token", s.with("abc.17"), "/teams/a", rpctypes.ErrGRPCInvalidAuthToken)
		for call, err := range map[string]error{
			"a prefix that has /teams/a-b": errOf(s.Range(ann, &pb.RangeRequest{Key: []byte("/teams/a"), RangeEnd: []byte("/teams/b")})),
			"compact":                      errOf(s.Compact(ann, &pb.CompactionRequest{Revision: revision})),
			"copy":                         s.conn.Invoke(ann, kv.ReceiveMethod, &pb.WatchResponse{Events: []*mvccpb.Event{{}}}, new(pb.ResponseHeader)),
		} {
			expectError(t, call, err, rpctypes.ErrGRPCPermissionDenied)
		}
		expectError(t, "a lease without a login", errOf(s.LeaseGrant(t.Context(), &pb.LeaseGrantRequest{})), rpctypes.ErrGRPCUserEmpty)
		expectError(t, "the owner compacts", errOf(s.Compact(owner, &pb.CompactionRequest{Revision: revision})), nil)

		late := shared{serve(t, s.node, map[string]any{"advertise": "http://late:1"}), s.node}
		time.Sleep(time.Minute)
		late.expectOfEveryCall("ann at another frontend", ann, "/teams/a", nil)
		expect(t, "the warnings", s.Warning()+late.Warning(), "")
	})
}

func TestSpaceInsideTheRootLeavesTheRestOpen(t *testing.T) {
	withOpenRoot(t, func(t *testing.T, s shared) {
		s.manage(access.Request{Do: access.AddSpace, Name: "team", Path: "/etcd/team"})
		ann, bob := s.user("ann", "/etcd/team", sdk.PermAll), s.user("bob", "/etcd/team", sdk.PermRead)
		s.expectOfEveryCall("nobody", t.Context(), "/open", nil)
		s.expectOfEveryCall("nobody", t.Context(), "/team", rpctypes.ErrGRPCUserEmpty)
		s.expectOfEveryCall("ann", ann, "/team", nil)
		expectError(t, "all keys", errOf(s.Range(t.Context(), &pb.RangeRequest{Key: allKeys, RangeEnd: allKeys})), rpctypes.ErrGRPCUserEmpty)

		lease := must(s.LeaseGrant(ann, &pb.LeaseGrantRequest{TTL: 100})).ID
		must(s.Put(ann, &pb.PutRequest{Key: []byte("/team/k"), Lease: lease}))
		keys := &pb.LeaseTimeToLiveRequest{ID: s.grant(), Keys: true}
		must(s.Put(ann, &pb.PutRequest{Key: []byte("/team/public-lease"), Lease: keys.ID}))
		expect(t, "nobody revokes that", status.Code(errOf(s.LeaseRevoke(t.Context(), &pb.LeaseRevokeRequest{ID: keys.ID}))), codes.PermissionDenied)
		expect(t, "the keys of a public lease for a reader", len(must(s.LeaseTimeToLive(bob, keys)).Keys), 1)
		expectError(t, "those for nobody", errOf(s.LeaseTimeToLive(t.Context(), keys)), rpctypes.ErrGRPCUserEmpty)
		renewals := must(s.LeaseKeepAlive(bob))
		_ = renewals.Send(&pb.LeaseKeepAliveRequest{ID: lease})
		for call, err := range map[string]error{
			"put":    errOf(s.Put(bob, &pb.PutRequest{Key: []byte("/team/k")})),
			"attach": errOf(s.Put(bob, &pb.PutRequest{Key: []byte("/open"), Lease: lease})),
			"renew":  errOf(renewals.Recv()),
			"revoke": errOf(s.LeaseRevoke(bob, &pb.LeaseRevokeRequest{ID: lease})),
		} {
			expectError(t, "a reader's "+call, err, rpctypes.ErrGRPCPermissionDenied)
		}
		expectError(t, "ann revokes", errOf(s.LeaseRevoke(ann, &pb.LeaseRevokeRequest{ID: lease})), nil)
	})
}

// The frontend cannot know whether a put creates or changes a key. Only the cluster can refuse this one.
func TestClusterDecidesAboutWrites(t *testing.T) {
	withShared(t, func(t *testing.T, s shared) {
		s.manage(access.Request{Do: access.AddSpace, Name: "etcd", Path: "/etcd"})
		ann, put := s.user("ann", "/etcd", sdk.PermCreate), &pb.PutRequest{Key: []byte("/once")}
		expectError(t, "the first put", errOf(s.Put(ann, put)), nil)
		expectError(t, "the second", errOf(s.Put(ann, put)), rpctypes.ErrGRPCPermissionDenied)
	})
}

func TestLoginsShareATokenThatEndsWithThePassword(t *testing.T) {
	withShared(t, func(t *testing.T, s shared) {
		s.manage(access.Request{Do: access.AddSpace, Name: "etcd", Path: "/etcd"})
		s.manage(access.Request{Do: access.AddAccount, Name: "ann", Password: secret, Roles: []string{"etcd.owner"}})
		expectError(t, "a wrong password", errOf(s.authenticate("ann", "guess")), rpctypes.ErrGRPCAuthFailed)
		expectError(t, "an unknown user", errOf(s.authenticate("eve", "secret")), rpctypes.ErrGRPCAuthFailed)
		first := must(s.authenticate("ann", "secret"))
		tokens := s.manage(access.Request{Do: access.ListTokens, Name: "ann"}).Tokens
		expect(t, "the tokens after two logins", len(tokens), 1)
		s.manage(access.Request{Do: access.RevokeToken, Name: tokens[0].ID})
		s.expectOfEveryCall("the revoked token", s.with(first), "/a", rpctypes.ErrGRPCInvalidAuthToken)

		second := s.with(must(s.authenticate("ann", "secret")))
		watch := s.watchAs(second, "/a")
		s.manage(access.Request{Do: access.ChangeAccount, Name: "ann", NoPassword: true})
		expect(t, "the watch after the password's end", status.Code(errOf(watch.Recv())), codes.Unavailable)
		s.expectOfEveryCall("its token", second, "/a", rpctypes.ErrGRPCInvalidAuthToken)
	})
}

func TestLimitOfATokenHoldsWithoutASpace(t *testing.T) {
	withOpenRoot(t, func(t *testing.T, s shared) {
		s.manage(access.Request{Do: access.AddAccount, Name: "ann", Password: secret})
		token, hash := access.NewToken()
		s.manage(access.Request{Do: access.AddToken, Name: "ann", TokenHash: hash, Limit: &access.Limit{Grants: grantsOn("/etcd/a", sdk.PermAll)}})
		limited := s.with(must(s.authenticate("ann", token)))
		s.expectOfEveryCall("the token", limited, "/a", nil)
		s.expectOfEveryCall("the token", limited, "/b", rpctypes.ErrGRPCPermissionDenied)
	})
}

func TestLostRightEndsOnlyTheCallsThatNeedIt(t *testing.T) {
	withOpenRoot(t, func(t *testing.T, s shared) {
		s.manage(access.Request{Do: access.AddSpace, Name: "team", Path: "/etcd/team"})
		ann, bob := s.user("ann", "/etcd/team", sdk.PermAll), s.user("bob", "/etcd/team", sdk.PermAll)
		watch, name, elections := s.watchAs(ann, "/team/w", "/open"), []byte("/team/e"), v3electionpb.NewElectionClient(s.conn)
		must(elections.Campaign(bob, &v3electionpb.CampaignRequest{Name: name}))
		observer := must(elections.Observe(ann, &v3electionpb.LeaderRequest{Name: name}))
		must(observer.Recv())
		waiting := make(chan error)
		go func() { waiting <- errOf(elections.Campaign(ann, &v3electionpb.CampaignRequest{Name: name})) }()
		time.Sleep(time.Second)

		s.manage(access.Request{Do: access.ChangeAccount, Name: "ann", RemoveRoles: []string{"ann"}})
		expect(t, "the watcher in the space", must(watch.Recv()).CancelReason, rpctypes.ErrGRPCPermissionDenied.Error())
		expectError(t, "the observer", errOf(observer.Recv()), rpctypes.ErrGRPCPermissionDenied)
		expectError(t, "the contender", <-waiting, rpctypes.ErrGRPCPermissionDenied)
		must(s.Put(bob, &pb.PutRequest{Key: []byte("/team/w/k")}))
		s.put("/open/k", "", 0)
		expect(t, "the next event", string(must(watch.Recv()).Events[0].Kv.Key), "/open/k")
	})
}

// token makes a token of an account, and returns the context of its calls.
func (s shared) token(name string, limit *access.Limit) context.Context {
	token, hash := access.NewToken()
	s.manage(access.Request{Do: access.AddToken, Name: name, TokenHash: hash, Limit: limit})
	return s.with(token)
}

// lateNews is a server that never tells a waiting frontend of new rights.
type lateNews struct{ *core.Node }

func (h lateNews) AwaitRights(ctx context.Context, who []sdk.Identity, known uint64) (sdk.Rights, error) {
	if known == 0 {
		return h.Node.AwaitRights(ctx, who, 0)
	}
	<-ctx.Done()
	return sdk.Rights{}, ctx.Err()
}

func TestNoCallShowsAChangeThatFollowsARevocation(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		node := openNode(t)
		s := shared{serve(t, lateNews{node}, nil), node}
		s.manage(access.Request{Do: access.AddSpace, Name: "team", Path: "/etcd/team"})
		writer, get := s.user("writer", "/etcd/team", sdk.PermAll), &pb.RangeRequest{Key: []byte("/team/k")}
		txn := &pb.TxnRequest{Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestRange{RequestRange: get}}}}
		for name, test := range map[string]struct {
			call func(context.Context, watchStream) error
			want codes.Code // after the loss of the role
		}{
			"range":  {func(ctx context.Context, _ watchStream) error { return errOf(s.Range(ctx, get)) }, codes.PermissionDenied},
			"stream": {func(ctx context.Context, _ watchStream) error { return errOf(must(s.RangeStream(ctx, get)).Recv()) }, codes.PermissionDenied},
			"txn":    {func(ctx context.Context, _ watchStream) error { return errOf(s.Txn(ctx, txn)) }, codes.Unavailable},
			"watch": {func(_ context.Context, w watchStream) error {
				response, err := w.Recv()
				if response.GetCanceled() {
					return rpctypes.ErrGRPCPermissionDenied
				}
				return err
			}, codes.PermissionDenied},
		} {
			for _, end := range []access.Request{{Name: name, RemoveRoles: []string{name}}, {Name: name + "2", NoPassword: true}} {
				ctx := s.user(end.Name, "/etcd/team", sdk.PermAll)
				must(s.Range(ctx, get))
				var watch watchStream
				if name == "watch" {
					watch = s.watchAs(ctx, "/team")
				}
				end.Do = access.ChangeAccount
				s.manage(end)
				must(s.Put(writer, &pb.PutRequest{Key: get.Key}))
				if end.NoPassword && name == "range" {
					test.want = codes.Unauthenticated
				} else if end.NoPassword {
					test.want = codes.Unavailable
				}
				expect(t, end.Name, status.Code(test.call(ctx, watch)), test.want)
			}
		}
	})
}

// No key changes here, so only the accounts show that the rights are old.
func TestNoReadPassesAfterTheLoginsAreEnabled(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		node := openNode(t)
		late := newTeller(t, serve(t, lateNews{node}, nil).conn)
		late.must("x: put /app")
		late.expect("x: get /app", "1")
		withUsers(t, serve(t, node, nil))
		late.expect("x: get /app", "user name is empty")
	})
}

func TestParentsAboveTheRightsObeyTheACL(t *testing.T) {
	withShared(t, func(t *testing.T, s shared) {
		operator := openSession(t, s.node, sdk.Super)
		s.manage(access.Request{Do: access.AddSpace, Name: "team", Path: "/etcd/team"})
		s.user("ann", "/etcd/team", sdk.PermAll)
		for _, base := range []string{"", "/team"} {
			for folder, perms := range map[string]sdk.Perm{"/open": sdk.PermAll, "/closed": sdk.PermRead} {
				key, path := base+folder+"/a/b/k", "/etcd"+base+folder
				must(operator.Do(t.Context(), sdk.Op{Kind: sdk.OpPut, Path: path}))
				must(operator.Do(t.Context(), sdk.Op{Kind: sdk.OpSetACL, Path: path, Version: -1, ACL: []sdk.ACL{{Perms: perms, Identity: sdk.Anyone}}}))
				limited := s.token("ann", &access.Limit{Grants: grantsOn("/etcd"+key, sdk.PermCreate|sdk.PermWrite)})
				put := errOf(s.Put(limited, &pb.PutRequest{Key: []byte(key)}))
				parent := errOf(operator.Do(t.Context(), sdk.Op{Kind: sdk.OpGetACL, Path: path + "/a"}))
				expect(t, "the put of "+key+" succeeds", put == nil, folder == "/open")
				expect(t, "the parents of "+key+" exist", parent == nil, folder == "/open")
			}
		}
	})
}

func TestOneAccountCannotTakeAllCallers(t *testing.T) {
	withShared(t, func(t *testing.T, s shared) {
		s.manage(access.Request{Do: access.AddSpace, Name: "etcd", Path: "/etcd"})
		ann, bob, get := s.user("ann", "/etcd", sdk.PermAll), s.user("bob", "/etcd", sdk.PermAll), &pb.RangeRequest{Key: []byte("/k")}
		ann, stop := context.WithCancel(ann)
		s.watchAs(ann, "/a")
		for range auth.MaxAccountCallers - 1 {
			s.watchAs(s.token("ann", nil), "/a")
		}
		another := s.token("ann", nil)
		expect(t, "one token more", status.Code(errOf(s.Range(another, get))), codes.ResourceExhausted)
		expectError(t, "another account", errOf(s.Range(bob, get)), nil)
		stop()
		synctest.Wait()
		expectError(t, "that token after a stream has ended", errOf(s.Range(another, get)), nil)
	})
}
