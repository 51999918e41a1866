package copier

import (
	"context"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/adapters/etcd/internal/copytarget"
)

// unknownToken has the form of etcd's tokens, but is too short to be one.
const unknownToken = "grovecopy.1"

// The copy prints these lines about renewals if etcd asks for logins.
const (
	renewalsStayOpen  = "etcd lets any client renew a lease, and so will Grove for the copied leases, until they end"
	renewalsNeedLogin = moreStrict + "Grove does not know etcd's tokens: a client that does not log in again for a renewal, such as jetcd, " +
		"loses its leases unless it also watches, reads or writes"
)

// adoptRenewalRule lets any client renew the copied leases if etcd asks for logins, but not at a renewal. It tests that,
// because etcd has added the check in patch releases, and distributions backport such changes.
func (l *leases) adoptRenewalRule(ctx context.Context, say func(string)) error {
	stranger := metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, unknownToken) // etcd takes the first token
	_, err := l.from.header(stranger)
	if codeOf(err) != codes.Unauthenticated {
		return err
	}
	err = l.from.renewWithRetry(stranger, 0) // no lease has that ID
	if err == nil {
		err = l.to.ask(ctx, copytarget.OpenLeaseMethod, &pb.LeaseTimeToLiveResponse{ID: -1}, new(pb.ResponseHeader))
	}
	switch codeOf(err) {
	case codes.OK:
		l.grantMethod = copytarget.OpenLeaseMethod
		say(renewalsStayOpen)
	case codes.Unauthenticated: // etcd checks renewals
		say(renewalsNeedLogin)
	default:
		return err
	}
	return nil
}

// renewWithRetry renews a lease, which the store may lack. It repeats that while the store is unavailable.
func (s side) renewWithRetry(ctx context.Context, id int64) error {
	for began := time.Now(); ; {
		err := s.renew(ctx, id)
		if err == nil {
			return nil
		}
		if !retry(ctx, err, began) {
			return sideError{s.name, status.Convert(err)}
		}
	}
}

func (s side) renew(ctx context.Context, id int64) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	stream, err := pb.NewLeaseClient(s.conn).LeaseKeepAlive(ctx)
	if err != nil {
		return err
	}
	_ = stream.Send(&pb.LeaseKeepAliveRequest{ID: id}) // Recv has the error
	_, err = stream.Recv()
	return err
}
