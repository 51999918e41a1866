package plugin

import (
	"context"
	"sync"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/plugin/pluginpb"
)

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
