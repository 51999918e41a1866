package etcd_test

import (
	"context"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"

	"github.com/grove-coordination/grove/adapters/etcd"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

var onlyAnn = []sdk.ACL{{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: sdk.SchemeSASL, ID: "ann"}}}

// hide creates a key with an ACL, as a client of another port does, and returns its revision.
func (s shared) hide(key string, acl []sdk.ACL, lease int64) int64 {
	put := sdk.Op{Kind: sdk.OpPut, Path: "/etcd" + key, Data: []byte("secret"), ACL: acl, Lease: lease}
	must(openSession(s.t, s.node, sdk.Super).Do(s.t.Context(), put))
	return must(s.node.KeyStatus(s.t.Context(), "/etcd")).Revision
}

func TestACLsKeepKeysFromAClientWithoutALogin(t *testing.T) {
	withOpenRoot(t, func(t *testing.T, s shared) {
		ctx, denied, key, lease := t.Context(), rpctypes.ErrGRPCPermissionDenied, []byte("/team/k"), s.grant()
		s.put("/team/a", "open", 0)
		watch := s.watch(0)
		written := s.hide("/team/k", onlyAnn, lease)
		expect(t, "the open watcher", must(watch.Recv()).CancelReason, denied.Error())
		s.expectOfEveryRead("now", ctx, 0, denied)
		s.expectOfEveryRead("at a revision", ctx, written, denied)
		expect(t, "a new watcher", s.watchFrom(ctx, "/team/k", "", written).CancelReason, denied.Error())
		operator, name := pb.NewMaintenanceClient(s.conn), []byte("/team")
		for call, err := range map[string]error{
			"keys only": errOf(s.Range(ctx, &pb.RangeRequest{Key: allKeys, RangeEnd: allKeys, KeysOnly: true})),
			"count":     errOf(s.Range(ctx, &pb.RangeRequest{Key: key, CountOnly: true})),
			"compare":   errOf(s.Txn(ctx, &pb.TxnRequest{Compare: []*pb.Compare{{Key: key}}})),
			"put":       errOf(s.Put(ctx, &pb.PutRequest{Key: key, PrevKv: true})),
			"delete":    errOf(s.DeleteRange(ctx, &pb.DeleteRangeRequest{Key: key, PrevKv: true})),
			"lease":     errOf(s.LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: lease, Keys: true})),
			"lock":      errOf(v3lockpb.NewLockClient(s.conn).Lock(ctx, &v3lockpb.LockRequest{Name: name})),
			"leader":    errOf(v3electionpb.NewElectionClient(s.conn).Leader(ctx, &v3electionpb.LeaderRequest{Name: name})),
			"hash":      errOf(operator.HashKV(ctx, new(pb.HashKVRequest))),
			"snapshot":  errOf(must(operator.Snapshot(ctx, new(pb.SnapshotRequest))).Recv()),
			"new user":  errOf(pb.NewAuthClient(s.conn).UserAdd(ctx, &pb.AuthUserAddRequest{Name: "root", Password: "top"})),
		} {
			expectError(t, call, err, denied)
		}
		web := http.Client{Transport: &http.Transport{DialContext: simtest.NetworkOf(t).DialContext, DisableKeepAlives: true}}
		reply := must(web.Post(s.url+"/v3/kv/range", "application/json", strings.NewReader(`{"key": "L3RlYW0vaw=="}`)))
		defer reply.Body.Close()
		expect(t, "the JSON API", reply.StatusCode, http.StatusForbidden)
		expect(t, "the open key", string(must(s.Range(ctx, &pb.RangeRequest{Key: []byte("/team/a")})).Kvs[0].Value), "open")
	})
}

