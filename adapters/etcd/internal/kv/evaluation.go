package kv

import (
	"bytes"
	"cmp"
	"iter"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/grove-coordination/grove/adapters/etcd/internal/mirror"
	"github.com/grove-coordination/grove/sdk"
)

// evaluation runs a transaction against one revision of the mirror, which it does not change. It notes what the transaction
// would write, and which keys have decided that.
type evaluation struct {
	view mirror.View
	base int64 // the revision before the transaction
	mode mode

	written map[string]*mirror.Value // nil for a key that it deletes
	order   []string                 // the keys of written, as it writes them
	deletes int
	bytes   int64 // of the values that it writes, replaces and deletes
	memory  int   // about the bytes of its plan and its reply
	depends []dependency
	oldest  int64 // the first of the earlier revisions that it reads, which another member may have compacted; 0 for none
	err     error
}

// mode says why a transaction is evaluated.
type mode int

const (
	planning  mode = iota // to find its writes, and the size of its reply
	answering             // to answer it, if it writes nothing
	replaying             // to answer it after the cluster has applied its writes
)

// dependency is a part of the keys that must be unchanged when the writes are applied.
type dependency struct {
	span  sdk.KeySpan
	wants sdk.Revisions // of a single key, as for sdk.OpCheckRevision; of a range, not zero if it has a key
}

func (e *evaluation) writes() bool { return len(e.written) > 0 }

// header has the revision that the transaction has reached.
func (e *evaluation) header() *pb.ResponseHeader {
	if e.writes() {
		return &pb.ResponseHeader{Revision: e.base + 1}
	}
	return &pb.ResponseHeader{Revision: e.base}
}

func (e *evaluation) txn(r *pb.TxnRequest) *pb.TxnResponse {
	response := &pb.TxnResponse{Header: &pb.ResponseHeader{}}
	response.Succeeded = !slices.ContainsFunc(r.GetCompare(), func(c *pb.Compare) bool { return !e.holds(c) })
	branch := r.GetFailure()
	if response.Succeeded {
		branch = r.GetSuccess()
	}
	response.Responses = make([]*pb.ResponseOp, len(branch))
	for i, op := range branch {
		answer := new(pb.ResponseOp)
		switch op := op.GetRequest().(type) {
		case *pb.RequestOp_RequestRange:
			answer.Response = &pb.ResponseOp_ResponseRange{ResponseRange: e.read(op.RequestRange)}
		case *pb.RequestOp_RequestPut:
			answer.Response = &pb.ResponseOp_ResponsePut{ResponsePut: e.put(op.RequestPut)}
		case *pb.RequestOp_RequestDeleteRange:
			answer.Response = &pb.ResponseOp_ResponseDeleteRange{ResponseDeleteRange: e.delete(op.RequestDeleteRange)}
		case *pb.RequestOp_RequestTxn:
			answer.Response = &pb.ResponseOp_ResponseTxn{ResponseTxn: e.txn(op.RequestTxn)}
		}
		response.Responses[i] = answer
	}
	return response
}

// holds evaluates a compare. As in etcd, it sees no write of its transaction, also in a nested one.
func (e *evaluation) holds(c *pb.Compare) bool {
	depends, found, holds := dependency{span: sdk.KeySpan{Start: string(c.GetKey()), End: string(c.GetRangeEnd())}}, false, true
	for v := range e.view.Values(depends.span, e.base) {
		if depends.wants = (sdk.Revisions{Modified: v.Modified}); c.GetTarget() == pb.Compare_CREATE {
			depends.wants = sdk.Revisions{Created: v.Created} // other writes to the key do not matter
		}
		if found, holds = true, compare(c, v); !holds {
			break
		}
	}
	e.depends = append(e.depends, depends)
	if !found {
		return c.GetTarget() != pb.Compare_VALUE && compare(c, new(mirror.Value))
	}
	return holds
}

func compare(c *pb.Compare, v *mirror.Value) bool {
	order := 0
	switch c.GetTarget() {
	case pb.Compare_VERSION:
		order = cmp.Compare(v.Writes, c.GetVersion())
	case pb.Compare_CREATE:
		order = cmp.Compare(v.Created, c.GetCreateRevision())
	case pb.Compare_MOD:
		order = cmp.Compare(v.Modified, c.GetModRevision())
	case pb.Compare_VALUE:
		order = bytes.Compare(v.Data, c.GetValue())
	case pb.Compare_LEASE:
		order = cmp.Compare(v.Lease, c.GetLease())
	}
	switch c.GetResult() {
	case pb.Compare_EQUAL:
		return order == 0
	case pb.Compare_NOT_EQUAL:
		return order != 0
	case pb.Compare_GREATER:
		return order > 0
	case pb.Compare_LESS:
		return order < 0
	}
	return true
}

