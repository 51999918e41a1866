package store

import (
	"errors"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/grove-coordination/grove/sdk"
)

// Clients compare errors with ErrNoSpace, so the reason of a subtree's quota must not replace that error.
func TestQuotaOfSubtreeIsEtcdsError(t *testing.T) {
	refuse := func(reason string) error {
		return Refusal(&sdk.Message{Code: sdk.CodeQuotaExceeded, Result: sdk.Result{Refusal: &sdk.Refusal{Code: sdk.CodeQuotaExceeded, Reason: reason}}})
	}
	if err := refuse(sdk.ReasonQuota + ` "/etcd" would have 3 nodes`); !errors.Is(err, rpctypes.ErrGRPCNoSpace) {
		t.Errorf("the quota of a subtree: %v", err)
	}
	if err := refuse("quota exceeded: the space shop would have 3 nodes"); !strings.Contains(err.Error(), "the space shop") {
		t.Errorf("the quota of a space: %v", err)
	}
}
