package monitor

import (
	"os"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// mntr writes those of ZooKeeper's metrics that Grove has.
func (r *report) mntr() {
	total, outstanding := r.totals()
	r.value("version", r.version())
	r.value("server_state", r.mode())
	r.value("avg_latency", decimal(total.MeanMillis()))
	r.value("min_latency", total.Min.Milliseconds())
	r.value("max_latency", total.MaxMillis())
	r.value("packets_received", total.Received)
	r.value("packets_sent", total.Sent)
	r.value("num_alive_connections", len(r.conns))
	r.value("outstanding_requests", outstanding)
	r.value("znode_count", r.status.Nodes)
	r.value("watch_count", r.status.Watches)
	r.value("ephemerals_count", r.status.Ephemerals)
	r.value("approximate_data_size", r.status.DataSize)
	r.value("global_sessions", r.status.Sessions)
	r.value("local_sessions", 0)
	r.value("uptime", r.uptime().Milliseconds())
	r.descriptors()
	r.errorCounts()
	r.cluster()
}

// errorCounts writes the errors of clients since the server started. srst does not reset them.
func (r *report) errorCounts() {
	var refused, oversized, failedLogins, noHandshake, dropped int64
	for _, port := range r.counters {
		refused += port.Refused.Load()
		oversized += port.Oversized.Load()
		failedLogins += port.FailedLogins.Load()
		noHandshake += port.NoHandshake.Load()
		dropped += port.Slow.Load() + port.Malformed.Load()
	}
	r.value("connection_rejected", refused)
	r.value("large_requests_rejected", oversized)
	r.value("auth_failed_count", failedLogins)
	r.value("sessionless_connections_expired", noHandshake)
	r.value("connection_drop_count", dropped)
}

// peerStates has ZooKeeper's name for the state of a serving member in each role.
var peerStates = map[sdk.Role]string{
	sdk.RoleLeader: "leading - broadcast", sdk.RoleFollower: "following - broadcast", sdk.RoleObserver: "observing - broadcast",
}

// cluster writes the state of this member and the number of voters, unless there is only one.
func (r *report) cluster() {
	voters := 0
	for _, m := range r.status.Members {
		if !m.Observer {
			voters++
		}
	}
	if voters < 2 {
		return
	}
	if state, ok := peerStates[r.status.Role]; ok && r.status.Serving {
		r.value("peer_state", state)
	}
	r.value("quorum_size", voters)
	if r.status.Role == sdk.RoleLeader {
		r.learners()
	}
}

// learners writes how many voters and observers follow this leader now.
func (r *report) learners() {
	observers := 0
	for _, m := range r.status.Members {
		if m.Observer && slices.Contains(r.status.Learners, m.ID) {
			observers++
		}
	}
	r.value("learners", len(r.status.Learners))
	r.value("synced_followers", len(r.status.Learners)-observers)
	r.value("synced_observers", observers)
}

// value writes one metric.
func (r *report) value(name string, value any) {
	r.line("zk_%s\t%v", name, value)
	if r.values != nil {
		r.values[name] = value
	}
}

// decimal is a number that fmt prints as Java does.
type decimal float64

func (d decimal) String() string { return formatDecimal(float64(d)) }

// descriptors writes the number of open files and its limit, on systems that have /proc.
func (r *report) descriptors() {
	if open, err := os.ReadDir("/proc/self/fd"); err == nil {
		r.value("open_file_descriptor_count", len(open))
	}
	limits, err := os.ReadFile("/proc/self/limits")
	if err != nil {
		return
	}
	if _, line, ok := strings.Cut(string(limits), "\nMax open files"); ok {
		if fields := strings.Fields(line); len(fields) > 0 {
			r.value("max_file_descriptor_count", numberOrText(fields[0]))
		}
	}
}
