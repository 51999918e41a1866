//go:build slow && linux

package owners

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/grove-coordination/grove/sdk"
)

// request is a kind of request at one port. A new kind of request belongs into one of the lists below.
type request struct {
	name string
	send func(r *round, ctx context.Context, repetition int) error
}

// large are the requests that read or write many nodes at once.
var large = []request{
	{"ZooKeeper: multi", (*round).setSmall},
	{"ZooKeeper: multiRead", (*round).readAll},
	{"ZooKeeper: list with data", (*round).listWithData},
	{"ZooKeeper: watches of single nodes", (*round).watchNodes},
	{"HTTP: multi", func(r *round, ctx context.Context, _ int) error {
		return r.overHTTP(ctx, "POST", "multi", r.smallSets())
	}},
	{"HTTP: snapshot", reading("snapshot?path=")},
	{"HTTP: export", reading("export?format=json&path=")},
	{"HTTP: search", reading("search?data=missing&path=")},
	{"HTTP: watch from the start", (*round).watchPast},
	{"HTTP: copy", (*round).copyDir},
	{"HTTP: transactions", reading("transactions?limit=100&path=")},
	{"HTTP: dry run of a rollback", func(r *round, ctx context.Context, _ int) error {
		return r.overHTTP(ctx, "POST", "revert", object{"path": r.path(top), "to": r.began, "split": true, "dry_run": true})
	}},
	{"etcd: transaction of puts", (*round).putKeys},
	{"etcd: transaction of ranges", (*round).readRanges},
	{"etcd: range at an earlier revision", (*round).readPast},
	{"NATS: multi", asking("multi", (*round).smallSets)},
	{"NATS: list", asking("list", func(r *round) object { return object{"path": r.path(r.dir(0))} })},
	{"NATS: snapshot", asking("snapshot", func(r *round) object { return object{"path": r.path(top)} })},
	{"NATS: follow", asking("follow", func(*round) object { return object{"after": "0"} })},
}

// repeated are the requests whose traces could pile up.
var repeated = []request{
	{"ZooKeeper: set", (*round).set},
	{"ZooKeeper: setACL", (*round).setACL},
	{"ZooKeeper: create with an ACL, and delete", (*round).createAndDelete},
	{"HTTP: put", (*round).putOverHTTP},
	{"etcd: put", (*round).putKey},
	{"NATS: set", (*round).setOverNATS},
}

// deleting are the requests that delete many nodes at once.
var deleting = []request{
	{"ZooKeeper: delete a tree", (*round).deleteTree},
	{"ZooKeeper: end a session", (*round).endSession},
	{"HTTP: delete a tree", (*round).deleteOverHTTP},
	{"etcd: delete a range", (*round).deleteRange},
	{"etcd: revoke a lease", (*round).revokeLease},
	{"NATS: delete a tree", asking("delete", func(r *round) object { return object{"path": r.path(top), "recursive": true} })},
}

// repetitions returns how often a request must be sent to reach the volume of a shape. Small requests stop earlier.
func (q request) repetitions(s shape) int {
	payload, most := s.Value, 300
	if strings.Contains(q.name, "ACL") {
		payload, most = s.aclBytes(), 1500
	}
	return min(s.Volume/(s.pathBytes()+payload)+1, most)
}

func (r *round) setSmall(ctx context.Context, _ int) error {
	_, err := r.session.Multi(ctx, each(r.batch(16), func(i int) sdk.Op {
		return sdk.Op{Kind: sdk.OpSetData, Path: r.path(r.node(i)), Data: []byte("1"), Version: sdk.AnyVersion}
	})...)
	return err
}

func (r *round) set(ctx context.Context, i int) error {
	_, err := r.session.Set(ctx, r.path(r.node(i)), r.data, sdk.AnyVersion)
	return err
}

func (r *round) setACL(ctx context.Context, i int) error {
	_, err := r.session.SetACL(ctx, r.path(r.node(i/8*2)), r.acls[(i+1)%2], sdk.AnyVersion)
	return err
}

