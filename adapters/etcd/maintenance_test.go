package etcd_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/adapters/etcd/snapshot"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/coretest"
	"github.com/grove-coordination/grove/core/replica/disk/disktest"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// This file runs on the virtual time of testing/synctest.

func (f *frontend) operate() pb.MaintenanceClient { return pb.NewMaintenanceClient(f.conn) }

func (f *frontend) status() *pb.StatusResponse {
	return must(f.operate().Status(f.t.Context(), new(pb.StatusRequest)))
}

// page returns the status and the text of a page of the port.
func (f *frontend) page(path string) (int, string) {
	transport := &http.Transport{DialContext: simtest.NetworkOf(f.t).DialContext, DisableKeepAlives: true}
	response := must((&http.Client{Transport: transport}).Get(f.url + path))
	defer response.Body.Close()
	return response.StatusCode, string(must(io.ReadAll(response.Body)))
}

// series returns the value of the one series that begins so.
func (f *frontend) series(begin string) float64 {
	_, text := f.page("/metrics")
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, begin) {
			return must(strconv.ParseFloat(strings.TrimSpace(line[strings.LastIndexByte(line, ' '):]), 64))
		}
	}
	f.t.Fatal("there is no series ", begin)
	return 0
}

func readSnapshot(stream grpc.ServerStreamingClient[pb.SnapshotResponse]) (file []byte, err error) {
	for {
		part, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return file, nil
		} else if err != nil {
			return nil, err
		}
		file = append(file, part.Blob...)
	}
}

func (f *frontend) save(ctx context.Context) ([]byte, error) {
	return readSnapshot(must(f.operate().Snapshot(ctx, new(pb.SnapshotRequest))))
}

// contentOf checks a file as etcd's tools do, and returns it in words.
func contentOf(t testing.TB, file []byte) string {
	t.Helper()
	covered := len(file) - sha256.Size
	if sum := sha256.Sum256(file[:covered]); covered%512 != 0 || !bytes.Equal(sum[:], file[covered:]) {
		t.Errorf("a file of %d bytes does not end with its checksum", len(file))
	}
	r := must(snapshot.NewReader(bytes.NewReader(file)))
	if r.Head.Root == "" {
		return "a whole backup"
	}
	all := []string{fmt.Sprint("revision ", r.Head.Revision)}
	for _, request := range r.Head.Users {
		all = append(all, fmt.Sprint(request.Do, " ", request.Name))
	}
	private := must(r.Keys(func(id, ttl int64) error {
		all = append(all, fmt.Sprintf("lease %d for %d", id, ttl))
		return nil
	}, func(k *sdk.Key) error {
		all = append(all, fmt.Sprintf("%s=%.8s@%d/%d/%d/%d", k.Key, k.Data, k.Created, k.Modified, k.Writes, k.Lease))
		return nil
	}))
	return fmt.Sprint(strings.Join(all, ", "), ", private ", private)
}

func TestHashOfTheKeys(t *testing.T) {
	withMembers(t, func(t *testing.T, m members, leader, follower, _ int) {
		f := m.at[leader]
		hash := func(at int, revision int64) (*pb.HashKVResponse, error) {
			return m.at[at].operate().HashKV(t.Context(), &pb.HashKVRequest{Revision: revision})
		}
		expect(t, "an empty store has a hash", must(hash(leader, 0)).Hash != 0, true)
		for i := range 11 { // more than a page
			fill := new(pb.TxnRequest)
			for k := range 100 {
				put := &pb.PutRequest{Key: fmt.Appendf(nil, "/%02d/%02d", i, k)}
				fill.Success = append(fill.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: put}})
			}
			must(f.Txn(t.Context(), fill))
		}
		before := must(hash(leader, 0))
		last := f.put("/10/99", "", 0)
		time.Sleep(time.Second)
		expect(t, "the revisions", fmt.Sprint(before.HashRevision, before.CompactRevision), fmt.Sprint(last-1, -1))
		expect(t, "a follower at that revision", must(hash(follower, last-1)).Hash, before.Hash)
		expect(t, "a follower at the newest", must(hash(follower, 0)).Hash, must(hash(leader, last)).Hash)
		expect(t, "a write of the last key changes it", must(hash(leader, 0)).Hash != before.Hash, true)
		must(f.Compact(t.Context(), &pb.CompactionRequest{Revision: last}))
		expectError(t, "a compacted revision", errOf(hash(leader, last-1)), rpctypes.ErrGRPCCompacted)
		expectError(t, "a future revision", errOf(hash(leader, last+1)), rpctypes.ErrGRPCFutureRev)

		next := f.put("/10/99", "", 0)
		must(f.Compact(t.Context(), &pb.CompactionRequest{Revision: next}))
		time.Sleep(time.Second)
		expect(t, "the compaction that a hash at the last one names", must(hash(follower, next)).CompactRevision, last)
		expect(t, "the one that the newest hash names", must(hash(follower, 0)).CompactRevision, next)
	})
}

