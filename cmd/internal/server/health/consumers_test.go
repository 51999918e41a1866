package health

import (
	"reflect"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/doctor"
	"github.com/grove-coordination/grove/sdk"
)

func TestOwnerSeesOnlyWhichOfItsOwnConsumersHaveMissedChanges(t *testing.T) {
	fault := func(account, state string, n int) doctor.ConsumerFault {
		return doctor.ConsumerFault{Account: account, State: state, Amount: n}
	}
	const missed = "missed_changes"
	probes := []doctor.Probe{{Vitals: doctor.Vitals{Frontends: []doctor.Frontend{{Name: "nats", Consumers: []doctor.ConsumerFault{
		fault("ann", missed, 1), fault("ben", missed, 2), fault("shop.worker", missed, 4), fault("shop.worker", "lagging", 8),
	}}}}}}
	e := NewExaminer(new(fakeCluster), localVitals, nil)
	check := func(who []sdk.Identity, want ...doctor.ConsumerFault) {
		t.Helper()
		if got := e.Redact(t.Context(), probes, who)[0].Frontends[0].Consumers; !reflect.DeepEqual(got, want) {
			t.Errorf("%v sees %v, want %v", who, got, want)
		}
	}
	check([]sdk.Identity{{Scheme: sdk.SchemeCredential, ID: "ann/password-1"}, {Scheme: sdk.SchemeSASL, ID: "ann"}},
		fault("ann", missed, 1), fault("shop.worker", missed, 4), fault("", missed, 2), fault("", "lagging", 8))
	check(nil, fault("", missed, 7), fault("", "lagging", 8))
}
