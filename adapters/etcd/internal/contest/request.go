package contest

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/adapters/etcd/internal/auth"
	"github.com/grove-coordination/grove/adapters/etcd/internal/store"
	"github.com/grove-coordination/grove/sdk"
)

// Several requests for one key can run at once, at different members, because clients repeat requests. One that fails must
// not delete a key for which another waits, or which another has reported as the winner. They agree through the version of
// the key:
//
//   - At an odd version, the request that wrote it may delete the key if it is unchanged. Any other request first claims the
//     key: it writes it again, which makes the version even.
//   - At an even version no request deletes the key. One that fails makes the version odd, but only while an older key
//     proves that no request has won with this one. It deletes the key if no other request claims it within claimTime.
//   - The oldest key may have a holder, which must see no change. So a request claims that key in the root, with
//     store.Claims. Each delete depends on an older key, or on the root.
//
// So a request that is not repeated writes once, and deletes its key at once when it fails.

// claimTime is how long a failed request waits for others to claim a key that they share.
const claimTime = time.Second

// request is one Lock or Campaign call. One goroutine uses it.
type request struct {
	*Queue
	place
	contenders sdk.KeySpan
	wrote      int64 // the revision of its last write, or 0
	claimed    int64 // the revision of the write that it has claimed in the root, or 0
	repeatable bool  // the client has named the lease, so other requests may have the same key
}

// standing is what a member has of a contender at a revision.
type standing struct {
	revision int64
	own      sdk.Key
	ahead    *place // the key right before it, or nil
}

// enter creates a key for the lease, or gives its existing one the value.
func (r *request) enter(ctx context.Context, names keyNames, c contender) error {
	span, value := names.span(), c.value
	search := &pb.RangeRequest{Key: []byte(span.Start), RangeEnd: []byte(span.End), Limit: searchedKeys}
	get := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: search}}
	r.key = names.base
	for unchanged := createdBefore(span, 1); ; {
		if err := r.Cluster.Stalls.Abandoned(ctx); err != nil {
			return store.Failure(err)
		}
		txn := when(putOp(&pb.PutRequest{Key: []byte(r.key), Value: value, Lease: r.lease}), unchanged)
		txn.Failure = []*pb.RequestOp{get}
		done, err := r.KV.Txn(context.WithoutCancel(ctx), txn) // only a known outcome can be undone
		if err != nil {
			return err
		}
		if done.GetSucceeded() {
			r.wrote = done.GetHeader().GetRevision()
			r.created = cmp.Or(r.created, r.wrote)
			return nil
		}
		found := names.oldest(done.GetResponses()[0].GetResponseRange().GetKvs())
		if found == nil {
			r.key, r.created, unchanged = names.base, 0, createdBefore(span, done.GetHeader().GetRevision()+1)
			continue
		}
		r.key, r.created = string(found.GetKey()), found.GetCreateRevision()
		if c.keepsValue {
			value = found.GetValue()
		}
		if found.GetLease() == r.lease && bytes.Equal(found.GetValue(), value) {
			return nil
		}
		unchanged = modifiedAt(r.key, found.GetModRevision())
	}
}

// look reads the own key and the one before it. It returns errExpired if the own key is gone.
func (r *request) look(ctx context.Context) (standing, error) {
	found, err := r.Store.ReadKeys(ctx, 0, &sdk.KeyTxn{Then: []sdk.KeyStep{
		{Span: sdk.KeySpan{Start: r.key}},
		{Span: r.contenders, Query: sdk.KeyQuery{MaxCreated: r.created - 1, SortBy: sdk.KeyCreated, Descending: true, Limit: 1}},
	}})
	if err != nil {
		return standing{}, store.Failure(err)
	}
	own, ahead := found.Steps[0].Keys, found.Steps[1].Keys
	if len(own) == 0 || own[0].Created != r.created {
		return standing{}, errExpired
	}
	now := standing{revision: found.Revision, own: own[0]}
	if len(ahead) > 0 {
		now.ahead = &place{key: ahead[0].Key, created: ahead[0].Created}
	}
	return now, nil
}

// await waits until the key is the oldest, and returns a revision at which it was. It returns errOvertaken if the key was
// deleted before the request could claim it.
func (r *request) await(ctx context.Context) (revision int64, err error) {
	for current, queued := false, r.wrote != 0; ctx.Err() == nil; {
		now, err := r.look(ctx)
		switch {
		case errors.Is(err, errExpired) && !queued:
			err = errOvertaken
		case err != nil:
		case now.own.Writes%2 == 1 && now.own.Modified != r.wrote && now.own.Modified != r.claimed:
			queued, err = r.claim(ctx, &now)
		case now.ahead != nil:
			queued, err = true, r.awaitChange(ctx, now.revision, now.ahead.key, r.key)
		case current:
			return now.revision, nil
		default: // this member may be cut off, and the own key long gone
			queued, current, err = true, true, r.Store.Barrier(ctx)
		}
		if err != nil {
			return 0, err
		}
	}
	return 0, store.Failure(context.Cause(ctx))
}

var errOvertaken = errors.New("another request has deleted the key")

