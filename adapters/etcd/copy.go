package etcd

import (
	"context"

	"google.golang.org/grpc"

	"github.com/grove-coordination/grove/adapters/etcd/internal/copier"
)

// Copied is what both stores have at the end of a copy.
type Copied = copier.Result

// Copy copies the keys and leases of a running etcd to this frontend, with their revisions. It follows etcd until stop is
// closed; with a nil channel it ends when it has caught up. It tells report of each step. It succeeds only if both stores
// had the same keys at the end.
func Copy(ctx context.Context, from, to grpc.ClientConnInterface, stop <-chan struct{}, report func(string)) (Copied, error) {
	return (&copier.Copy{From: from, To: to, Stop: stop, Report: report}).Run(ctx)
}

// CopyWithUsers is [Copy] that also gives Grove the users and roles of etcd, with their passwords, and removes other users
// and roles of the keys. If etcd asks for logins, its last step enables them. It needs etcd's role root.
func CopyWithUsers(ctx context.Context, from, to grpc.ClientConnInterface, stop <-chan struct{}, report func(string)) (Copied, error) {
	return (&copier.Copy{From: from, To: to, Stop: stop, Report: report, Users: true}).Run(ctx)
}
