package auth

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"golang.org/x/time/rate"

	"github.com/grove-coordination/grove/adapters/etcd/internal/client"
	"github.com/grove-coordination/grove/sdk"
)

const (
	// The log gets the first refusals of a login, and then a refusal per interval. So one client cannot hide the others.
	firstRefusals   = 3
	refusalInterval = time.Minute
	// The refusals of all logins have these limits.
	refusalsPerSecond = 1
	refusalBurst      = 20
	// maxLoggedKey is the number of bytes of a key that the log gets.
	maxLoggedKey = 200
)

func newRefusalLimit() *rate.Sometimes {
	return &rate.Sometimes{First: firstRefusals, Interval: refusalInterval}
}

// noteRefusal logs a request if its error says that the caller lacks a permission.
func (c *Caller) noteRefusal(ctx context.Context, method string, request any, err error) {
	if errors.Is(err, rpctypes.ErrGRPCPermissionDenied) || errors.Is(err, rpctypes.ErrGRPCUserEmpty) {
		c.LogRefusal(ctx, method, c.refusedSpan(request))
	}
}

// LogRefusal logs that the caller may not use a span, which is the zero value for a request without keys.
func (c *Caller) LogRefusal(ctx context.Context, method string, span sdk.KeySpan) {
	c.logged.Do(func() {
		if !c.guard.logged.Allow() {
			return
		}
		from := cmp.Or(client.Of(ctx), new(client.Client))
		c.guard.log.Warn("permission denied", "user", c.loggedName(), "remote", from.Address, "method", method,
			"key", shorten(span.Start), "range_end", shorten(span.End))
	})
}

// loggedName returns the account of the caller, or else its user. All service accounts of a space have the same user.
func (c *Caller) loggedName() string {
	for _, id := range slices.Backward(c.proved) {
		if slash := strings.LastIndexByte(id.ID, '/'); id.Scheme == sdk.SchemeCredential && slash > 0 {
			return id.ID[:slash]
		}
	}
	return c.user
}

// refusedSpan returns the keys of a request. Of a transaction it prefers a part that roles refuse.
func (c *Caller) refusedSpan(request any) sdk.KeySpan {
	switch q := request.(type) {
	case ranged:
		return spanOf(q)
	case interface{ GetKey() []byte }:
		return sdk.KeySpan{Start: string(q.GetKey())}
	case interface{ GetName() []byte }:
		return contenders(q.GetName())
	case *v3electionpb.ProclaimRequest:
		return sdk.KeySpan{Start: string(q.GetLeader().GetKey())}
	case *v3electionpb.ResignRequest:
		return sdk.KeySpan{Start: string(q.GetLeader().GetKey())}
	case *pb.TxnRequest:
		return c.refusedSpanOfTxn(q)
	}
	return sdk.KeySpan{}
}

func (c *Caller) refusedSpanOfTxn(q *pb.TxnRequest) sdk.KeySpan {
	rights, compares, ops := c.Rights(), q.GetCompare(), slices.Concat(q.GetSuccess(), q.GetFailure())
	compare := slices.IndexFunc(compares, func(compare *pb.Compare) bool { return !rights.allowReading(compare) })
	op := slices.IndexFunc(ops, rights.refuseOp)
	switch {
	case op < 0 && len(compares) > 0:
		return spanOf(compares[max(compare, 0)])
	case len(ops) > 0:
		return c.refusedSpan(requestOf(ops[max(op, 0)]))
	}
	return sdk.KeySpan{}
}

func requestOf(op *pb.RequestOp) any {
	switch op := op.GetRequest().(type) {
	case *pb.RequestOp_RequestRange:
		return op.RequestRange
	case *pb.RequestOp_RequestPut:
		return op.RequestPut
	case *pb.RequestOp_RequestDeleteRange:
		return op.RequestDeleteRange
	}
	return op.GetRequestTxn()
}

func shorten(key string) string {
	if len(key) > maxLoggedKey {
		return key[:maxLoggedKey] + "…"
	}
	return key
}
