package teams

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/nats-io/nats.go"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/grove-coordination/grove/sdk"
)

// refusal lists the errors with which the protocols refuse one kind of forbidden request. A check passes only with one of
// them: a timeout or a lost connection does not show that the server would have refused.
type refusal []error

var (
	noPermission = refusal{sdk.CodeNoAuth, rpctypes.ErrPermissionDenied, errors.New("403 Forbidden")}
	wrongLogin   = refusal{sdk.CodeAuthFailed, rpctypes.ErrAuthFailed, errors.New("401 Unauthorized"), nats.ErrAuthorization}
	byModule     = refusal{sdk.CodeBadArguments, errors.New(moduleReason)}
	overQuota    = refusal{sdk.CodeQuotaExceeded}
	compacted    = refusal{rpctypes.ErrCompacted}
)

// unexpected returns an error unless a request has succeeded or got this refusal. It also compares the texts, because some
// protocols carry nothing else.
func (r refusal) unexpected(err error) error {
	matches := func(want error) bool {
		return errors.Is(err, want) || strings.Contains(strings.ToLower(err.Error()), strings.ToLower(want.Error()))
	}
	if err == nil || slices.ContainsFunc(r, matches) {
		return nil
	}
	return fmt.Errorf("a forbidden request has failed, but not with %q: %w", r[0], err)
}

// await repeats a forbidden request until it succeeds or gets this refusal, and reports whether it was refused.
func (r refusal) await(request func(context.Context) error) (refused bool, err error) {
	err = retry(func(ctx context.Context) error {
		answer := request(ctx)
		refused = answer != nil
		return r.unexpected(answer)
	})
	return refused && err == nil, err
}
