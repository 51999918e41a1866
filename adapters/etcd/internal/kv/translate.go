package kv

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/grove-coordination/grove/sdk"
)

// The SDK's names for etcd's, by etcd's numbers.
var (
	sortFields = [...]sdk.KeyField{
		pb.RangeRequest_KEY: sdk.KeyName, pb.RangeRequest_VERSION: sdk.KeyWrites, pb.RangeRequest_CREATE: sdk.KeyCreated,
		pb.RangeRequest_MOD: sdk.KeyModified, pb.RangeRequest_VALUE: sdk.KeyData,
	}
	relations = [...]sdk.KeyRelation{
		pb.Compare_EQUAL: sdk.KeyEqual, pb.Compare_GREATER: sdk.KeyGreater, pb.Compare_LESS: sdk.KeyLess, pb.Compare_NOT_EQUAL: sdk.KeyNotEqual,
	}
)

func spanOf(key, end []byte) sdk.KeySpan { return sdk.KeySpan{Start: string(key), End: string(end)} }

// keyTxn translates a request that checkRequest has accepted.
func keyTxn(r *pb.TxnRequest) *sdk.KeyTxn {
	txn := &sdk.KeyTxn{If: make([]sdk.KeyComparison, 0, len(r.GetCompare())), Then: stepsOf(r.GetSuccess()), Else: stepsOf(r.GetFailure())}
	for _, c := range r.GetCompare() {
		if result := c.GetResult(); result >= 0 && int(result) < len(relations) { // in etcd, an unknown relation holds
			txn.If = append(txn.If, comparisonOf(c))
		}
	}
	return txn
}

func comparisonOf(c *pb.Compare) sdk.KeyComparison {
	to := sdk.KeyComparison{Span: spanOf(c.GetKey(), c.GetRangeEnd()), Relation: relations[c.GetResult()]}
	switch c.GetTarget() {
	case pb.Compare_VERSION:
		to.Field, to.Number = sdk.KeyWrites, c.GetVersion()
	case pb.Compare_CREATE:
		to.Field, to.Number = sdk.KeyCreated, c.GetCreateRevision()
	case pb.Compare_MOD:
		to.Field, to.Number = sdk.KeyModified, c.GetModRevision()
	case pb.Compare_VALUE:
		to.Field, to.Data = sdk.KeyData, c.GetValue()
	case pb.Compare_LEASE:
		to.Field, to.Number = sdk.KeyLease, c.GetLease()
	default: // in etcd, an unknown property equals everything
		if to.Field, to.Relation, to.Number = sdk.KeyWrites, sdk.KeyLess, -1; c.GetResult() == pb.Compare_EQUAL {
			to.Relation = sdk.KeyGreater
		}
	}
	return to
}

func stepsOf(ops []*pb.RequestOp) []sdk.KeyStep {
	steps := make([]sdk.KeyStep, len(ops))
	for i, op := range ops {
		switch op := op.GetRequest().(type) {
		case *pb.RequestOp_RequestRange:
			steps[i] = rangeStep(op.RequestRange)
		case *pb.RequestOp_RequestPut:
			steps[i] = putStep(op.RequestPut)
		case *pb.RequestOp_RequestDeleteRange:
			r := op.RequestDeleteRange
			steps[i] = sdk.KeyStep{Kind: sdk.KeyDelete, Span: spanOf(r.GetKey(), r.GetRangeEnd()), Previous: r.GetPrevKv()}
		case *pb.RequestOp_RequestTxn:
			steps[i] = sdk.KeyStep{Kind: sdk.KeyNested, Txn: keyTxn(op.RequestTxn)}
		}
	}
	return steps
}

func rangeStep(r *pb.RangeRequest) sdk.KeyStep {
	return sdk.KeyStep{Kind: sdk.KeyGet, Span: spanOf(r.GetKey(), r.GetRangeEnd()), Query: sdk.KeyQuery{
		Revision: max(r.GetRevision(), 0), Limit: max(r.GetLimit(), 0), NoData: r.GetKeysOnly(), CountOnly: r.GetCountOnly(),
		SortBy: sortFields[r.GetSortTarget()], Descending: r.GetSortOrder() == pb.RangeRequest_DESCEND,
		MinCreated: r.GetMinCreateRevision(), MaxCreated: r.GetMaxCreateRevision(),
		MinModified: r.GetMinModRevision(), MaxModified: r.GetMaxModRevision(),
	}}
}

