package auth

import (
	"cmp"
	"context"
	"errors"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"

	"github.com/grove-coordination/grove/adapters/etcd/internal/client"
	"github.com/grove-coordination/grove/adapters/etcd/internal/store"
	"github.com/grove-coordination/grove/sdk"
)

// Rights know neither ACLs nor removed spaces. So this file lists the keys that a call shows, and the server checks them.

// CheckReads returns sdk.CodeNoAuth or a *sdk.KeysCompactedError unless the caller may see some keys.
func (c *Caller) CheckReads(ctx context.Context, reads []sdk.KeyRead) error {
	if len(reads) == 0 {
		return nil
	}
	if c.byAccount {
		if err := c.guard.anonymous.CatchUp(ctx); err != nil { // the spaces decide which identities the caller has
			return err
		}
	}
	who, from := c.withFrontend(), client.Of(ctx)
	if c.actsAlone() {
		who = c.proved
	}
	if !c.byToken && !c.byAccount { // ACLs can name what the clients of one caller do not share
		who = append(who, sdk.Identity{Scheme: "ip", ID: from.Address})
	}
	if subject := from.Certificate.Subject; c.proved == nil && subject != "" {
		who = append(who, sdk.Identity{Scheme: "x509", ID: subject})
	}
	return c.guard.host.CheckKeys(ctx, c.guard.store.Root, who, reads)
}

// checkShown works like CheckReads, and returns etcd's errors. Before it refuses, it looks for an ACL that another member
// has just set.
func (c *Caller) checkShown(ctx context.Context, reads []sdk.KeyRead, refusal error) error {
	err := c.CheckReads(ctx, reads)
	if errors.Is(err, sdk.CodeNoAuth) && c.guard.store.Barrier(ctx) == nil {
		err = c.CheckReads(ctx, reads)
	}
	if errors.Is(err, sdk.CodeNoAuth) {
		return refusal
	}
	return store.Failure(err)
}

// CheckSpan returns etcd's error unless ACLs let the caller read a key, or list the keys of a span.
func (c *Caller) CheckSpan(ctx context.Context, span sdk.KeySpan) error {
	return c.checkShown(ctx, []sdk.KeyRead{{Span: span, CountOnly: true}}, c.Denial())
}

// CheckAllKeys returns etcd's error unless ACLs let the caller read all keys, and those of a revision unless that is 0.
func (c *Caller) CheckAllKeys(ctx context.Context, revision int64) error {
	return c.checkShown(ctx, []sdk.KeyRead{{Span: sdk.KeyPrefix(""), Revision: revision}}, c.Denial())
}

// ShutsOutAnonymous reports whether the port admits anonymous clients, and ACLs keep keys from them that etcd's other
// clients have. With allKeys it looks at every key, and otherwise only at the root.
func (g *Guard) ShutsOutAnonymous(ctx context.Context, allKeys bool) bool {
	root, err := g.store.Status(ctx)
	if err != nil || !g.store.AdmitsAll || g.RootInSpace() {
		return false
	}
	readAll := func(who ...sdk.Identity) error {
		return g.host.CheckKeys(ctx, g.store.Root, who, []sdk.KeyRead{{Span: sdk.KeyPrefix("")}})
	}
	return store.ShutsOutAnonymous(root.ACL) ||
		allKeys && errors.Is(readAll(g.store.Common...), sdk.CodeNoAuth) && readAll(store.Identity) == nil
}

// askedBy appends the keys that a request may show, unless only its reply can tell. As in etcd, both branches of a
// transaction count.
func askedBy(request any, reads []sdk.KeyRead) []sdk.KeyRead {
	switch q := request.(type) {
	case *pb.PutRequest:
		if q.GetPrevKv() {
			reads = append(reads, sdk.KeyRead{Span: sdk.KeySpan{Start: string(q.GetKey())}})
		}
	case *pb.DeleteRangeRequest:
		if q.GetPrevKv() {
			reads = append(reads, sdk.KeyRead{Span: spanOf(q)})
		}
	case *pb.TxnRequest:
		for _, compare := range q.GetCompare() {
			reads = append(reads, sdk.KeyRead{Span: spanOf(compare)})
		}
		for _, ops := range [...][]*pb.RequestOp{q.GetSuccess(), q.GetFailure()} {
			for _, op := range ops {
				reads = askedByOp(op, reads)
			}
		}
	case *v3lockpb.LockRequest:
		reads = append(reads, sdk.KeyRead{Span: contenders(q.GetName())})
	case *v3electionpb.CampaignRequest:
		reads = append(reads, sdk.KeyRead{Span: contenders(q.GetName())})
	case *v3electionpb.LeaderRequest:
		reads = append(reads, sdk.KeyRead{Span: contenders(q.GetName())})
	case *pb.SnapshotRequest, *pb.HashRequest:
		reads = append(reads, sdk.KeyRead{Span: sdk.KeyPrefix("")})
	case *pb.HashKVRequest:
		reads = append(reads, sdk.KeyRead{Span: sdk.KeyPrefix(""), Revision: max(q.GetRevision(), 0)})
	}
	return reads
}

