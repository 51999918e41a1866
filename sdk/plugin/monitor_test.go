package plugin

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	grpcstatus "google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/plugin/pluginpb"
)

// reportFunc is a plugin's service Monitor.
type reportFunc func() (*pluginpb.ReportReply, error)

func (f reportFunc) Report(context.Context, *pluginpb.ReportRequest, ...grpc.CallOption) (*pluginpb.ReportReply, error) {
	return f()
}

// quorumHost serves or does not.
type quorumHost struct {
	sdk.UnimplementedHost
	serving bool
}

func (h quorumHost) Status(context.Context) (sdk.Status, error) {
	return sdk.Status{Serving: h.serving}, nil
}

// guarded is a frontend with a watchdog.
type guarded struct {
	sdk.Frontend
	Watchdog
}

// deadlocked is a frontend without a health check, whose Ready does not return.
type deadlocked struct {
	sdk.Frontend
	ctx context.Context
}

func (d deadlocked) Ready() (string, error) { <-d.ctx.Done(); return "", nil }

func TestOnlyAFrontendThatHangsIsEnded(t *testing.T) {
	reportOf := func(ctx context.Context, f sdk.Frontend) reportFunc {
		r := &monitorServer{frontend: f, life: ctx}
		return func() (*pluginpb.ReportReply, error) { return r.Report(ctx, nil) }
	}
	hangs := func(ctx context.Context) reportFunc {
		f := new(guarded)
		f.Begin(ctx, time.Second)
		return reportOf(ctx, f)
	}
	for name, test := range map[string]struct {
		plugin   func(context.Context) reportFunc
		noQuorum bool
		want     string
	}{
		"a handler hangs":            {plugin: hangs, want: "handlers hang: 1 (10 times in a row)"},
		"it waits for a quorum":      {plugin: hangs, noQuorum: true},
		"Ready waits for a deadlock": {plugin: func(ctx context.Context) reportFunc { return reportOf(ctx, deadlocked{ctx: ctx}) }, want: "does not answer"},
		"handlers time out": {plugin: func(ctx context.Context) reportFunc {
			f := new(guarded)
			go func() {
				for ctx.Err() == nil {
					request, done := f.Begin(ctx, time.Minute)
					<-request.Done()
					done()
				}
			}()
			return reportOf(ctx, f)
		}},
		"a starved machine delays the answers, and fails most": {plugin: func(context.Context) reportFunc {
			calls := 0
			return func() (*pluginpb.ReportReply, error) {
				<-time.After(time.Minute)
				if calls++; calls%badReports == 0 {
					return &pluginpb.ReportReply{}, nil
				}
				return &pluginpb.ReportReply{Problem: "late"}, nil
			}
		}},
		"it lacks the service Monitor": {plugin: func(context.Context) reportFunc {
			return func() (*pluginpb.ReportReply, error) { return nil, grpcstatus.Error(codes.Unimplemented, "") }
		}},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			err := new(monitor).watch(ctx, test.plugin(ctx), quorumHost{serving: !test.noQuorum})
			if (err == nil) != (test.want == "") || !strings.Contains(fmt.Sprint(err), test.want) {
				t.Errorf("%s: %v, want %q", name, err, test.want)
			}
		})
	}
}

func TestBadMetricsAreLeftOutWithAWarning(t *testing.T) {
	for want, bad := range map[string]*pluginpb.Metric{
		"begins with a letter":    {Name: "two words"},
		"same name and labels":    {Name: "good", Labels: map[string]string{"empty": ""}},
		`"plugin" cannot be`:      {Name: "a", Labels: map[string]string{"plugin": "nats"}},
		"has more than 128 bytes": {Name: "a", Labels: map[string]string{"b": strings.Repeat("x", 129)}},
	} {
		if valid, warning := checkMetrics([]*pluginpb.Metric{{Name: "good"}, bad}); len(valid) != 1 || !strings.Contains(warning, want) {
			t.Errorf("%v, %q, want %q", valid, warning, want)
		}
	}
}
