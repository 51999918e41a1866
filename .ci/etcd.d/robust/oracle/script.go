package main

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
)

// A run has twelve keys: in a longer range, etcd sorts equal versions and values in no certain order.
var (
	// usualKeys are each other's parents, and their byte order is not that of a tree.
	usualKeys = []string{"/a", "/a-b", "/a/b", "/a/b/c", "/b"}
	oddKeys   = []string{
		"/", "//", "/a/", "/a//b", "/a0", "/a/b/c/d/e", "/a/x/y", "/b/..", "/b/.", "/50%", "/50%25", "/%", "/%-", "/%-/a", "%-", "a", "a/",
		"a/b", ".", "\x00", "\x00\x00", "/a\x00", "/\xff", "\xff", "\xff\xff", "/a\xff/b", "/é中😀", "/a b\n", "/zookeeper",
		"/a/" + strings.Repeat("long", 20),
	}
)

const oddKeysOfRun = 7

// state is what a script knows of the store.
type state struct{ revision, compacted int64 }

// script chooses the steps of a seed.
type script struct {
	*rand.Rand
	state
	options
	keys  []string
	count int
	big   int // the number of further steps with large values

	queued  []step
	granted []*pb.AuthRoleRevokePermissionRequest // for the permissions so far
}

func newScript(seed uint64, o options) *script {
	s := &script{Rand: rand.New(rand.NewPCG(seed, 0)), options: o, keys: slices.Clone(usualKeys)}
	for _, i := range s.Perm(len(oddKeys))[:oddKeysOfRun] {
		s.keys = append(s.keys, oddKeys[i])
	}
	if o.auth {
		s.queued = enableAuth()
	}
	return s
}

func (s *script) oneIn(n int) bool { return s.IntN(n) == 0 }

func pick[T any](s *script, values ...T) T { return values[s.IntN(len(values))] }

// next returns the next step, or false at the end.
func (s *script) next(now state) (step, bool) {
	s.state, s.big = now, max(0, s.big-1)
	next := step{user: nobody}
	if len(s.queued) > 0 {
		next, s.queued = s.queued[0], s.queued[1:]
	} else {
		if s.count++; s.auth {
			next.user = pick(s, root, root, root, root, "ann", "ann", "ann", "bob", "bob", sometimes(s, 4, nobody))
		}
		next.action, next.request = s.choose()
	}
	if next.member = s.IntN(s.members); next.user == "" || strings.HasPrefix(next.action, "Auth.") && !s.oneIn(5) {
		next.user = root
	}
	return next, s.count <= s.steps
}

func (s *script) choose() (string, proto.Message) {
	tenth := max(1, s.steps/10)
	if s.count%tenth == 0 {
		switch s.count / tenth {
		case 1:
			s.big = 12
		case 2, 8:
			return pick(s, stopMember, killMember), nil
		case 4, 9:
			return killAll, nil
		case 5:
			return expire, &pb.TxnRequest{Success: []*pb.RequestOp{
				asOp(&pb.PutRequest{Key: []byte(s.keys[len(s.keys)-1]), Lease: shortLease}),
				asOp(&pb.PutRequest{Key: []byte(pick(s, usualKeys...)), Lease: shortLease}),
			}}
		case 7:
			return raiseLevel, nil
		}
	}
	if s.auth && s.oneIn(8) {
		action, request := s.authCall()
		return "Auth." + action, request
	}
	switch x := s.IntN(100); {
	case x < 22 || s.big > 0 && x < 70:
		return "KV.Put", s.put()
	case x < 42:
		return "KV.Range", s.get()
	case x < 44:
		return "KV.RangeStream", streamable(s.get())
	case x < 49:
		return "KV.DeleteRange", s.delete()
	case x < 79:
		for {
			if txn := s.txn(0); !misleadsEtcd(txn) {
				return "KV.Txn", txn
			}
		}
	case x < 81:
		return "KV.Compact", &pb.CompactionRequest{Revision: max(1, pick(s, s.past(), s.compacted+s.Int64N(20))), Physical: s.oneIn(2)}
	case x < 93:
		return s.leaseCall()
	}
	return watchMethod, s.watch()
}

