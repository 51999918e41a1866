package etcd_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// model is etcd at its simplest: all keys of every revision.
type model struct {
	states []map[string]*mvccpb.KeyValue // by revision
	events []string
	next   map[string]*mvccpb.KeyValue // of the transaction at hand
	wrote  bool
}

func (m *model) revision() int64 { return int64(len(m.states) - 1) }

// transact runs steps as one transaction.
func (m *model) transact(steps func()) {
	m.next, m.wrote = maps.Clone(m.states[m.revision()]), false
	if steps(); m.wrote {
		m.states = append(m.states, m.next)
	}
}

func (m *model) put(key, value []byte, lease int64) (previous *mvccpb.KeyValue) {
	now := m.revision() + 1
	kv := &mvccpb.KeyValue{Key: key, Value: value, CreateRevision: now, ModRevision: now, Version: 1, Lease: lease}
	if previous = m.next[string(key)]; previous != nil {
		kv.CreateRevision, kv.Version = previous.CreateRevision, previous.Version+1
	}
	m.next[string(key)], m.wrote, m.events = kv, true, append(m.events, words(kv)+"<"+words(previous))
	return previous
}

func (m *model) delete(kvs []*mvccpb.KeyValue) []*mvccpb.KeyValue {
	for _, kv := range kvs {
		delete(m.next, string(kv.Key))
		m.wrote, m.events = true, append(m.events, words(&mvccpb.KeyValue{Key: kv.Key, ModRevision: m.revision() + 1})+"<"+words(kv))
	}
	return kvs
}

func inRange(state map[string]*mvccpb.KeyValue, start, end []byte) (kvs []*mvccpb.KeyValue) {
	for _, key := range slices.Sorted(maps.Keys(state)) {
		if key == string(start) && len(end) == 0 || key >= string(start) && (string(end) == "\x00" || key < string(end)) {
			kvs = append(kvs, state[key])
		}
	}
	return kvs
}

// txn returns the response in words. Its compares ask whether the versions are below a number.
func (m *model) txn(r *pb.TxnRequest) string {
	holds := true
	for _, c := range r.Compare {
		for _, kv := range inRange(m.states[m.revision()], c.Key, c.RangeEnd) {
			holds = holds && kv.Version < c.GetVersion()
		}
	}
	said := fmt.Sprint(holds)
	for _, op := range map[bool][]*pb.RequestOp{true: r.Success, false: r.Failure}[holds] {
		switch get, put, del := op.GetRequestRange(), op.GetRequestPut(), op.GetRequestDeleteRange(); {
		case get != nil && get.Revision > 0:
			said += "[" + words(inRange(m.states[get.Revision], get.Key, get.RangeEnd)...) + "]"
		case get != nil:
			said += "[" + words(inRange(m.next, get.Key, get.RangeEnd)...) + "]"
		case put != nil:
			said += "[" + words(m.put(put.Key, put.Value, put.Lease)) + "]"
		case del != nil:
			said += "[" + words(m.delete(inRange(m.next, del.Key, del.RangeEnd))...) + "]"
		default:
			said += "[" + m.txn(op.GetRequestTxn()) + "]"
		}
	}
	return said
}

func txnWords(r *pb.TxnResponse) string {
	said := fmt.Sprint(r.Succeeded)
	for _, op := range r.Responses {
		if nested := op.GetResponseTxn(); nested != nil {
			said += "[" + txnWords(nested) + "]"
			continue
		}
		kvs := slices.Concat(op.GetResponseRange().GetKvs(), op.GetResponseDeleteRange().GetPrevKvs())
		said += "[" + words(append(kvs, op.GetResponsePut().GetPrevKv())...) + "]"
	}
	return said
}

// script makes requests for keys that are each other's parents, and whose byte order is not that of a tree.
type script struct {
	*rand.Rand
	model *model
	lease int64
}

func (s script) key() []byte {
	keys := []string{"/a", "/a/", "/a-b", "/a/b", "/a/b/c", "/a/b/c/d", "/a/x/y", "/b", "/b/..", "a", "a/b", "/\xff"}
	return []byte(keys[s.IntN(len(keys))])
}

