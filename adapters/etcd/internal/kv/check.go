package kv

import (
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// Limits are those of one request.
type Limits struct {
	MaxRequestBytes int // of one that may write
	MaxTxnOps       int // compares, or operations of one branch
}

// checkRequest returns etcd's error for a transaction that is wrong whatever the keys are.
func (l Limits) checkRequest(r *pb.TxnRequest) error {
	if err := checkTxn(r, l.MaxTxnOps); err != nil {
		return err
	}
	if new(writes).add(r) {
		return rpctypes.ErrGRPCDuplicateKey
	}
	return nil
}

// firstPut returns the key of the first put of a transaction, or "".
func firstPut(r *pb.TxnRequest) string {
	if i := slices.IndexFunc(r.GetSuccess(), func(op *pb.RequestOp) bool { return op.GetRequestPut() != nil }); i >= 0 {
		return string(r.GetSuccess()[i].GetRequestPut().GetKey())
	}
	return ""
}

func checkTxn(r *pb.TxnRequest, limit int) error {
	ops := max(len(r.GetCompare()), len(r.GetSuccess()), len(r.GetFailure()))
	if ops > limit {
		return rpctypes.ErrGRPCTooManyOps
	}
	if slices.ContainsFunc(r.GetCompare(), func(c *pb.Compare) bool { return len(c.GetKey()) == 0 }) {
		return rpctypes.ErrGRPCEmptyKey
	}
	for _, branch := range [][]*pb.RequestOp{r.GetSuccess(), r.GetFailure()} {
		for _, op := range branch {
			if err := checkOp(op, limit-ops); err != nil {
				return err
			}
		}
	}
	return nil
}

func checkOp(op *pb.RequestOp, limit int) error {
	switch op := op.GetRequest().(type) {
	case *pb.RequestOp_RequestRange:
		return checkRange(op.RequestRange)
	case *pb.RequestOp_RequestPut:
		return checkPut(op.RequestPut)
	case *pb.RequestOp_RequestDeleteRange:
		if len(op.RequestDeleteRange.GetKey()) == 0 {
			return rpctypes.ErrGRPCEmptyKey
		}
		return nil
	case *pb.RequestOp_RequestTxn:
		return checkTxn(op.RequestTxn, limit)
	}
	return rpctypes.ErrGRPCKeyNotFound // etcd's answer to an operation of no kind
}

func checkRange(r *pb.RangeRequest) error {
	switch {
	case len(r.GetKey()) == 0:
		return rpctypes.ErrGRPCEmptyKey
	case pb.RangeRequest_SortOrder_name[int32(r.GetSortOrder())] == "", pb.RangeRequest_SortTarget_name[int32(r.GetSortTarget())] == "":
		return rpctypes.ErrGRPCInvalidSortOption
	}
	return nil
}

func checkPut(r *pb.PutRequest) error {
	switch {
	case len(r.GetKey()) == 0:
		return rpctypes.ErrGRPCEmptyKey
	case r.GetIgnoreValue() && len(r.GetValue()) > 0:
		return rpctypes.ErrGRPCValueProvided
	case r.GetIgnoreLease() && r.GetLease() != 0:
		return rpctypes.ErrGRPCLeaseProvided
	}
	return nil
}

// isSerializable reports whether a transaction has only serializable reads, and at least one.
func isSerializable(r *pb.TxnRequest) bool {
	other := func(op *pb.RequestOp) bool { return !op.GetRequestRange().GetSerializable() }
	return len(r.GetSuccess())+len(r.GetFailure()) > 0 && !slices.ContainsFunc(r.GetSuccess(), other) && !slices.ContainsFunc(r.GetFailure(), other)
}