// The ACL of the parent lets everyone delete the key, and create it again.
func TestADeletedKeyKeepsItsACL(t *testing.T) {
	withOpenRoot(t, func(t *testing.T, s shared) {
		ctx, denied := t.Context(), rpctypes.ErrGRPCPermissionDenied
		s.put("/team/a", "open", 0)
		written := s.hide("/team/k", onlyAnn, 0)
		deleted := must(s.DeleteRange(ctx, &pb.DeleteRangeRequest{Key: []byte("/team/k")})).Header.Revision
		s.expectOfEveryRead("after the delete", ctx, written, denied)
		s.put("/team/k", "mine", 0)
		s.expectOfEveryRead("with a new key", ctx, written, denied)
		s.expectOfEveryRead("the new key", ctx, 0, nil)
		expect(t, "a watcher of the delete", s.watchFrom(ctx, "/team/", "/team0", deleted).CancelReason, denied.Error())
		expect(t, "a later watcher", len(s.watchFrom(ctx, "/team/k", "", deleted+1).Events), 1)
		expectError(t, "the hash", errOf(pb.NewMaintenanceClient(s.conn).HashKV(ctx, &pb.HashKVRequest{Revision: written})), denied)
		s.manage(access.Request{Do: access.AddAccount, Name: "ann", Password: secret})
		s.expectOfEveryRead("ann", s.with(must(s.authenticate("ann", "secret"))), written, nil)
	})
}

// The deleted key has the ACL of the root, and the new key is open.
func TestANewKeyDoesNotOpenTheRevisionsOfAPrivateRoot(t *testing.T) {
	withShared(t, func(t *testing.T, s shared) {
		s.hide("/team/a", nil, 0)
		written := s.hide("/team/k", nil, 0)
		must(openSession(t, s.node, sdk.Super).Do(t.Context(), sdk.Op{Kind: sdk.OpDeleteTree, Path: "/etcd/team", Version: sdk.AnyVersion}))
		created := s.hide("/team/k", nil, 0)
		s.setACL("/etcd/team", sdk.OpenACL())
		s.setACL("/etcd/team/k", sdk.OpenACL())
		s.expectOfEveryRead("the deleted key", t.Context(), written, rpctypes.ErrGRPCPermissionDenied)
		s.expectOfEveryRead("the new key", t.Context(), created, nil)
	})
}

func TestCountsTellNoNamesBelowAPrivateKey(t *testing.T) {
	withOpenRoot(t, func(t *testing.T, s shared) {
		s.hide("/team", onlyAnn, 0)
		s.hide("/team/k", nil, 0)
		count := &pb.RangeRequest{Key: []byte("/team/j"), RangeEnd: []byte("/z"), CountOnly: true}
		expectError(t, "a count", errOf(s.Range(t.Context(), count)), rpctypes.ErrGRPCPermissionDenied)
	})
}

func TestAnACLCanNameTheAddressOfAClient(t *testing.T) {
	withOpenRoot(t, func(t *testing.T, s shared) {
		s.put("/team/a", "open", 0)
		s.hide("/team/k", []sdk.ACL{{Perms: sdk.PermRead, Identity: sdk.Identity{Scheme: "ip", ID: "127.0.0.0/8"}}}, 0)
		s.expectOfEveryRead("a local client", t.Context(), 0, nil)
	})
}

func TestOnlyAnAdministratorAddsUsersToARootThatIsNotOpen(t *testing.T) {
	withOpenRoot(t, func(t *testing.T, s shared) {
		acl := []sdk.ACL{{Perms: sdk.PermRead, Identity: sdk.Anyone}, {Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: "sasl", ID: "etcd-frontend"}}}
		must(openSession(t, s.node, sdk.Super).Do(t.Context(), sdk.Op{Kind: sdk.OpSetACL, Path: "/etcd", ACL: acl, Version: sdk.AnyVersion}))
		s.manage(access.Request{Do: access.AddAccount, Name: "eve", Password: secret})
		s.manage(access.Request{Do: access.AddAccount, Name: "boss", Password: secret, Roles: []string{access.AdminRole}})
		users := newTeller(t, s.conn)
		users.must("eve: login secret", "boss: login secret")
		users.expect("x: user-add root top", "permission denied")
		users.expect("eve: user-add root top", "permission denied")
		users.must("boss: user-add root top", "boss: give root root")
		users.expect("x: enable", "permission denied")
	})
}

