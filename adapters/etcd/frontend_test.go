package etcd_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/adapters/etcd"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

func putOp(key, value string) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(key), Value: []byte(value)}}}
}

func TestNoIncrementIsLostBetweenMembers(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		node := openNode(t)
		frontends := []*frontend{serve(t, node, nil), serve(t, node, nil)}
		frontends[0].put("/n", "0", 0)
		var clients sync.WaitGroup
		for i := range 8 {
			clients.Go(func() {
				for f, done := frontends[i%2], 0; done < 10; {
					kv := must(f.Range(t.Context(), &pb.RangeRequest{Key: []byte("/n"), Serializable: true})).Kvs[0]
					same := &pb.Compare{Key: kv.Key, Target: pb.Compare_MOD, TargetUnion: &pb.Compare_ModRevision{ModRevision: kv.ModRevision}}
					next := putOp("/n", strconv.Itoa(must(strconv.Atoi(string(kv.Value)))+1))
					if must(f.Txn(t.Context(), &pb.TxnRequest{Compare: []*pb.Compare{same}, Success: []*pb.RequestOp{next}})).Succeeded {
						done++
					}
				}
			})
		}
		clients.Wait()
		expect(t, "the counter", frontends[1].all(0), "/n=80@2/82/81")
	})
}

func TestACompactionHoldsAtEveryMemberAndAfterARestart(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		node := openNode(t)
		first, second := serve(t, node, nil), serve(t, node, nil)
		first.put("/a", "1", 0)
		first.put("/a", "2", 0)
		first.put("/a", "3", 0)
		must(first.Compact(t.Context(), &pb.CompactionRequest{Revision: 3}))
		first.stop()
		for _, f := range []*frontend{second, serve(t, node, nil)} {
			_, err := f.Range(t.Context(), &pb.RangeRequest{Key: []byte("/a"), Revision: 2})
			expect(t, "a read before it", errors.Is(err, rpctypes.ErrGRPCCompacted), true)
			expect(t, "a read at it", f.all(3), "/a=2@2/3/2")
			expect(t, "a watch before it", fmt.Sprint(f.watch(2).until(4)), "[compacted at 3]")
			expect(t, "a watch at it", fmt.Sprint(f.watch(3).until(4)), "[/a=2@2/3/2< /a=3@2/4/3</a=2@2/3/2]")
			_, err = f.Compact(t.Context(), &pb.CompactionRequest{Revision: 3})
			expect(t, "the same compaction", errors.Is(err, rpctypes.ErrGRPCCompacted), true)
		}
	})
}

func TestSeveralWritesOfAZooKeeperClientToOneKeyAreOneEvent(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		node := openNode(t)
		f := serve(t, node, nil)
		put := func(path, data string) sdk.Op { return sdk.Op{Kind: sdk.OpPut, Path: path, Data: []byte(data)} }
		must(openSession(t, node).Do(t.Context(), sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{
			put("/etcd/a", "1"), put("/etcd/brief", ""), put("/etcd/a", "2"), {Kind: sdk.OpDeleteTree, Path: "/etcd/brief"}, put("/etcd/%41", "no key"),
		}}))
		expect(t, "the events", fmt.Sprint(f.watch(1).until(2)), "[/a=2@2/2/2<]")
	})
}

func TestDeletedKeysLeaveNoNodes(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		node := openNode(t)
		f := serve(t, node, nil)
		for _, key := range []string{"/1", "/1/status", "/2", "/2/status"} {
			f.put(key, "", 0)
		}
		for _, keys := range []*pb.DeleteRangeRequest{{Key: []byte("/1")}, {Key: []byte("/1/status")}, {Key: []byte("/2"), RangeEnd: []byte("/3")}} {
			must(f.DeleteRange(t.Context(), keys))
		}
		expect(t, "the nodes", fmt.Sprint(must(openSession(t, node).Do(t.Context(), sdk.Op{Kind: sdk.OpGetChildren, Path: "/etcd"})).Children), "[]")
	})
}

// installRule stores a rule that refuses every write of one kind below the root.
func installRule(t *testing.T, node *core.Node, kind string) {
	super := openSession(t, node, sdk.Super)
	for _, path := range []string{sdk.GroveRoot, sdk.GroveRoot + "/validators"} {
		_, _ = super.Do(t.Context(), sdk.Op{Kind: sdk.OpCreate, Path: path, ACL: sdk.OpenACL()}) // it may exist
	}
	rule := `{"paths":["/etcd/*/**"],"kinds":["` + kind + `"],"cel":"false","message":"no ` + kind + `"}`
	must(super.Do(t.Context(), sdk.Op{Kind: sdk.OpCreate, Path: sdk.GroveRoot + "/validators/r", Data: []byte(rule), ACL: sdk.OpenACL()}))
}

