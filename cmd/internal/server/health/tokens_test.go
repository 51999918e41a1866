package health

import (
	"context"
	"slices"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/doctor"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// Access lists two tokens, on two pages. The second page has a stream too.
func (*fakeCluster) Access(_ context.Context, _ sdk.Operator, request access.Request) (access.Reply, error) {
	if request.After == "" {
		return access.Reply{Tokens: []access.Token{{ID: "own"}}, Next: "own"}, nil
	}
	return access.Reply{Tokens: []access.Token{{ID: "service"}}, Streams: []access.Stream{{Account: "shop.worker"}}}, nil
}

func TestUserSeesOnlyTheExpiringTokensThatItMayList(t *testing.T) {
	all := []doctor.Token{{ID: "neighbour"}, {ID: "own"}, {ID: "service"}}
	probes := []doctor.Probe{{Vitals: doctor.Vitals{Accounts: doctor.Accounts{Expiring: slices.Clone(all)}}}}
	e := NewExaminer(new(fakeCluster), localVitals, nil)
	if got := e.Redact(t.Context(), probes, nil)[0].Accounts.Expiring; len(got) > 0 {
		t.Errorf("a client without a login sees %v", got)
	}
	ann := []sdk.Identity{{Scheme: sdk.SchemeCredential, ID: "ann/password-1"}}
	if got := e.Redact(t.Context(), probes, ann)[0].Accounts.Expiring; !slices.Equal(got, all[1:]) {
		t.Errorf("the owner sees %v", got)
	}
}