func putStep(r *pb.PutRequest) sdk.KeyStep {
	return sdk.KeyStep{
		Kind: sdk.KeyPut, Span: spanOf(r.GetKey(), nil), Data: r.GetValue(), Lease: r.GetLease(),
		KeepData: r.GetIgnoreValue(), KeepLease: r.GetIgnoreLease(), Previous: r.GetPrevKv(),
	}
}

// hasStep reports whether a step of any branch passes a test.
func hasStep(txn *sdk.KeyTxn, test func(*sdk.KeyStep) bool) bool {
	for _, branch := range [][]sdk.KeyStep{txn.Then, txn.Else} {
		for i := range branch {
			if step := &branch[i]; test(step) || step.Kind == sdk.KeyNested && hasStep(step.Txn, test) {
				return true
			}
		}
	}
	return false
}

// eachStep calls a function for the steps of all branches.
func eachStep(txn *sdk.KeyTxn, visit func(*sdk.KeyStep)) {
	hasStep(txn, func(step *sdk.KeyStep) bool { visit(step); return false })
}

// eachRun calls a function for the steps that have run, in their order.
func eachRun(txn *sdk.KeyTxn, result *sdk.KeyResult, visit func(*sdk.KeyStep, *sdk.KeyStepResult)) {
	for i, branch := 0, branchOf(txn, result); i < len(branch); i++ {
		if visit(&branch[i], &result.Steps[i]); branch[i].Kind == sdk.KeyNested {
			eachRun(branch[i].Txn, result.Steps[i].Txn, visit)
		}
	}
}

func branchOf(txn *sdk.KeyTxn, result *sdk.KeyResult) []sdk.KeyStep {
	if result.Held {
		return txn.Then
	}
	return txn.Else
}

func isWrite(step *sdk.KeyStep) bool { return step.Kind == sdk.KeyPut || step.Kind == sdk.KeyDelete }

func txnResponse(txn *sdk.KeyTxn, result *sdk.KeyResult, header *pb.ResponseHeader) *pb.TxnResponse {
	response := &pb.TxnResponse{Header: header, Succeeded: result.Held, Responses: make([]*pb.ResponseOp, len(result.Steps))}
	for i, step := range branchOf(txn, result) {
		done, answer := &result.Steps[i], new(pb.ResponseOp)
		switch header := (&pb.ResponseHeader{Revision: done.Revision}); step.Kind {
		case sdk.KeyGet:
			answer.Response = &pb.ResponseOp_ResponseRange{ResponseRange: rangeResponse(done, header)}
		case sdk.KeyPut:
			answer.Response = &pb.ResponseOp_ResponsePut{ResponsePut: putResponse(done, header)}
		case sdk.KeyDelete:
			deleted := &pb.DeleteRangeResponse{Header: header, Deleted: done.Count}
			if step.Previous { // a plan asks for more
				deleted.PrevKvs = messages(done.Keys)
			}
			answer.Response = &pb.ResponseOp_ResponseDeleteRange{ResponseDeleteRange: deleted}
		case sdk.KeyNested:
			answer.Response = &pb.ResponseOp_ResponseTxn{ResponseTxn: txnResponse(step.Txn, done.Txn, new(pb.ResponseHeader))}
		}
		response.Responses[i] = answer
	}
	return response
}

func rangeResponse(done *sdk.KeyStepResult, header *pb.ResponseHeader) *pb.RangeResponse {
	return &pb.RangeResponse{Header: header, Kvs: messages(done.Keys), Count: done.Count, More: done.More}
}

func putResponse(done *sdk.KeyStepResult, header *pb.ResponseHeader) *pb.PutResponse {
	response := &pb.PutResponse{Header: header}
	if len(done.Keys) > 0 {
		response.PrevKv = Message(&done.Keys[0])
	}
	return response
}

func messages(keys []sdk.Key) []*mvccpb.KeyValue {
	all := make([]*mvccpb.KeyValue, len(keys))
	for i := range keys {
		all[i] = Message(&keys[i])
	}
	return all
}

// Message returns a key as etcd's clients get it, or nil for nil. It shares the data.
func Message(k *sdk.Key) *mvccpb.KeyValue {
	if k == nil {
		return nil
	}
	return &mvccpb.KeyValue{
		Key: []byte(k.Key), Value: k.Data, CreateRevision: k.Created, ModRevision: k.Modified, Version: k.Writes, Lease: k.Lease,
	}
}