func TestTheLoserOfARaceIsNotJudgedForItsWrite(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		node := openNode(t)
		f := serve(t, node, nil)
		installRule(t, node, "set")
		for round := range 10 {
			var clients sync.WaitGroup
			for key := range slices.Values(slices.Repeat([]string{fmt.Sprint("/", round)}, 4)) {
				clients.Go(func() {
					absent := &pb.Compare{Key: []byte(key), Target: pb.Compare_CREATE}
					_, err := f.Txn(t.Context(), &pb.TxnRequest{Compare: []*pb.Compare{absent}, Success: []*pb.RequestOp{putOp(key, "")}})
					expect(t, "the error of a create", err, nil)
				})
			}
			clients.Wait()
		}
		_, err := f.Put(t.Context(), &pb.PutRequest{Key: []byte("/0"), IgnoreLease: true})
		expect(t, "the error of a set", status.Convert(err).Message(), "refused by r: /etcd/0: no set")
	})
}

func TestRulesSeeTheDeleteOfAKeyWithChildrenAsADelete(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		for kind, want := range map[string]string{"set": "", "delete": "refused by r: /etcd/a: no delete"} {
			node := openNode(t)
			f := serve(t, node, nil)
			f.put("/a", "", 0)
			installRule(t, node, kind)
			remove := &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: []byte("/a")}}}
			_, err := f.Txn(t.Context(), &pb.TxnRequest{Success: []*pb.RequestOp{remove, putOp("/a/b", "")}})
			expect(t, "the error with a rule for "+kind, status.Convert(err).Message(), want)
		}
	})
}

func TestLimitsGiveEtcdsErrors(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		f, ctx := serve(t, openNode(t), nil), t.Context()
		errorOf := func(_ any, err error) error { return err }
		for want, err := range map[error]error{
			rpctypes.ErrGRPCRequestTooLarge:  errorOf(f.Put(ctx, &pb.PutRequest{Key: []byte("a"), Value: make([]byte, 1536<<10)})),
			rpctypes.ErrGRPCTooManyOps:       errorOf(f.Txn(ctx, &pb.TxnRequest{Success: slices.Repeat([]*pb.RequestOp{putOp("a", "")}, 129)})),
			rpctypes.ErrGRPCDuplicateKey:     errorOf(f.Txn(ctx, &pb.TxnRequest{Failure: []*pb.RequestOp{putOp("a", ""), putOp("a", "")}})),
			rpctypes.ErrGRPCLeaseTTLTooLarge: errorOf(f.LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: 1 << 40})),
			rpctypes.ErrGRPCLeaseExist:       errorOf(f.LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: f.grant()})),
			rpctypes.ErrGRPCLeaseNotFound:    errorOf(f.Put(ctx, &pb.PutRequest{Key: []byte("a"), Lease: 7})),
			rpctypes.ErrGRPCKeyNotFound:      errorOf(f.Put(ctx, &pb.PutRequest{Key: []byte("a"), IgnoreValue: true})),
			rpctypes.ErrGRPCAuthNotEnabled:   errorOf(pb.NewAuthClient(f.conn).Authenticate(ctx, new(pb.AuthenticateRequest))),
			rpctypes.ErrGRPCFutureRev:        errorOf(f.Range(ctx, &pb.RangeRequest{Key: []byte("a"), Revision: 2})),
		} {
			expect(t, "the error", fmt.Sprint(err), want.Error())
		}
		expect(t, "the keys", f.all(0), "")
	})
}