func TestOnlyTheRootOfEtcdSavesItsUsersAlsoWithoutAMajority(t *testing.T) {
	withMembers(t, func(t *testing.T, m members, leader, follower, third int) {
		s := shared{frontend: m.at[leader]}
		users := pb.NewAuthClient(s.conn)
		must(users.RoleAdd(t.Context(), &pb.AuthRoleAddRequest{Name: "app"}))
		must(users.UserAdd(t.Context(), &pb.AuthUserAddRequest{Name: "root", Password: "secret"}))
		must(users.UserGrantRole(t.Context(), &pb.AuthUserGrantRoleRequest{User: "root", Role: "root"}))
		expect(t, "the file before auth enable", contentOf(t, must(s.save(t.Context()))), "revision 1, private false")
		must(users.AuthEnable(t.Context(), new(pb.AuthEnableRequest)))
		root := s.with(must(s.authenticate("root", "secret")))
		const want = "revision 1, add-role etcd/app, add-account etcd/root, enable-keys , private true"
		expect(t, "the file of root", contentOf(t, must(s.save(root))), want)
		m.stop(follower)
		m.stop(third)
		time.Sleep(10 * time.Second)
		expect(t, "the same without a majority", contentOf(t, must(s.save(root))), want)
	})
}

func TestSnapshotHasNoMoreThanItsCallerMayRead(t *testing.T) {
	withOpenRoot(t, func(t *testing.T, s shared) {
		must(openSession(t, s.node).Do(t.Context(), sdk.Op{Kind: sdk.OpPut, Path: "/other", Data: []byte("confidential")}))
		must(s.LeaseGrant(t.Context(), &pb.LeaseGrantRequest{ID: 7, TTL: 3600}))
		s.put("/a/b", "1", 0)
		s.put("/a/b", "2", 7)
		s.put("c", "", 0)
		const keys = "revision 4, lease 7 for 3600000, c=@4/4/1/0, /a/b=2@2/3/2/7, private "
		file := must(s.save(t.Context()))
		expect(t, "the file of a client without a login", contentOf(t, file), keys+"false")
		expect(t, "it has another node", bytes.Contains(file, []byte("confidential")), false)

		s.manage(access.Request{Do: access.AddSpace, Name: "etcd", Path: "/etcd"})
		expect(t, "the file of an account", contentOf(t, must(s.save(s.user("plain", "/etcd", sdk.PermAll)))), strings.Replace(keys+"true", ", ", ", add-space etcd, ", 1))
		for _, count := range s.node.OperatorRequests() {
			expect(t, "refused requests of the kind "+count.Operation, count.Failed, 0)
		}
		s.manage(access.Request{Do: access.AddRole, Name: "saves", Rights: []access.Right{access.RightBackup}, Grants: grantsOn("/etcd", sdk.PermAll)})
		s.manage(access.Request{Do: access.AddAccount, Name: "saver", Password: secret, Roles: []string{"saves"}})
		expect(t, "the file of an account with the right backup", contentOf(t, must(s.save(s.with(must(s.authenticate("saver", "secret")))))), "a whole backup")

		expectError(t, "a client without a login", errOf(s.save(t.Context())), rpctypes.ErrGRPCUserEmpty)
		expectError(t, "an account that may only write", errOf(s.save(s.user("blind", "/etcd", sdk.PermWrite))), rpctypes.ErrGRPCPermissionDenied)
		part := s.user("part", "/etcd/a", sdk.PermAll)
		expectError(t, "an account that may not read all keys", errOf(s.save(part)), rpctypes.ErrGRPCPermissionDenied)
		expectError(t, "its hash", errOf(s.operate().HashKV(part, new(pb.HashKVRequest))), rpctypes.ErrGRPCPermissionDenied)
		expectError(t, "its move", errOf(s.operate().MoveLeader(part, new(pb.MoveLeaderRequest))), rpctypes.ErrGRPCPermissionDenied)
	})
}

