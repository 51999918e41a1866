package plugin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	grpcstatus "google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/plugin/pluginpb"
)

const (
	badReports    = 10 // in a row end a plugin
	maxMetrics    = 1000
	maxLabels     = 8
	maxMetricText = 128 // bytes of a name, or of a label's value
)

// monitor is the host's end of the service Monitor: it keeps the latest report of a plugin.
type monitor struct{ latest atomic.Pointer[report] }

// report is what a frontend has said of itself, after the host has checked it.
type report struct {
	warning string
	metrics []sdk.Metric
}

func (m *monitor) report() report { return *cmp.Or(m.latest.Load(), new(report)) }

// watch asks for a report at intervals. It returns an error when the frontend must be restarted, and nil when ctx ends or
// the plugin has no such service.
//
// It counts reports and not time, and only those that the process has sent. So a machine that gives the process or the host
// no time does not make a frontend count as hung. Nor does a server that does not serve, for which handlers may be waiting.
func (m *monitor) watch(ctx context.Context, rpc pluginpb.MonitorClient, host sdk.Host) error {
	defer m.latest.Store(nil)
	for bad := 0; ; {
		reply, err := rpc.Report(ctx, &pluginpb.ReportRequest{})
		if grpcstatus.Code(err) == codes.Unimplemented {
			return nil
		}
		if err == nil { // watchHealth ends a process that does not answer
			metrics, fault := checkMetrics(reply.GetMetrics())
			m.latest.Store(&report{warning: cmp.Or(reply.GetProblem(), fault), metrics: metrics})
			if bad++; reply.GetProblem() == "" || !serves(ctx, host) {
				bad = 0
			}
			if bad == badReports {
				return fmt.Errorf("%s (%d times in a row)", reply.GetProblem(), bad)
			}
		}
		select {
		case <-time.After(healthInterval):
		case <-ctx.Done():
			return nil
		}
	}
}

func serves(ctx context.Context, host sdk.Host) bool {
	status, err := host.Status(ctx)
	return err == nil && status.Serving
}

// checkMetrics returns the metrics that can be exported, and a warning about the first that cannot.
func checkMetrics(list []*pluginpb.Metric) (valid []sdk.Metric, warning string) {
	if len(list) > maxMetrics {
		list, warning = list[:maxMetrics], fmt.Sprintf("the frontend has more than %d metrics, and the rest is left out", maxMetrics)
	}
	seen := make(map[string]bool, len(list))
	for _, m := range list {
		err := checkMetric(m)
		key := fmt.Sprintf("%s%q", m.GetName(), m.GetLabels())
		if err == nil && seen[key] {
			err = errors.New("another one has the same name and labels")
		}
		if err != nil {
			warning = cmp.Or(warning, fmt.Sprintf("the metric %.40q is left out: %v", m.GetName(), err))
			continue
		}
		seen[key] = true
		valid = append(valid, sdk.Metric{Name: m.GetName(), Labels: m.GetLabels(), Value: m.GetValue()})
	}
	return valid, warning
}

var metricName = regexp.MustCompile(fmt.Sprintf(`^[a-zA-Z]\w{0,%d}$`, maxMetricText-1))

// checkMetric returns why a metric cannot be exported. It drops empty labels, which Prometheus treats as absent.
func checkMetric(m *pluginpb.Metric) error {
	switch {
	case !metricName.MatchString(m.GetName()):
		return fmt.Errorf("a name has at most %d letters, digits and underscores, and begins with a letter", maxMetricText)
	case len(m.GetLabels()) > maxLabels:
		return fmt.Errorf("it has more than %d labels", maxLabels)
	}
	for name, value := range m.GetLabels() {
		switch {
		case !metricName.MatchString(name) || name == "plugin":
			return fmt.Errorf("%.40q cannot be the name of a label", name)
		case len(value) > maxMetricText:
			return fmt.Errorf("its label %s has more than %d bytes", name, maxMetricText)
		case value == "":
			delete(m.Labels, name)
		}
	}
	return nil
}

// reportWait is how long a plugin waits for its frontend before it reports that the frontend does not answer.
const reportWait = time.Second

// monitorServer is the plugin's end of the service Monitor. It asks the frontend in a goroutine, so that it can answer the
// host while the frontend hangs. That goroutine ends when the frontend has answered.
type monitorServer struct {
	pluginpb.UnimplementedMonitorServer
	frontend sdk.Frontend
	life     context.Context // ends with the frontend

	mu      sync.Mutex                 // guards pending, and lets one Report run at a time
	pending chan *pluginpb.ReportReply // gets the answer to the open question; nil if there is none
}

// Report implements pluginpb.MonitorServer.
func (r *monitorServer) Report(context.Context, *pluginpb.ReportRequest) (*pluginpb.ReportReply, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.pending == nil {
		answer := make(chan *pluginpb.ReportReply, 1)
		r.pending = answer
		go func() { answer <- r.ask() }()
	}
	select {
	case reply := <-r.pending:
		r.pending = nil
		return reply, nil
	case <-time.After(reportWait):
		return &pluginpb.ReportReply{Problem: "the frontend does not answer its health check"}, nil
	}
}

// ask collects the frontend's health and metrics. It also calls Ready, and so finds a deadlock in many a frontend that has
// no health check.
func (r *monitorServer) ask() *pluginpb.ReportReply {
	reply := new(pluginpb.ReportReply)
	ready := readiness(r.frontend).GetWhyNot() == ""
	if checker, ok := r.frontend.(sdk.HealthChecker); ok && ready {
		if err := checker.CheckHealth(r.life); err != nil {
			reply.Problem = "the health check fails: " + clean(err.Error())
		}
	}
	if meter, ok := r.frontend.(sdk.Meter); ok {
		metrics := meter.Metrics()
		reply.Metrics = each(metrics[:min(len(metrics), maxMetrics+1)], metric) // the extra one makes the host warn
	}
	return reply
}

func metric(m sdk.Metric) *pluginpb.Metric {
	labels := make(map[string]string, len(m.Labels))
	for name, value := range m.Labels {
		labels[clean(name)] = clean(value)
	}
	return &pluginpb.Metric{Name: clean(m.Name), Labels: labels, Value: m.Value}
}

// A Watchdog finds handlers that hang. A frontend that embeds it is an [sdk.HealthChecker]. The zero value is ready for use,
// by many goroutines.
type Watchdog struct {
	mu      sync.Mutex // guards running
	running map[*time.Time]struct{}
}

// Begin tells the watchdog that a handler begins a request. The handler uses the returned context, which ends after limit,
// and calls done when it has finished. So a handler that waits for a slow server returns in time, and only one that ignores
// its context counts as hung.
func (w *Watchdog) Begin(ctx context.Context, limit time.Duration) (_ context.Context, done func()) {
	deadline := new(time.Now().Add(limit))
	ctx, cancel := context.WithDeadline(ctx, *deadline)
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.running == nil {
		w.running = make(map[*time.Time]struct{})
	}
	w.running[deadline] = struct{}{}
	return ctx, func() {
		cancel()
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(w.running, deadline)
	}
}

// watchdogGrace is the time that a handler has to return after its deadline.
const watchdogGrace = 2 * time.Second

// CheckHealth implements sdk.HealthChecker. It returns an error while a handler runs long after its deadline.
func (w *Watchdog) CheckHealth(context.Context) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	hung := 0
	for deadline := range w.running {
		if time.Since(*deadline) > watchdogGrace {
			hung++
		}
	}
	if hung > 0 {
		return fmt.Errorf("handlers hang: %d", hung)
	}
	return nil
}