func TestPrivateKeysAreHiddenFromOtherClients(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		node := openNode(t)
		serve(t, node, map[string]any{"root": "/secrets", "private": true})
		must(openSession(t, node, etcd.Identity).Do(t.Context(), sdk.Op{Kind: sdk.OpPut, Path: "/secrets/db/password"}))
		_, err := openSession(t, node).Do(t.Context(), sdk.Op{Kind: sdk.OpGetData, Path: "/secrets/db/password"})
		expect(t, "an anonymous read", err, error(sdk.CodeNoAuth))

		admin := openSession(t, node, sdk.Super)
		must(admin.Do(t.Context(), sdk.Op{Kind: sdk.OpCreate, Path: "/secrets/app", Data: []byte("x"), ACL: sdk.OpenACL()}))
		_, err = openSession(t, node).Do(t.Context(), sdk.Op{Kind: sdk.OpGetData, Path: "/secrets/app"})
		expect(t, "an anonymous read of a node that was created with the default ACL", err, error(sdk.CodeNoAuth))

		serve(t, node, nil).stop()
		late := serve(t, node, map[string]any{"private": true})
		await(t, "a warning about the open root", func() bool { return strings.Contains(late.Warning(), "everybody may read /etcd") })
	})
}

func TestTheFrontendWorksBelowAClosedRoot(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		node := openNode(t)
		super, closed := openSession(t, node, sdk.Super), []sdk.ACL{{Perms: sdk.PermRead, Identity: sdk.Anyone}}
		await(t, "the root is closed", func() bool {
			_, err := super.Do(t.Context(), sdk.Op{Kind: sdk.OpSetACL, Path: "/", ACL: closed, Version: sdk.AnyVersion})
			return err == nil
		})
		f := serve(t, node, nil)
		expectError(t, "a put without a login", errOf(f.Put(t.Context(), &pb.PutRequest{Key: []byte("/a")})), rpctypes.ErrGRPCPermissionDenied)
		must(openSession(t, node, etcd.Identity).Do(t.Context(), sdk.Op{Kind: sdk.OpPut, Path: "/etcd/a", Data: []byte("1")}))
		expect(t, "a read without a login", f.all(0), "/a=1@2/2/1")
		acl := must(super.Do(t.Context(), sdk.Op{Kind: sdk.OpGetACL, Path: "/etcd/a"})).ACL
		expect(t, "the ACL of a key", fmt.Sprint(acl), fmt.Sprint(append(closed, sdk.ACL{Perms: sdk.PermAll, Identity: etcd.Identity})))
	})
}

func TestDeletingTheRootStartsAnotherStore(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		node := openNode(t)
		f := serve(t, node, nil)
		f.put("/a", "1", 0)
		old, stream := must(f.Range(t.Context(), &pb.RangeRequest{Key: allKeys})).Header, f.watch(0)
		must(openSession(t, node).Do(t.Context(), sdk.Op{Kind: sdk.OpDeleteTree, Path: "/etcd"}))
		if response, err := stream.Recv(); err == nil {
			t.Errorf("the watch continues with %v", response)
		}
		await(t, "an empty store with another id", func() bool {
			now, err := f.Range(t.Context(), &pb.RangeRequest{Key: allKeys})
			return err == nil && now.Header.Revision == 1 && now.Header.ClusterId != old.ClusterId
		})
	})
}

func TestALockHasOneHolder(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		node := openNode(t)
		frontends := []*frontend{serve(t, node, nil), serve(t, node, nil)}
		var holders atomic.Int32
		var clients sync.WaitGroup
		for i := range 6 {
			clients.Go(func() {
				f := frontends[i%2]
				locks, lease := v3lockpb.NewLockClient(f.conn), f.grant()
				for range 3 {
					held := must(locks.Lock(t.Context(), &v3lockpb.LockRequest{Name: []byte("/lock"), Lease: lease}))
					expect(t, "holders", holders.Add(1), 1)
					f.put("/work", "", 0)
					holders.Add(-1)
					must(locks.Unlock(t.Context(), &v3lockpb.UnlockRequest{Key: held.Key}))
				}
			})
		}
		clients.Wait()
	})
}