func TestSlowReadersOfSnapshots(t *testing.T) {
	withOpenRoot(t, func(t *testing.T, s shared) {
		value := strings.Repeat("x", 1<<20)
		for i := range 24 { // more than gRPC's windows hold
			s.put(fmt.Sprintf("/%02d", i), value, 0)
		}
		want := contentOf(t, must(s.save(t.Context())))
		slow := must(s.operate().Snapshot(t.Context(), new(pb.SnapshotRequest)))
		file := must(slow.Recv()).Blob
		must(s.DeleteRange(t.Context(), &pb.DeleteRangeRequest{Key: []byte("/23")}))
		must(s.Compact(t.Context(), &pb.CompactionRequest{Revision: s.put("/22", "later", 0)}))
		for part, err := slow.Recv(); !errors.Is(err, io.EOF); part, err = slow.Recv() {
			file = append(file, must(part, err).Blob...)
			time.Sleep(100 * time.Millisecond)
		}
		expect(t, "the file of a reader that took over a minute", contentOf(t, file), want)

		var stalled grpc.ServerStreamingClient[pb.SnapshotResponse]
		for range 4 {
			stalled = must(s.operate().Snapshot(t.Context(), new(pb.SnapshotRequest)))
			must(stalled.Recv())
		}
		expect(t, "a fifth reader", status.Code(errOf(s.save(t.Context()))), codes.ResourceExhausted)
		time.Sleep(31 * time.Second)
		expectError(t, "a reader after the others have stalled", errOf(s.save(t.Context())), nil)
		expect(t, "one of those fails", errOf(readSnapshot(stalled)) != nil, true)
	})
}

// members are the frontends of a cluster of three.
type members struct {
	*coretest.Cluster
	at []*frontend
}

func withMembers(t *testing.T, story func(t *testing.T, m members, leader, follower, third int)) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		m := members{Cluster: coretest.Open(t, 1, 3)}
		t.Cleanup(m.Close)
		if err := m.Serve(t.Context()); err != nil {
			t.Fatal(err)
		}
		for i := range m.Size() {
			m.at = append(m.at, serve(t, m.Node(i), nil))
		}
		time.Sleep(time.Second)
		leader := slices.IndexFunc(m.at, func(f *frontend) bool { s := f.status(); return s.Leader == s.Header.MemberId })
		story(t, m, leader, (leader+1)%3, (leader+2)%3)
	})
}

func (m members) id(i int) uint64 { return m.at[i].status().Header.MemberId }

func (m members) stop(i int) {
	m.at[i].stop()
	m.Stop(i)
}

