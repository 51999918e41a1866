package copier

import (
	"context"
	"encoding/binary"
	"errors"
	"regexp"
	"slices"
	"strconv"

	"go.etcd.io/bbolt"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

var authRevisionMetric = regexp.MustCompile(`(?m)^etcd_debugging_auth_revision (\S+)$`)

// authState reads whether etcd asks for logins, and the revision of its users. Release 3.4 has no request for that.
// It shows the revision among its metrics, and both in its snapshot.
type authState struct {
	from    side
	pages   pages
	release release

	needsSnapshot bool                   // the metric is out of reach
	last          *pb.AuthStatusResponse // from the metrics; nil before
}

func (a *authState) read(ctx context.Context) (*pb.AuthStatusResponse, error) {
	if !a.release.lacks(release{5, 0}) {
		return a.from.authStatus(ctx)
	}
	if _, err := a.from.header(ctx); err != nil { // the member has all changes then
		return nil, err
	}
	if !a.needsSnapshot {
		revision, err := a.revision(ctx)
		if err == nil {
			return a.withRevision(ctx, revision)
		}
		if a.last != nil {
			return nil, sideError{a.from.name, status.New(codes.Unavailable, err.Error())}
		}
		a.needsSnapshot = true
	}
	return a.fromSnapshot(ctx)
}

func (a *authState) revision(ctx context.Context) (uint64, error) {
	page, err := a.pages.get(ctx, "/metrics")
	if err != nil {
		return 0, err
	}
	match := authRevisionMetric.FindSubmatch(page)
	if match == nil {
		return 0, errors.New("its metrics lack the revision of the users")
	}
	revision, err := strconv.ParseFloat(string(match[1]), 64)
	return uint64(revision), err
}

// withRevision learns from the refusal of an empty login whether logins are enabled. etcd logs it if they are, so it
// then asks again only at another revision, which 'auth disable' causes.
func (a *authState) withRevision(ctx context.Context, revision uint64) (*pb.AuthStatusResponse, error) {
	if a.last.GetEnabled() && a.last.GetAuthRevision() == revision {
		return a.last, nil
	}
	err := a.from.ask(ctx, pb.Auth_Authenticate_FullMethodName, new(pb.AuthenticateRequest), new(pb.AuthenticateResponse))
	disabled := isRefusal(err, rpctypes.ErrGRPCAuthNotEnabled)
	if err != nil && !disabled && !isRefusal(err, rpctypes.ErrGRPCAuthFailed) {
		return nil, err
	}
	a.last = &pb.AuthStatusResponse{Enabled: !disabled, AuthRevision: revision}
	return a.last, nil
}

func (a *authState) fromSnapshot(ctx context.Context) (*pb.AuthStatusResponse, error) {
	state := new(pb.AuthStatusResponse)
	return state, a.from.viewSnapshot(ctx, func(tx *bbolt.Tx) error {
		bucket := tx.Bucket([]byte("auth"))
		if bucket == nil {
			return errors.New("etcd's snapshot does not say whether logins are enabled")
		}
		state.Enabled = slices.Equal(bucket.Get([]byte("authEnabled")), []byte{1})
		if revision := bucket.Get([]byte("authRevision")); len(revision) == 8 {
			state.AuthRevision = binary.BigEndian.Uint64(revision)
		}
		return nil
	})
}