func (s script) span() (key, end []byte) {
	switch key = s.key(); s.IntN(8) {
	case 0:
		return key, s.key()
	case 1:
		return key, allKeys
	case 2:
		return []byte(string(key) + "/"), []byte(string(key) + "0")
	}
	return key, nil
}

func (s script) txn(depth int) *pb.TxnRequest {
	r := new(pb.TxnRequest)
	for range s.IntN(3) {
		c := &pb.Compare{Result: pb.Compare_LESS, TargetUnion: &pb.Compare_Version{Version: 1 + s.Int64N(4)}}
		c.Key, c.RangeEnd = s.span()
		r.Compare = append(r.Compare, c)
	}
	for range 1 + s.IntN(3) {
		r.Success, r.Failure = append(r.Success, s.op(depth)), append(r.Failure, s.op(depth))
	}
	return r
}

func (s script) op(depth int) *pb.RequestOp {
	key, end := s.span()
	switch x := s.IntN(10); {
	case x < 5:
		put := &pb.PutRequest{Key: s.key(), Value: []byte(strings.Repeat("v", s.IntN(3))), Lease: s.lease * s.Int64N(2), PrevKv: true}
		return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: put}}
	case x < 7:
		return &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: key, RangeEnd: end, PrevKv: true}}}
	case x < 9 || depth > 0:
		get := &pb.RangeRequest{Key: key, RangeEnd: end, Revision: s.Int64N(2) * s.Int64N(s.model.revision()+1)}
		return &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: get}}
	}
	return &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: s.txn(depth + 1)}}
}

// Two frontends and a ZooKeeper client take turns. A third frontend starts at the end, and must have the same history.
func TestRandomTransactionsBehaveAsInEtcd(t *testing.T) {
	for seed := range uint64(3) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			simtest.Run(t, func(t *testing.T) {
				node := openNode(t)
				frontends, other := []*frontend{serve(t, node, nil), serve(t, node, nil)}, openSession(t, node)
				m := &model{states: []map[string]*mvccpb.KeyValue{nil, {}}}
				s, live := script{rand.New(rand.NewPCG(seed, 0)), m, frontends[0].grant()}, frontends[1].watch(0)
				for range 300 {
					switch f := frontends[s.IntN(2)]; s.IntN(20) {
					case 0:
						must(other.Do(t.Context(), sdk.Op{Kind: sdk.OpPut, Path: "/etcd/a/b", Data: []byte("other")}))
						m.transact(func() { m.put([]byte("/a/b"), []byte("other"), 0) })
					case 1:
						revoked := must(f.LeaseRevoke(t.Context(), &pb.LeaseRevokeRequest{ID: s.lease}))
						m.transact(func() {
							m.delete(slices.DeleteFunc(inRange(m.next, allKeys, allKeys), func(kv *mvccpb.KeyValue) bool { return kv.Lease == 0 }))
						})
						expect(t, "the revision of a revoke", revoked.Header.Revision, m.revision())
						s.lease = f.grant()
					default:
						compareTxn(t, f, m, s.txn(0))
					}
				}
				late := serve(t, node, nil)
				for _, stream := range []watchStream{live, late.watch(1)} {
					expect(t, "the events", strings.Join(stream.until(m.revision()), "\n"), strings.Join(m.events, "\n"))
				}
				for revision := int64(1); revision <= m.revision(); revision += 7 {
					expect(t, "the keys of a revision", late.all(revision), words(inRange(m.states[revision], allKeys, allKeys)...))
				}
			})
		})
	}
}

func compareTxn(t *testing.T, f *frontend, m *model, request *pb.TxnRequest) {
	response, err := f.Txn(t.Context(), request)
	if strings.Contains(status.Convert(err).Message(), "duplicate key") {
		return
	}
	var want string
	if m.transact(func() { want = m.txn(request) }); err != nil || txnWords(response) != want || response.Header.Revision != m.revision() {
		t.Fatalf("%v\ngives %v, %v\nwant %s at revision %d", request, response, err, want, m.revision())
	}
}