func TestMoveLeader(t *testing.T) {
	withMembers(t, func(t *testing.T, m members, leader, follower, third int) {
		move := func(from int, to uint64) error {
			return errOf(m.at[from].operate().MoveLeader(t.Context(), &pb.MoveLeaderRequest{TargetID: to}))
		}
		const changes = "etcd_server_leader_changes_seen_total"
		before, gone := m.at[leader].series(changes), m.id(follower)
		expectError(t, "at a follower", move(follower, m.id(third)), rpctypes.ErrGRPCNotLeader)
		expectError(t, "to a stranger", move(leader, 1), rpctypes.ErrGRPCBadLeaderTransferee)
		expectError(t, "to the leader", move(leader, m.id(leader)), nil)
		expectError(t, "to a follower", move(leader, m.id(third)), nil)
		expect(t, "the next leader", m.at[leader].status().Leader, m.id(third))
		expect(t, changes, m.at[leader].series(changes), before+1)

		m.stop(follower)
		term := m.at[third].status().RaftTerm
		expect(t, "to a member that is down", strings.Contains(fmt.Sprint(move(third, gone)), "does not answer"), true)
		observer := must(m.Join())
		time.Sleep(time.Second)
		listed := must(pb.NewClusterClient(m.at[third].conn).MemberList(t.Context(), new(pb.MemberListRequest))).Members[observer]
		expect(t, "a member that has never served", fmt.Sprintf("%q %v %v", listed.Name, listed.ClientURLs, listed.IsLearner), `"" [] true`)
		expectError(t, "to an observer", move(third, listed.ID), rpctypes.ErrGRPCBadLeaderTransferee)
		expect(t, "the term after these failures", m.at[third].status().RaftTerm, term)
	})
}

func TestMetricsAndSnapshotOfAClusterThatLosesItsMajority(t *testing.T) {
	withMembers(t, func(t *testing.T, m members, leader, follower, third int) {
		f, to := m.at[leader], fmt.Sprintf(`{To="%x"}`, m.id(follower))
		const put = `grpc_method="Put",grpc_service="etcdserverpb.KV",grpc_type="unary"`
		sent, received := "etcd_network_peer_sent_bytes_total"+to, fmt.Sprintf(`etcd_network_peer_received_bytes_total{From="%x"}`, m.id(leader))
		rise := func(f *frontend, name string, least, most float64) func() {
			before := f.series(name)
			return func() {
				if got := f.series(name) - before; got < least || got > most {
					t.Errorf("%s has risen by %v, want %v to %v", name, got, least, most)
				}
			}
		}
		checks := []func(){
			rise(f, "grpc_server_started_total{"+put, 3, 3), rise(f, `grpc_server_handled_total{grpc_code="OK",`+put, 2, 2),
			rise(f, `grpc_server_handled_total{grpc_code="NotFound",`+put, 1, 1), rise(f, "grpc_server_handling_seconds_count{"+put, 3, 3),
			rise(f, sent, 200_000, 900_000), rise(m.at[follower], received, 200_000, 900_000),
			rise(f, "etcd_network_client_grpc_received_bytes_total", 200_000, 210_000), rise(f, "etcd_mvcc_db_total_size_in_bytes", 200_000, 210_000),
			rise(f, "etcd_disk_wal_fsync_duration_seconds_count", 2, 100), rise(f, "etcd_server_proposals_applied_total", 2, 100),
			rise(f, "etcd_network_peer_round_trip_time_seconds_count"+to, 1, 1000), rise(f, "etcd_network_peer_sent_failures_total"+to, 0, 0),
		}
		must(f.LeaseGrant(t.Context(), &pb.LeaseGrantRequest{ID: 7, TTL: 60}))
		f.put("/a", strings.Repeat("a", 100_000), 0)
		f.put("/b", strings.Repeat("b", 100_000), 7)
		expectError(t, "a put", errOf(f.Put(t.Context(), &pb.PutRequest{Key: []byte("/c"), Lease: 8})), rpctypes.ErrGRPCLeaseNotFound)
		time.Sleep(time.Second)
		for _, check := range checks {
			check()
		}
		const keys = "revision 3, lease 7 for 60000, /a=aaaaaaaa@2/2/1/0, /b=bbbbbbbb@3/3/1/7, private false"
		expect(t, "the snapshot of a follower", contentOf(t, must(m.at[follower].save(t.Context()))), keys)

		checks = []func(){rise(f, "etcd_network_peer_sent_failures_total"+to, 1, 1e6), rise(f, "etcd_server_proposals_failed_total", 1, 100)}
		m.at[follower].stop()
		m.at[third].stop()
		m.Crash(follower)
		m.Crash(third)
		expect(t, "a put without a majority fails", errOf(f.Put(t.Context(), &pb.PutRequest{Key: []byte("/c")})) != nil, true)
		time.Sleep(5 * time.Second)
		for _, check := range checks {
			check()
		}
		expect(t, "has_leader", f.series("etcd_server_has_leader"), 0)
		expect(t, "pending", f.series("etcd_server_proposals_pending"), 0)
		expect(t, "the status", fmt.Sprint(f.status().Leader, " ", f.status().Errors[0]), "0 etcdserver: no leader")
		expect(t, "the snapshot without a majority", contentOf(t, must(f.save(t.Context()))), keys)
	})
}

