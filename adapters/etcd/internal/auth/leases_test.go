package auth

import (
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// The guard sees a transaction before its operations are counted, so only the size of a message limits them.
func TestEveryLeaseOfAHugeTransactionIsFound(t *testing.T) {
	const count = 200_000
	inner := new(pb.TxnRequest)
	for id := range int64(count + 1) { // 0 is no lease
		inner.Failure = append(inner.Failure, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Lease: id}}})
	}
	ids := leasesOf(&pb.TxnRequest{Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestTxn{RequestTxn: inner}}}}, nil)
	if len(ids) != count {
		t.Fatalf("%d leases are found, want %d", len(ids), count)
	}
}