// claim tries to protect the key from the request that has written it. It reports whether it knows that it has succeeded.
func (r *request) claim(ctx context.Context, now *standing) (bool, error) {
	if now.ahead == nil {
		err := r.Store.Claims().Add(&now.own)
		if err == nil {
			r.claimed = now.own.Modified
		}
		if !isRefusal(err) {
			return false, err
		}
	}
	written, err := r.rewrite(ctx, &now.own, nil)
	if now.ahead != nil && isRefusal(err) { // a waiter without a claim risks only its place
		err = r.awaitChange(ctx, now.revision, now.ahead.key, r.key)
	}
	return written, err
}

// isRefusal reports whether an ACL, a rule or a quota has refused a write.
func isRefusal(err error) bool {
	code := status.Code(err)
	return code == codes.PermissionDenied || code == codes.InvalidArgument || code == codes.ResourceExhausted
}

func (r *request) may(ctx context.Context, perm sdk.Perm) bool {
	return auth.CallerOf(ctx).Rights().Allow(sdk.KeySpan{Start: r.key}, perm)
}

// rewrite raises the version of the key if it is unchanged, and reports whether it did. Unless ahead is nil, that key must
// exist too. The frontend writes for a client that may not: a claim needs the permission to create, and a withdrawal,
// which names ahead, also that to delete.
func (r *request) rewrite(ctx context.Context, own *sdk.Key, ahead *place) (bool, error) {
	write := r.rewriteAsClient
	if !r.may(ctx, sdk.PermWrite) && r.may(ctx, sdk.PermCreate) && (ahead == nil || r.may(ctx, sdk.PermDelete)) {
		write = r.rewriteAsFrontend
	}
	revision, err := write(context.WithoutCancel(ctx), own, ahead)
	r.wrote = cmp.Or(revision, r.wrote)
	return revision != 0, err
}

func (r *request) rewriteAsClient(ctx context.Context, own *sdk.Key, ahead *place) (revision int64, _ error) {
	txn := when(putOp(&pb.PutRequest{Key: []byte(r.key), Value: own.Data, IgnoreLease: true}), modifiedAt(r.key, own.Modified))
	if ahead != nil {
		txn.Compare = append(txn.Compare, createdAt(*ahead))
	}
	done, err := r.KV.Txn(ctx, txn)
	if !done.GetSucceeded() {
		return 0, err
	}
	return done.GetHeader().GetRevision(), nil
}

func (r *request) rewriteAsFrontend(ctx context.Context, own *sdk.Key, ahead *place) (revision int64, _ error) {
	if ahead == nil {
		return r.Store.Claims().Rewrite(ctx, own)
	}
	exists := sdk.KeyComparison{Span: sdk.KeySpan{Start: ahead.key}, Field: sdk.KeyCreated, Number: ahead.created}
	return r.Store.Claims().Rewrite(ctx, own, exists)
}

// withdraw deletes the key, unless another request waits for it or may have won with it.
func (r *request) withdraw(ctx context.Context) error {
	if r.wrote == r.created {
		if err := r.deleteUnchanged(ctx); err != nil {
			return err
		}
	}
	for {
		now, err := r.look(ctx)
		switch {
		case err != nil || now.ahead == nil:
			return err
		case now.own.Writes%2 == 1 && now.own.Modified != r.wrote: // the writer of that version decides
			return nil
		}
		written, err := r.rewrite(ctx, &now.own, now.ahead)
		if err != nil {
			return err
		}
		if written && now.own.Writes%2 == 0 {
			return r.deleteUnclaimed(ctx)
		}
	}
}

// withdrawLate works like withdraw for a request that has had its answer, and that the client may be about to repeat.
func (r *request) withdrawLate(ctx context.Context) error {
	if err := r.Store.Barrier(ctx); err != nil {
		return err
	}
	if r.wrote == r.created { // a request that claims the key also withdraws it
		return r.deleteUnclaimed(ctx)
	}
	return r.withdraw(ctx)
}

// deleteUnclaimed deletes the key unless it changes within claimTime after the last write of the request.
func (r *request) deleteUnclaimed(ctx context.Context) error {
	brief, cancel := context.WithTimeout(ctx, claimTime)
	defer cancel()
	if err := r.awaitChange(brief, r.wrote, r.key); err != nil && brief.Err() == nil {
		return err
	}
	return r.deleteUnchanged(ctx)
}

// deleteUnchanged deletes the key if this request was the last to write it, and no other has claimed it in the root.
func (r *request) deleteUnchanged(ctx context.Context) error {
	for {
		now, err := r.look(ctx)
		txn := when(deleteOp(r.key), modifiedAt(r.key, r.wrote))
		switch {
		case err != nil || now.own.Modified != r.wrote || !r.may(ctx, sdk.PermDelete):
			return err
		case !r.repeatable:
		case now.ahead == nil:
			return r.Store.Claims().Delete(ctx, &now.own)
		default:
			txn.Compare = append(txn.Compare, createdAt(*now.ahead))
		}
		done, err := r.KV.Txn(ctx, txn)
		if err != nil || done.GetSucceeded() {
			return err
		}
	}
}
