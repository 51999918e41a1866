package sdktest_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/sdktest"
)

func TestFaultsKeepTheCapabilitiesOfTheirHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		faults := sdktest.NewFaults(openCore(t))
		host, ctx := faults, t.Context()
		if err := host.Sync(ctx); err != nil {
			t.Errorf("sync: %v", err)
		}
		if _, ok := open(t, faults).(sdk.Auditor); !ok {
			t.Error("the session has lost its audit log")
		}

		elected := faults.ChangeLeader()
		began := time.Now()
		if err := host.Sync(ctx); !errors.Is(err, sdk.ErrNotServing) {
			t.Errorf("sync without a leader: %v", err)
		}
		if err := host.MoveLeader(ctx, sdk.Operator{}, "n1"); !errors.Is(err, sdk.ErrNotServing) {
			t.Errorf("move the leadership without a leader: %v", err)
		}
		if _, err := host.KeyStatus(ctx, "/nothing"); !errors.Is(err, sdk.CodeNoNode) {
			t.Errorf("read keys without a leader: %v", err)
		}
		outage, err := host.AwaitOutage(ctx, sdk.NoOutage)
		if took := time.Since(began); outage != sdk.OutageCutOff || took != sdk.OutageDelay {
			t.Errorf("after %v without a leader: outage %q, %v", took, outage, err)
		}

		time.AfterFunc(time.Minute, elected)
		outage, err = host.AwaitOutage(ctx, outage)
		if took := time.Since(began); outage != sdk.NoOutage || took != sdk.OutageDelay+time.Minute {
			t.Errorf("after the election, %v later: outage %q, %v", took, outage, err)
		}
	})
}

// racingHost has a feed that gives a transaction just after the feed was dropped.
type racingHost struct {
	sdk.UnimplementedHost
	sdk.Feed
	drop func()
}

func (h *racingHost) Follow(context.Context, sdk.Following) (sdk.Feed, error) { return h, nil }
func (h *racingHost) Status(context.Context) (sdk.Status, error)              { return sdk.Status{Floor: 2}, nil }

func (h *racingHost) Next(_ context.Context, dst []sdk.Transaction) (int, error) {
	h.drop()
	dst[0].Zxid = 7
	return 1, nil
}

// A test of a gap drops the feed, writes the change that the frontend must miss, and compacts it.
func TestFrontendMissesWhatComesAfterADrop(t *testing.T) {
	host := new(racingHost)
	faults := sdktest.NewFaults(host)
	host.drop = faults.Drop
	feed, err := faults.Follow(t.Context(), sdk.Following{})
	if err != nil {
		t.Fatal(err)
	}
	n, err := feed.Next(t.Context(), make([]sdk.Transaction, 1))
	if given := faults.Counts().Given; n != 0 || !errors.Is(err, sdk.ErrNotServing) || given != 0 {
		t.Errorf("the feed gave %d transactions, up to zxid %d; error %v", n, given, err)
	}
	faults.Compact(7)
	if status, err := faults.Status(t.Context()); status.Floor != 7 {
		t.Errorf("the status has the floor %d, want 7; error %v", status.Floor, err)
	}
}
