package plugins

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// frail is a host with outages, and a frontend that ends with each of them.
type frail struct {
	sdk.UnimplementedHost
	signal sdk.OutageSignal
	starts atomic.Int32
}

func (f *frail) AwaitOutage(ctx context.Context, known sdk.Outage) (sdk.Outage, error) {
	return f.signal.Await(ctx, func(now sdk.Outage) bool { return now != known })
}

func (*frail) Name() string { return "frail" }

func (f *frail) Serve(ctx context.Context, host sdk.Host) error {
	f.starts.Add(1)
	outage, _ := host.AwaitOutage(ctx, sdk.NoOutage)
	return outage
}

func TestAPluginThatEndsInAnOutageReturnsWithItsMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := new(frail)
		spec := Spec{Name: "frail", Builtin: func(*slog.Logger) sdk.Frontend { return f }}
		go func() { _ = New(quiet, nil).Run(t.Context(), f, []Spec{spec}) }()
		f.signal.Set(sdk.OutagePaused)
		time.Sleep(time.Hour)
		f.signal.Set(sdk.NoOutage)
		synctest.Wait()
		if starts := f.starts.Load(); starts != 2 {
			t.Errorf("the plugin was started %d times, want once before the outage and once after it", starts)
		}
	})
}