func (s *script) key() []byte {
	if s.oneIn(300) {
		return nil
	}
	return []byte(pick(s, s.keys...))
}

func (s *script) span() (key, end []byte) {
	switch key = s.key(); s.IntN(12) {
	case 0, 1:
		if end = s.key(); s.auth && bytes.Compare(key, end) >= 0 { // Grove asks for no right for an empty range, and etcd for some
			return key, nil
		}
		return key, end
	case 2:
		return key, []byte{0}
	case 3:
		return []byte{0}, []byte{0}
	case 4:
		return append(slices.Clone(key), '/'), append(key, '0')
	case 5:
		return key, append(slices.Clone(key), pick[byte](s, 0, '/', 0xff))
	}
	return key, nil
}

func (s *script) value() []byte {
	if s.big > 0 { // several such values fill a fragment, and the last is too large for a request
		return fmt.Append(nil, bigPrefix, pick(s, 400_000, 700_000, 700_000, 1_500_000, 1_600_000))
	}
	return []byte(pick(s, "", "1", "2", "10", "\x00\xff", "red", fmt.Sprint("v", s.count)))
}

// past returns a revision, which is often at an edge of those that the store has.
func (s *script) past() int64 {
	switch s.IntN(10) {
	case 0:
		return s.compacted + s.Int64N(3) - 1
	case 1:
		return s.revision + s.Int64N(3)
	case 2:
		return s.Int64N(s.revision + 1)
	case 3, 4, 5:
		return s.recent()
	}
	return s.compacted + s.Int64N(s.revision-s.compacted+1)
}

func (s *script) recent() int64 { return max(0, s.revision-s.Int64N(12)) }

// sometimes returns the value in one of n cases, and otherwise zero.
func sometimes[T any](s *script, n int, value T) (zero T) {
	if s.oneIn(n) {
		return value
	}
	return zero
}

func (s *script) lease() int64 { return pick[int64](s, 1, 1, 1, 2, 2, 1<<63-1) }

func (s *script) put() *pb.PutRequest {
	r := &pb.PutRequest{Key: s.key(), Value: s.value(), Lease: sometimes(s, 4, s.lease()), PrevKv: s.oneIn(2)}
	if r.IgnoreValue = s.oneIn(15); r.IgnoreValue {
		r.Value = sometimes(s, 8, r.Value)
	}
	if r.IgnoreLease = s.oneIn(15); r.IgnoreLease {
		r.Lease = sometimes(s, 4, r.Lease)
	}
	return r
}

func (s *script) get() *pb.RangeRequest {
	r := &pb.RangeRequest{
		Revision: sometimes(s, 3, s.past()), Limit: sometimes(s, 3, s.Int64N(6)-1),
		SortOrder:    sometimes(s, 2, pb.RangeRequest_SortOrder(s.IntN(3)+sometimes(s, 100, 3))),
		SortTarget:   sometimes(s, 2, pb.RangeRequest_SortTarget(s.IntN(5)+sometimes(s, 100, 5))),
		Serializable: s.oneIn(4), KeysOnly: s.oneIn(5), CountOnly: s.oneIn(8),
		MinModRevision: sometimes(s, 10, s.past()), MaxModRevision: sometimes(s, 10, s.past()),
		MinCreateRevision: sometimes(s, 10, s.past()), MaxCreateRevision: sometimes(s, 10, s.past()),
	}
	if r.Key, r.RangeEnd = s.span(); s.oneIn(3) {
		r.Key, r.RangeEnd = []byte{0}, []byte{0}
	}
	return sortedBeforeLimit(r)
}

func (s *script) delete() *pb.DeleteRangeRequest {
	r := &pb.DeleteRangeRequest{PrevKv: s.oneIn(2)}
	if r.Key, r.RangeEnd = s.span(); s.oneIn(2) {
		r.RangeEnd = nil
	}
	return r
}