// differing is a member whose data differs from that of the others.
type differing struct{ *core.Node }

func (d differing) Measure(ctx context.Context) (sdk.Measures, error) {
	m, err := d.Node.Measure(ctx)
	m.Differs = true
	return m, err
}

func TestAlarmsLastAsLongAsTheirCause(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		var capacity atomic.Int64
		capacity.Store(64 << 20)
		node := must(core.Open(core.Config{
			ID: "n1", Dir: t.TempDir(), PeerListener: simtest.Listen(t), Disk: disktest.New(), SegmentSize: 1 << 20,
			Memory: func(int64) core.MemoryBudget {
				return core.MemoryBudget{Limit: 1 << 30, Capacity: capacity.Load(), Steady: capacity.Load()}
			},
		}))
		t.Cleanup(func() { _ = node.Close() })
		f := serve(t, node, nil)
		alarms := func(f *frontend) (kinds string) {
			for _, a := range must(f.operate().Alarm(t.Context(), new(pb.AlarmRequest))).Alarms {
				expect(t, "the member of an alarm", a.MemberID, f.status().Header.MemberId)
				kinds += a.Alarm.String()
			}
			return kinds
		}
		disarm := func() (*pb.AlarmResponse, error) {
			return f.operate().Alarm(t.Context(), &pb.AlarmRequest{Action: pb.AlarmRequest_DEACTIVATE, Alarm: pb.AlarmType_NOSPACE})
		}
		codeOf := func(f *frontend, path string) int { code, _ := f.page(path); return code }
		if s := f.status(); s.DbSize <= 0 || s.DbSizeQuota <= s.DbSize || s.DbSizeQuota > s.DbSize+capacity.Load() {
			t.Errorf("an empty store has the size %d of %d", s.DbSize, s.DbSizeQuota)
		}
		f.put("/a", strings.Repeat("a", 1<<20), 0)
		expect(t, "the alarms of a store with room", alarms(f), "")

		capacity.Store(1 << 20)
		await(t, "the store is full", func() bool { return alarms(f) == "NOSPACE" })
		expect(t, "the quota", f.status().DbSizeQuota, f.status().DbSize)
		expect(t, "the error", strings.Contains(f.status().Errors[0], "alarm:NOSPACE"), true)
		expect(t, "the probes", fmt.Sprint(codeOf(f, "/health"), codeOf(f, "/health?exclude=NOSPACE"), codeOf(f, "/readyz")), "503 200 200")
		expect(t, "a disarm of a full store", status.Code(errOf(disarm())), codes.FailedPrecondition)
		time.AfterFunc(time.Second, func() { capacity.Store(64 << 20) })
		expect(t, "the alarms that end during a disarm", len(must(disarm()).Alarms), 1)
		f.put("/b", "", 0)

		f = serve(t, differing{node}, nil)
		expect(t, "the alarms of a member with other data", alarms(f), "CORRUPT")
		expect(t, "its probes", fmt.Sprint(codeOf(f, "/health"), codeOf(f, "/readyz"), codeOf(f, "/livez")), "503 503 200")
	})
}