// The members know the certificate "listed" by its name. A port without that list also admits the certificate "other".
func TestACLsRestrictACertificateThatNoListNames(t *testing.T) {
	withLogins(t, func(t *testing.T, s shared, connect func(string) shared) {
		listed, ctx := connect("listed"), t.Context()
		listed.put("/team/a", "", 0)
		s.hide("/team/k", onlyAnn, 0)
		listed.expectOfEveryRead("the listed certificate", ctx, 0, nil)
		other := []sdk.Identity{{Scheme: "sasl", ID: "etcd-frontend"}, {Scheme: "x509", ID: "CN=other"}}
		err := s.node.CheckKeys(ctx, "/etcd", other, []sdk.KeyRead{{Span: sdk.KeySpan{Start: "/team/k"}}})
		expect(t, "another certificate", err, error(sdk.CodeNoAuth))
	})
}

var onlyEtcd = []sdk.ACL{{Perms: sdk.PermAll, Identity: etcd.Identity}}

func (s shared) setACL(path string, acl []sdk.ACL) {
	must(openSession(s.t, s.node, sdk.Super).Do(s.t.Context(), sdk.Op{Kind: sdk.OpSetACL, Path: path, ACL: acl, Version: sdk.AnyVersion}))
}

// expectShutOut checks that a client without a login and an account without roles cannot read or change the key /team/k,
// which has a lease.
func (s shared) expectShutOut(lease int64) {
	s.t.Helper()
	s.manage(access.Request{Do: access.AddAccount, Name: "bob", Password: secret})
	s.expectRefused("without a login", s.t.Context(), lease)
	s.expectRefused("bob", s.with(must(s.authenticate("bob", "secret"))), lease)
}

func (s shared) expectRefused(who string, ctx context.Context, lease int64) {
	s.t.Helper()
	denied, key := rpctypes.ErrGRPCPermissionDenied, []byte("/team/k")
	s.expectOfEveryRead(who, ctx, 0, denied)
	expect(s.t, who+": a watcher", s.watchFrom(ctx, "/team/k", "", 1).CancelReason, denied.Error())
	for call, err := range map[string]error{
		"put":     errOf(s.Put(ctx, &pb.PutRequest{Key: key})),
		"new key": errOf(s.Put(ctx, &pb.PutRequest{Key: []byte("/team/new/k"), Lease: lease})),
		"delete":  errOf(s.DeleteRange(ctx, &pb.DeleteRangeRequest{Key: key})),
		"unlock":  errOf(v3lockpb.NewLockClient(s.conn).Unlock(ctx, &v3lockpb.UnlockRequest{Key: key})),
		"revoke":  errOf(s.LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: lease})),
	} {
		expectError(s.t, who+": "+call, err, denied)
	}
}