func (r *round) createAndDelete(ctx context.Context, i int) error {
	path := r.path(fmt.Sprint(top, "/brief", i))
	_, err := r.session.Multi(ctx, sdk.Op{Kind: sdk.OpCreate, Path: path, ACL: r.acls[i%2]},
		sdk.Op{Kind: sdk.OpDelete, Path: path, Version: sdk.AnyVersion})
	return err
}

func (r *round) readAll(ctx context.Context, _ int) error {
	ops := each(r.batch(16), func(i int) sdk.Op { return sdk.Op{Kind: sdk.OpGetData, Path: r.path(r.node(i))} })
	return r.do(ctx, sdk.Op{Kind: sdk.OpMultiRead, Ops: ops})
}

func (r *round) listWithData(ctx context.Context, i int) error {
	if _, _, err := r.session.Get(ctx, "/keeper/feature_flags"); err != nil { // enables the reads of ClickHouse
		return err
	}
	return r.do(ctx, sdk.Op{Kind: sdk.OpListWithData, Path: r.path(r.dir(i)), WithStats: true, WithData: true})
}

func (r *round) watchNodes(ctx context.Context, _ int) (err error) {
	for i := 0; i < min(r.Nodes, 100*r.Watchers) && err == nil; i++ {
		_, _, _, err = r.session.ExistsW(ctx, r.path(r.node(i)))
	}
	return err
}

func (r *round) deleteTree(ctx context.Context, _ int) error {
	return r.do(ctx, sdk.Op{Kind: sdk.OpDeleteTree, Path: r.path(top)})
}

// endSession replaces the nodes with ephemeral nodes of a new session, and closes that session.
func (r *round) endSession(ctx context.Context, _ int) error {
	session, err := r.dial(ctx)
	if err != nil {
		return err
	}
	defer session.Close()
	batch := max(requestBytes/(2*r.pathBytes()+r.Value+64), 1)
	for first := 0; first < r.Nodes && err == nil; first += batch {
		var ops []sdk.Op
		for i := first; i < min(first+batch, r.Nodes); i++ {
			ops = append(ops, sdk.Op{Kind: sdk.OpDelete, Path: r.path(r.node(i)), Version: sdk.AnyVersion},
				sdk.Op{Kind: sdk.OpCreate, Path: r.path(r.node(i)), Data: r.data, Mode: sdk.ModeEphemeral, ACL: sdk.OpenACL()})
		}
		_, err = session.Multi(ctx, ops...)
	}
	return err
}

func (r *round) do(ctx context.Context, op sdk.Op) error {
	_, err := r.session.Do(ctx, op)
	return err
}

type object map[string]any

func (o object) String() string {
	text, _ := json.Marshal(o) // it has only strings, numbers and lists
	return string(text)
}

func (r *round) smallSets() object {
	return object{"ops": each(r.batch(32), func(i int) object { return object{"op": "set", "path": r.path(r.node(i)), "data": "1"} })}
}

func (r *round) overHTTP(ctx context.Context, method, route string, body object) error {
	var text string
	if body != nil {
		text = body.String()
	}
	answer, err := r.open(ctx, method, r.api(route), text)
	if err != nil {
		return err
	}
	defer answer.Close()
	_, err = io.Copy(io.Discard, answer)
	return err
}

func reading(route string) func(*round, context.Context, int) error {
	return func(r *round, ctx context.Context, _ int) error {
		return r.overHTTP(ctx, "GET", route+r.path(top), nil)
	}
}

func (r *round) putOverHTTP(ctx context.Context, i int) error {
	return r.overHTTP(ctx, "PUT", "node", object{"path": r.path(r.node(i)), "data": string(r.data)})
}

// watchPast opens watches that begin in the change log, and never reads them.
func (r *round) watchPast(context.Context, int) (err error) {
	for i := 0; i < min(r.Watchers, 8) && err == nil; i++ {
		_, err = r.open(r.t.Context(), "GET", r.api(fmt.Sprint("watch?data=true&since=", r.began, "&pattern=", r.path("**"))), "")
	}
	return err
}

