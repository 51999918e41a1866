package zookeeper

import (
	"context"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// linkless is a host that fails every login.
type linkless struct {
	sdk.UnimplementedHost
	err error
}

func (h linkless) LogIn(context.Context, sdk.Credentials) ([]sdk.Identity, error) { return nil, h.err }

// A starting member cannot look up a link. The port then leaves the client of a read-only session to the session's gate.
func TestUnknownLinkClosesNoConnection(t *testing.T) {
	for err, want := range map[error]bool{sdk.ErrNoAccount: false, sdk.OutageStarting: true} {
		a := authentication{require: sdk.Requirement{Schemes: []string{schemeSASL}}}
		a.acceptLinks(t.Context(), linkless{err: err}, []sdk.Identity{{Scheme: "ip", ID: "192.0.2.1"}})
		if got := a.lets(sdk.OpGetData); got != want {
			t.Errorf("after %q the port passes a read on: %v", err, got)
		}
	}
}