func (e *evaluation) read(r *pb.RangeRequest) *pb.RangeResponse {
	if at := r.GetRevision(); at > 0 && (e.oldest == 0 || at < e.oldest) {
		e.oldest = at
	}
	if e.mode != replaying {
		e.err = cmp.Or(e.err, checkRevision(e.view, r.GetRevision()))
	}
	if e.err != nil {
		return nil
	}
	span := sdk.KeySpan{Start: string(r.GetKey()), End: string(r.GetRangeEnd())}
	if e.mode == planning {
		e.memory += selectValues(r, e.view.Values(span, cmp.Or(max(r.GetRevision(), 0), e.base))).size(r)
		return nil
	}
	values := e.current(span)
	if r.GetRevision() > 0 {
		values = e.view.Values(span, r.GetRevision())
	}
	response := selectValues(r, values).response(r)
	response.Header = e.header()
	return response
}

// current returns the values of a span after the writes so far.
func (e *evaluation) current(span sdk.KeySpan) iter.Seq[*mirror.Value] {
	if !e.writes() {
		return e.view.Values(span, e.base)
	}
	var values []*mirror.Value
	for v := range e.view.Values(span, e.base) {
		if _, written := e.written[v.Key]; !written {
			values = append(values, v)
		}
	}
	for _, key := range e.order {
		if v := e.written[key]; v != nil && span.Has(key) {
			values = append(values, v)
		}
	}
	slices.SortFunc(values, orderOf(pb.RangeRequest_KEY))
	return slices.Values(values)
}

func (e *evaluation) write(key string, v *mirror.Value) {
	if e.written == nil {
		e.written = make(map[string]*mirror.Value)
	}
	e.written[key], e.order = v, append(e.order, key)
}

func (e *evaluation) put(r *pb.PutRequest) *pb.PutResponse {
	key := string(r.GetKey())
	old := e.view.Get(key, e.base)
	v := &mirror.Value{Key: key, Data: r.GetValue(), Value: sdk.Value{Lease: r.GetLease()}}
	if v.Revisions = (sdk.Revisions{Created: e.base + 1, Modified: e.base + 1, Writes: 1}); old != nil {
		v.Created, v.Writes = old.Created, old.Writes+1
		e.bytes += int64(len(old.Data))
	}
	switch keeps := r.GetIgnoreValue() || r.GetIgnoreLease(); {
	case r.GetLease() < 0:
		e.err = cmp.Or(e.err, rpctypes.ErrGRPCLeaseNotFound)
	case keeps && old == nil:
		e.err = cmp.Or(e.err, rpctypes.ErrGRPCKeyNotFound)
	case keeps:
		e.depends = append(e.depends, dependency{sdk.KeySpan{Start: key}, sdk.Revisions{Modified: old.Modified}})
		if r.GetIgnoreValue() {
			v.Data = old.Data
		}
		if r.GetIgnoreLease() {
			v.Lease = old.Lease
		}
	}
	e.write(key, v)
	e.bytes += int64(len(key) + len(v.Data))
	response := &pb.PutResponse{Header: e.header()}
	if r.GetPrevKv() && old != nil {
		response.PrevKv, e.memory = old.Message(), e.memory+len(old.Data)
	}
	return response
}

func (e *evaluation) delete(r *pb.DeleteRangeRequest) *pb.DeleteRangeResponse {
	depends, response := dependency{span: sdk.KeySpan{Start: string(r.GetKey()), End: string(r.GetRangeEnd())}}, new(pb.DeleteRangeResponse)
	for v := range e.view.Values(depends.span, e.base) {
		depends.wants.Modified = sdk.AnyRevision
		if _, gone := e.written[v.Key]; gone {
			continue
		}
		if e.deletes++; e.deletes > MaxDeletedKeys {
			e.err = cmp.Or(e.err, rpctypes.ErrGRPCRequestTooLarge)
			break
		}
		e.write(v.Key, nil)
		e.bytes += int64(len(v.Key) + len(v.Data))
		if e.memory += keyBytes + len(v.Key); r.GetPrevKv() {
			e.memory += len(v.Data)
		}
		if response.Deleted++; r.GetPrevKv() && e.mode != planning {
			response.PrevKvs = append(response.PrevKvs, v.Message())
		}
	}
	e.depends, response.Header = append(e.depends, depends), e.header()
	return response
}