func (r *round) copyDir(ctx context.Context, _ int) error {
	return r.overHTTP(ctx, "POST", "copy", object{"from": r.path(r.dir(0)), "to": r.path(top + "/copy"), "allow_new_readers": true, "split": true})
}

func (r *round) deleteOverHTTP(ctx context.Context, _ int) error {
	return r.overHTTP(ctx, "DELETE", "node?recursive=true&path="+r.path(top), nil)
}

func (r *round) keys() pb.KVClient { return pb.NewKVClient(r.etcd[0]) }

func (r *round) allKeys() *pb.RangeRequest {
	return &pb.RangeRequest{Key: r.key(top + "/"), RangeEnd: r.key(top + "0")}
}

func (r *round) putKey(ctx context.Context, i int) error {
	_, err := r.keys().Put(r.forEtcd(ctx), &pb.PutRequest{Key: r.key(r.node(i)), Value: r.data, PrevKv: r.Previous})
	return err
}

// maxTxnOps is the default of etcd.max_txn_ops.
const maxTxnOps = 128

func (r *round) putKeys(ctx context.Context, _ int) error {
	_, err := r.keys().Txn(r.forEtcd(ctx), &pb.TxnRequest{Success: each(min(r.batch(16), r.Nodes, maxTxnOps), func(i int) *pb.RequestOp {
		put := &pb.PutRequest{Key: r.key(r.node(i)), Value: []byte("1"), PrevKv: r.Previous}
		return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: put}}
	})})
	return err
}

func (r *round) readRanges(ctx context.Context, _ int) error {
	_, err := r.keys().Txn(r.forEtcd(ctx), &pb.TxnRequest{Success: each(min(r.Ops, maxTxnOps), func(int) *pb.RequestOp {
		return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: r.allKeys()}}
	})})
	return err
}

func (r *round) readPast(ctx context.Context, _ int) error {
	put, err := r.keys().Put(r.forEtcd(ctx), &pb.PutRequest{Key: r.key(r.node(0))})
	if err != nil {
		return err
	}
	all := r.allKeys()
	all.Revision = put.Header.Revision - 1
	_, err = r.keys().Range(r.forEtcd(ctx), all)
	return err
}

func (r *round) deleteRange(ctx context.Context, _ int) error {
	all := r.allKeys()
	_, err := r.keys().DeleteRange(r.forEtcd(ctx), &pb.DeleteRangeRequest{Key: all.Key, RangeEnd: all.RangeEnd, PrevKv: r.Previous})
	return err
}

// revokeLease attaches as many nodes to a lease as the member allows, and revokes it.
func (r *round) revokeLease(ctx context.Context, _ int) error {
	leases := pb.NewLeaseClient(r.etcd[0])
	lease, err := leases.LeaseGrant(r.forEtcd(ctx), &pb.LeaseGrantRequest{TTL: 600})
	if err != nil {
		return err
	}
	_, attached := r.putAll(ctx, lease.ID)
	_, err = leases.LeaseRevoke(r.forEtcd(ctx), &pb.LeaseRevokeRequest{ID: lease.ID})
	return cmp.Or(err, attached)
}

func (r *round) overNATS(ctx context.Context, name string, body object) error {
	conn, err := r.nats()
	if err != nil {
		return err
	}
	answer, err := conn.RequestWithContext(ctx, "grove-service."+name, []byte(body.String()))
	if err == nil && answer.Header.Get("Nats-Service-Error") != "" {
		return fmt.Errorf("%s", answer.Data)
	}
	return err
}

func (r *round) setOverNATS(ctx context.Context, i int) error {
	return r.overNATS(ctx, "set", object{"path": r.path(r.node(i)), "data": string(r.data)})
}

func asking(name string, body func(*round) object) func(*round, context.Context, int) error {
	return func(r *round, ctx context.Context, _ int) error { return r.overNATS(ctx, name, body(r)) }
}