func TestAnElectionPassesOverCandidatesWhoAreGone(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		f, ctx, name := serve(t, openNode(t), nil), t.Context(), []byte("/election")
		elections := v3electionpb.NewElectionClient(f.conn)
		campaign := func(ctx context.Context, value string, lease int64) <-chan error {
			ended := make(chan error, 1)
			go func() {
				_, err := elections.Campaign(ctx, &v3electionpb.CampaignRequest{Name: name, Lease: lease, Value: []byte(value)})
				ended <- err
			}()
			await(t, "the candidate has a key", func() bool { return strings.Contains(f.all(0), "="+value) })
			return ended
		}
		first := must(elections.Campaign(ctx, &v3electionpb.CampaignRequest{Name: name, Lease: f.grant(), Value: []byte("first")})).Leader
		observer := must(elections.Observe(ctx, &v3electionpb.LeaderRequest{Name: name}))
		expect(t, "the leader", string(must(observer.Recv()).Kv.Value), "first")

		impatient, giveUp := context.WithCancel(ctx)
		lease := f.grant()
		gaveUp, expired, last := campaign(impatient, "impatient", f.grant()), campaign(ctx, "expired", lease), campaign(ctx, "last", f.grant())
		giveUp()
		expect(t, "the candidate who gave up", status.Code(<-gaveUp), codes.Canceled)
		await(t, "its key is gone", func() bool { return !strings.Contains(f.all(0), "impatient") })
		must(f.LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: lease}))
		expect(t, "the candidate without a lease", status.Convert(<-expired).Message(), "mutex: session is expired")

		must(elections.Proclaim(ctx, &v3electionpb.ProclaimRequest{Leader: first, Value: []byte("news")}))
		must(elections.Resign(ctx, &v3electionpb.ResignRequest{Leader: first}))
		expect(t, "the last candidate", <-last, nil)
		expect(t, "the next leaders", string(must(observer.Recv()).Kv.Value)+" "+string(must(observer.Recv()).Kv.Value), "news last")
		_, err := elections.Proclaim(ctx, &v3electionpb.ProclaimRequest{Leader: first})
		expect(t, "the former leader", status.Convert(err).Message(), "election: not leader")
	})
}

func TestTheGatewaySpeaksJSON(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		f, client := serve(t, openNode(t), nil), &http.Client{Transport: &http.Transport{DialContext: simtest.NetworkOf(t).DialContext}}
		defer client.CloseIdleConnections()
		post := func(path, body string) *http.Response {
			response := must(client.Post(f.url+path, "application/json", strings.NewReader(body)))
			t.Cleanup(func() { _ = response.Body.Close() })
			return response
		}
		for _, step := range []struct {
			path, body string
			status     int
			want       string
		}{
			{"/v3/lease/grant", `{"ID": "5", "TTL": 3600}`, 200, `"ID":"5","TTL":"3600"}`},
			{"/v3/kv/put", `{"key": "YQ==", "value": "MQ==", "lease": 5, "unknown": true}`, 200, `"revision":"2"`},
			{"/v3beta/kv/range", `{"key": "YQ=="}`, 200, `"kvs":[{"key":"YQ==","create_revision":"2","mod_revision":"2","version":"1","value":"MQ==","lease":"5"}]`},
			{"/v3/lease/keepalive", `{"ID": 5}`, 200, `"ID":"5","TTL":"3600"}}`},
			{"/v3/kv/lease/revoke", `{"ID": 6}`, 404, `"code":5,"message":"etcdserver: requested lease not found"`},
			{"/v3/cluster/member/list", ``, 200, `"clientURLs":["` + f.url + `"]`},
			{"/v3/watch", `{"create_request": 1}`, 400, `"http_code":400,"http_status":"Bad Request"}}`},
			{"/v3/kv/put", `{"key": `, 400, `"code":3`},
			{"/v3/kv/put", `{"key": "` + strings.Repeat("A", 4<<20) + `"}`, 400, "request is too large"},
		} {
			response := post(step.path, step.body)
			if body := string(must(io.ReadAll(response.Body))); response.StatusCode != step.status || !strings.Contains(body, step.want) {
				t.Errorf("%s %.50s: %s %s", step.path, step.body, response.Status, body)
			}
		}
		lines := bufio.NewReader(post("/v3/watch", `{"create_request": {"key": "YQ=="}}`).Body)
		expect(t, "the watch is created", strings.Contains(must(lines.ReadString('\n')), `"created":true`), true)
		f.put("a", "2", 0)
		expect(t, "the event", strings.Contains(must(lines.ReadString('\n')), `"events":[{"kv":{"key":"YQ==",`), true)
	})
}

func TestTheDataOfAnotherRootCompactsNothing(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		node := openNode(t)
		f := serve(t, node, nil)
		f.put("/a", "1", 0)
		f.put("/a", "2", 0)
		imported := []byte(`{"czxid":1,"compacted":3}`)
		must(openSession(t, node).Do(t.Context(), sdk.Op{Kind: sdk.OpSetData, Path: "/etcd", Data: imported, Version: sdk.AnyVersion}))
		expect(t, "revision 2", f.all(2), "/a=1@2/2/1")
	})
}
