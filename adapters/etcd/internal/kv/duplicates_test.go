package kv

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

func putOf(key string) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(key)}}}
}

func deleteOf(key, end string) *pb.RequestOp {
	request := &pb.DeleteRangeRequest{Key: []byte(key), RangeEnd: []byte(end)}
	return &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: request}}
}

func txnOf(success, failure []*pb.RequestOp) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: &pb.TxnRequest{Success: success, Failure: failure}}}
}

// compareEachPair returns the puts and deletes of an operation, and whether two that can both run write a key that one puts.
func compareEachPair(op *pb.RequestOp) (all []*pb.RequestOp, duplicate bool) {
	txn := op.GetRequestTxn()
	if txn == nil {
		return []*pb.RequestOp{op}, false
	}
	hits := func(put, other *pb.RequestOp) bool {
		key, d := string(put.GetRequestPut().GetKey()), other.GetRequestDeleteRange()
		return key != "" && (key == string(other.GetRequestPut().GetKey()) || spanOf(d.GetKey(), d.GetRangeEnd()).Has(key))
	}
	for _, branch := range [][]*pb.RequestOp{txn.Success, txn.Failure} {
		first := len(all)
		for _, op := range branch {
			next, inner := compareEachPair(op)
			duplicate = duplicate || inner
			for _, a := range all[first:] {
				for _, b := range next {
					duplicate = duplicate || hits(a, b) || hits(b, a)
				}
			}
			all = append(all, next...)
		}
	}
	return all, duplicate
}

func TestDuplicatesAreThoseOfEachPair(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	key := func() string { return string(rune('a' + random.IntN(12))) }
	var branch func(depth int) []*pb.RequestOp
	branch = func(depth int) (ops []*pb.RequestOp) {
		for range random.IntN(4) {
			switch kind := random.IntN(6); {
			case kind < 2 && depth > 0:
				ops = append(ops, txnOf(branch(depth-1), branch(depth-1)))
			case kind == 2:
				ops = append(ops, deleteOf(key(), []string{"", "\x00", key(), key()}[random.IntN(4)]))
			default:
				ops = append(ops, putOf(key()))
			}
		}
		return ops
	}
	for range 20_000 {
		op := txnOf(branch(2), branch(2))
		_, want := compareEachPair(op)
		if got := new(writes).add(op.GetRequestTxn()); got != want {
			t.Fatalf("a duplicate is found: %t, want %t, in %v", got, want, op)
		}
	}
}

// Comparing each pair of these 216,000 writes takes minutes.
func TestOneDuplicateIsFoundAmongManyNestedWrites(t *testing.T) {
	const width = 60
	var count int
	var nest func(depth int) *pb.RequestOp
	nest = func(depth int) *pb.RequestOp {
		if depth > 0 {
			ops := make([]*pb.RequestOp, width)
			for i := range ops {
				ops[i] = nest(depth - 1)
			}
			return txnOf(ops, nil)
		}
		if count++; count%2 == 0 {
			return putOf(fmt.Sprint(count))
		}
		return deleteOf(fmt.Sprint(count), fmt.Sprint(count, "-"))
	}
	limits, txn := Limits{MaxTxnOps: 4 * width}, nest(3).GetRequestTxn()
	if err := limits.checkRequest(txn); err != nil {
		t.Fatal(err)
	}
	txn.Success = append(txn.Success, deleteOf("1234", ""))
	if err := limits.checkRequest(txn); !errors.Is(err, rpctypes.ErrGRPCDuplicateKey) {
		t.Fatalf("a delete of a key that is put gets %v", err)
	}
}