func TestAPrivateRootShutsOutAClientWithoutARole(t *testing.T) {
	withShared(t, func(t *testing.T, s shared) {
		s.manage(access.Request{Do: access.AddAccount, Name: "ann", Password: secret, Roles: []string{access.AdminRole}})
		ann := s.with(must(s.authenticate("ann", "secret")))
		lease := must(openSession(t, s.node, etcd.Identity).Do(t.Context(), sdk.Op{Kind: sdk.OpGrantLease, TTL: 3600_000})).Attributes.Lease
		written := must(s.Put(ann, &pb.PutRequest{Key: []byte("/team/k"), Lease: lease})).Header.Revision
		s.expectShutOut(lease)
		expectError(t, "compact", errOf(s.Compact(t.Context(), &pb.CompactionRequest{Revision: written})), rpctypes.ErrGRPCPermissionDenied)
		expectError(t, "a renewal", errOf(s.renewal(lease)), rpctypes.ErrGRPCPermissionDenied)
		s.expectOfEveryRead("an administrator", ann, 0, nil)
		expect(t, "the warning", strings.Contains(s.Warning(), "grove setacl --recursive /etcd world:anyone:cdrwa"), true)

		for _, path := range []string{"/etcd", "/etcd/team", "/etcd/team/k", "/etcd/team/other"} {
			s.setACL(path, sdk.OpenACL())
		}
		s.expectOfEveryCall("after the cure", t.Context(), "/a", nil)
		expectError(t, "a renewal after the cure", errOf(s.renewal(lease)), nil)
		time.Sleep(time.Minute)
		expect(t, "the warning after the cure", strings.Contains(s.Warning(), "without a login"), false)
	})
}

func (s shared) renewal(lease int64) (*pb.LeaseKeepAliveResponse, error) {
	stream := must(s.LeaseKeepAlive(s.t.Context()))
	_ = stream.Send(&pb.LeaseKeepAliveRequest{ID: lease})
	return stream.Recv()
}

// The lease has the ACL that release 0.9.0 gives to the leases of clients without a login.
func TestPrivateKeysInAnOpenRootShutOutAClientWithoutARole(t *testing.T) {
	withOpenRoot(t, func(t *testing.T, s shared) {
		lease := must(openSession(t, s.node, etcd.Identity).Do(t.Context(), sdk.Op{Kind: sdk.OpGrantLease, TTL: 3600_000})).Attributes.Lease
		s.put("/open", "", lease)
		s.hide("/team", onlyEtcd, 0)
		s.hide("/team/k", onlyEtcd, lease)
		s.expectShutOut(lease)
		expectError(t, "a renewal", errOf(s.renewal(lease)), nil)
		restarted := serve(t, s.node, nil)
		await(t, "a warning", func() bool { return strings.Contains(restarted.Warning(), "clients without a login") })
	})
}

func TestALoginLosesNoPermissionOfAnOpenRoot(t *testing.T) {
	withOpenRoot(t, func(t *testing.T, s shared) {
		s.manage(access.Request{Do: access.AddAccount, Name: "bob", Password: secret})
		bob, lease := s.with(must(s.authenticate("bob", "secret"))), s.grant()
		for call, err := range s.everyCall(bob, "/team") {
			expectError(t, call, err, nil)
		}
		written := must(s.Put(bob, &pb.PutRequest{Key: []byte("/team/k"), Lease: lease})).Header.Revision
		expectError(t, "compact", errOf(s.Compact(bob, &pb.CompactionRequest{Revision: written})), nil)
	})
}

// countingChecks counts the calls of CheckKeys.
type countingChecks struct {
	*core.Node
	calls *atomic.Int64
}

func (h countingChecks) CheckKeys(ctx context.Context, root sdk.KeyRoot, who []sdk.Identity, reads []sdk.KeyRead) error {
	h.calls.Add(1)
	return h.Node.CheckKeys(ctx, root, who, reads)
}

func TestAWatcherOfPublicKeysLooksUpNoACL(t *testing.T) {
	withOpenRoot(t, func(t *testing.T, s shared) {
		checks := new(atomic.Int64)
		watch := serve(t, countingChecks{s.node, checks}, nil).watch(0)
		synctest.Wait()
		checks.Store(0)
		for range 3 {
			expect(t, "the events", len(watch.until(s.put("/team/k", "open", 0))), 1)
		}
		expect(t, "the checks", checks.Load(), 0)
		s.setACL("/etcd/team/k", onlyAnn)
		s.hide("/team/k", nil, 0)
		expect(t, "the watcher after a new ACL", must(watch.Recv()).CancelReason, rpctypes.ErrGRPCPermissionDenied.Error())
	})
}
