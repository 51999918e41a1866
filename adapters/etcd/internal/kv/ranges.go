package kv

import (
	"bytes"
	"cmp"
	"iter"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/grove-coordination/grove/adapters/etcd/internal/mirror"
)

// checkRevision returns etcd's error if a request cannot read at its revision.
func checkRevision(view mirror.View, revision int64) error {
	switch {
	case revision > view.Revision():
		return rpctypes.ErrGRPCFutureRev
	case revision > 0 && revision < view.Floor():
		return rpctypes.ErrGRPCCompacted
	}
	return nil
}

// selection is the result of a range request before it is sorted.
type selection struct {
	values []*mirror.Value
	count  int64 // of all keys in the range, whatever the filters say
}

// selectValues picks what a request may return from the values of its range. It is quick, because the mirror is locked.
func selectValues(r *pb.RangeRequest, values iter.Seq[*mirror.Value]) (s selection) {
	inOrder := r.GetSortTarget() == pb.RangeRequest_KEY && r.GetSortOrder() != pb.RangeRequest_DESCEND
	for v := range values {
		s.count++
		enough := inOrder && r.GetLimit() > 0 && int64(len(s.values)) > r.GetLimit()
		if !r.GetCountOnly() && !enough && within(v.Modified, r.GetMinModRevision(), r.GetMaxModRevision()) &&
			within(v.Created, r.GetMinCreateRevision(), r.GetMaxCreateRevision()) {
			s.values = append(s.values, v)
		}
	}
	return s
}

func within(revision, least, most int64) bool {
	return revision >= least && (most == 0 || revision <= most)
}

// keyBytes is about the memory that a key takes in a reply or a plan, beside its name and its value.
const keyBytes = 160

// size returns about the memory that the response takes. With a limit, it assumes values of the average size.
func (s selection) size(r *pb.RangeRequest) (bytes int) {
	for _, v := range s.values {
		if bytes += keyBytes + len(v.Key); !r.GetKeysOnly() {
			bytes += len(v.Data)
		}
	}
	if limit := r.GetLimit(); limit > 0 && limit < int64(len(s.values)) {
		return bytes / len(s.values) * int(limit)
	}
	return bytes
}

// response sorts and limits the values.
func (s selection) response(r *pb.RangeRequest) *pb.RangeResponse {
	if order := orderOf(r.GetSortTarget()); r.GetSortOrder() == pb.RangeRequest_DESCEND {
		slices.SortStableFunc(s.values, func(a, b *mirror.Value) int { return order(b, a) })
	} else if r.GetSortTarget() != pb.RangeRequest_KEY {
		slices.SortStableFunc(s.values, order)
	}
	response := &pb.RangeResponse{Count: s.count, More: r.GetLimit() > 0 && int64(len(s.values)) > r.GetLimit()}
	if response.More {
		s.values = s.values[:r.GetLimit()]
	}
	response.Kvs = make([]*mvccpb.KeyValue, len(s.values))
	for i, v := range s.values {
		if response.Kvs[i] = v.Message(); r.GetKeysOnly() {
			response.Kvs[i].Value = nil
		}
	}
	return response
}

func orderOf(target pb.RangeRequest_SortTarget) func(a, b *mirror.Value) int {
	switch target {
	case pb.RangeRequest_VERSION:
		return func(a, b *mirror.Value) int { return cmp.Compare(a.Writes, b.Writes) }
	case pb.RangeRequest_CREATE:
		return func(a, b *mirror.Value) int { return cmp.Compare(a.Created, b.Created) }
	case pb.RangeRequest_MOD:
		return func(a, b *mirror.Value) int { return cmp.Compare(a.Modified, b.Modified) }
	case pb.RangeRequest_VALUE:
		return func(a, b *mirror.Value) int { return bytes.Compare(a.Data, b.Data) }
	}
	return func(a, b *mirror.Value) int { return cmp.Compare(a.Key, b.Key) }
}