func askedByOp(op *pb.RequestOp, reads []sdk.KeyRead) []sdk.KeyRead {
	switch op := op.GetRequest().(type) {
	case *pb.RequestOp_RequestRange:
		return append(reads, readOf(op.RequestRange))
	case *pb.RequestOp_RequestPut:
		return askedBy(op.RequestPut, reads)
	case *pb.RequestOp_RequestDeleteRange:
		return askedBy(op.RequestDeleteRange, reads)
	case *pb.RequestOp_RequestTxn:
		return askedBy(op.RequestTxn, reads)
	}
	return reads
}

func readOf(q *pb.RangeRequest) sdk.KeyRead {
	return sdk.KeyRead{Span: spanOf(q), Revision: max(q.GetRevision(), 0), CountOnly: q.GetCountOnly()}
}

// shownBy returns the keys that the reply to a request shows. It names their revisions, as they may be gone by now.
func shownBy(request, response any) (reads []sdk.KeyRead) {
	if part, ok := response.(*pb.RangeStreamResponse); ok {
		response = part.GetRangeResponse()
	}
	reads = askedBy(request, nil)
	switch r := response.(type) {
	case *pb.RangeResponse:
		return shownByRange(request.(*pb.RangeRequest), r)
	case *pb.TxnResponse:
		return appendResults(reads, request.(*pb.TxnRequest), r)
	case *pb.DeleteRangeResponse:
		return appendKeys(reads, r.GetPrevKvs(), r.GetHeader().GetRevision()-1)
	case *v3electionpb.LeaderResponse:
		return appendKeys(reads, []*mvccpb.KeyValue{r.GetKv()}, r.GetHeader().GetRevision())
	case *pb.LeaseTimeToLiveResponse:
		for _, key := range r.GetKeys() {
			reads = append(reads, sdk.KeyRead{Span: sdk.KeySpan{Start: string(key)}})
		}
	}
	return reads
}

// shownByRange is shownBy for a range. It names only the keys of a page, so that a long list is checked once.
func shownByRange(q *pb.RangeRequest, r *pb.RangeResponse) []sdk.KeyRead {
	reads, keys := []sdk.KeyRead{readOf(q)}, r.GetKvs()
	filters := q.GetMinModRevision()|q.GetMaxModRevision()|q.GetMinCreateRevision()|q.GetMaxCreateRevision() != 0
	inOrder := q.GetSortTarget() == pb.RangeRequest_KEY && !filters
	switch {
	case reads[0].Span.Single():
	case q.GetRevision() > 0: // some of its keys may be gone
		reads[0].CountOnly = reads[0].CountOnly || inOrder
		reads = appendKeys(reads, keys, q.GetRevision())
	case inOrder && q.GetLimit() > 0 && len(keys) > 0:
		first, last := string(keys[0].GetKey()), string(keys[len(keys)-1].GetKey())
		reads[0].CountOnly = true
		reads = append(reads, sdk.KeyRead{Span: sdk.KeySpan{Start: min(first, last), End: max(first, last) + lowestKey}})
	}
	if last := &reads[len(reads)-1]; len(keys) > 0 {
		last.Revision = cmp.Or(last.Revision, r.GetHeader().GetRevision())
	}
	return reads
}

// appendResults appends the keys that the gets and deletes of a transaction have returned.
func appendResults(reads []sdk.KeyRead, q *pb.TxnRequest, r *pb.TxnResponse) []sdk.KeyRead {
	asked := q.GetFailure()
	if r.GetSucceeded() {
		asked = q.GetSuccess()
	}
	for i, op := range r.GetResponses() {
		got, deleted := op.GetResponseRange(), op.GetResponseDeleteRange()
		reads = appendKeys(reads, got.GetKvs(), cmp.Or(readOf(asked[i].GetRequestRange()).Revision, got.GetHeader().GetRevision()))
		reads = appendKeys(reads, deleted.GetPrevKvs(), deleted.GetHeader().GetRevision()-1)
		reads = appendResults(reads, asked[i].GetRequestTxn(), op.GetResponseTxn())
	}
	return reads
}

func appendKeys(reads []sdk.KeyRead, keys []*mvccpb.KeyValue, revision int64) []sdk.KeyRead {
	for _, key := range keys {
		reads = append(reads, sdk.KeyRead{Span: sdk.KeySpan{Start: string(key.GetKey())}, Revision: revision})
	}
	return reads
}