func (s *script) compare() *pb.Compare {
	c := &pb.Compare{Result: pb.Compare_CompareResult(s.IntN(4)), Target: pb.Compare_CompareTarget(s.IntN(5))}
	c.Key, c.RangeEnd = s.span()
	operand := c.Target
	if s.oneIn(20) { // an operand of another kind, or none
		operand = pb.Compare_CompareTarget(s.IntN(6))
	}
	switch operand {
	case pb.Compare_VERSION:
		c.TargetUnion = &pb.Compare_Version{Version: s.Int64N(4)}
	case pb.Compare_CREATE:
		c.TargetUnion = &pb.Compare_CreateRevision{CreateRevision: sometimes(s, 2, s.recent())}
	case pb.Compare_MOD:
		c.TargetUnion = &pb.Compare_ModRevision{ModRevision: pick(s, 0, s.revision, s.recent())}
	case pb.Compare_VALUE:
		c.TargetUnion = &pb.Compare_Value{Value: s.value()}
	case pb.Compare_LEASE:
		c.TargetUnion = &pb.Compare_Lease{Lease: sometimes(s, 2, s.lease())}
	}
	return c
}

func (s *script) txn(depth int) *pb.TxnRequest {
	r := new(pb.TxnRequest)
	for range s.IntN(3) {
		r.Compare = append(r.Compare, s.compare())
	}
	r.Success, r.Failure = s.branch(depth), s.branch(depth)
	if s.oneIn(100) { // about as many operations as are allowed
		for n := 126 + s.IntN(4); len(r.Success) < n; {
			r.Success = append(r.Success, asOp(&pb.RangeRequest{Key: []byte(usualKeys[0]), CountOnly: true}))
		}
	}
	return r
}

func (s *script) branch(depth int) (ops []*pb.RequestOp) {
	for range s.IntN(5 - depth) {
		var request proto.Message
		switch x := s.IntN(200); {
		case x < 80:
			request = s.put()
		case x < 105:
			request = s.delete()
		case x < 130 && depth < 2:
			request = s.txn(depth + 1)
		case x < 199:
			request = s.get()
		}
		ops = append(ops, asOp(request))
	}
	return ops
}

// asOp returns the operation for a request, and for nil one of no kind.
func asOp(request proto.Message) *pb.RequestOp {
	op := new(pb.RequestOp)
	switch r := request.(type) {
	case *pb.PutRequest:
		op.Request = &pb.RequestOp_RequestPut{RequestPut: r}
	case *pb.RangeRequest:
		op.Request = &pb.RequestOp_RequestRange{RequestRange: r}
	case *pb.DeleteRangeRequest:
		op.Request = &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: r}
	case *pb.TxnRequest:
		op.Request = &pb.RequestOp_RequestTxn{RequestTxn: r}
	}
	return op
}

func (s *script) leaseCall() (string, proto.Message) {
	switch id := s.lease(); s.IntN(12) {
	case 0:
		return "Lease.LeaseRevoke", &pb.LeaseRevokeRequest{ID: id}
	case 1:
		return "Lease.LeaseLeases", &pb.LeaseLeasesRequest{}
	case 2, 3:
		return "Lease.LeaseKeepAlive", &pb.LeaseKeepAliveRequest{ID: id}
	case 4, 5, 6:
		return "Lease.LeaseTimeToLive", &pb.LeaseTimeToLiveRequest{ID: id, Keys: !s.oneIn(4)}
	default:
		return "Lease.LeaseGrant", &pb.LeaseGrantRequest{ID: id, TTL: pick[int64](s, 7200, 86400, 365*86400, 9_000_000_001)}
	}
}

func (s *script) watch() *pb.WatchRequest {
	switch s.IntN(8) {
	case 0:
		return &pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}}
	case 1, 2:
		return &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CancelRequest{CancelRequest: &pb.WatchCancelRequest{WatchId: s.Int64N(6)}}}
	}
	r := &pb.WatchCreateRequest{
		StartRevision: pick(s, 0, s.past(), s.past()), WatchId: sometimes(s, 5, s.Int64N(6)),
		PrevKv: s.oneIn(2), Fragment: s.oneIn(2), ProgressNotify: s.oneIn(4),
	}
	for s.oneIn(4) {
		r.Filters = append(r.Filters, pb.WatchCreateRequest_FilterType(s.IntN(2)))
	}
	if r.Key, r.RangeEnd = s.span(); s.oneIn(4) {
		r.Key, r.RangeEnd = nil, []byte{0}
	}
	return &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: r}}
}
