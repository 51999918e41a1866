package monitor

import (
	"strconv"

	"github.com/grove-coordination/grove/adapters/zookeeper/internal/stats"
)

// This file has the commands of the AdminServer that list connections, sessions or watches.

func (r *adminReport) connections() map[string]any {
	return map[string]any{"connections": describeAll(r.plain), "secure_connections": describeAll(r.secure)}
}

func describeAll(conns []*stats.Conn) []map[string]any {
	list := make([]map[string]any, len(conns))
	for i, c := range conns {
		list[i] = describe(c)
	}
	return list
}

// describe returns the values that cons writes for a connection.
func describe(c *stats.Conn) map[string]any {
	s := c.State()
	values := map[string]any{
		"outstanding_requests": s.Outstanding, "packets_received": s.Own.Received, "packets_sent": s.Own.Sent,
		"established": c.Opened.UnixMilli(), "remote_socket_address": c.Remote.String(),
	}
	if s.SessionID == 0 {
		return values
	}
	values["session_id"] = s.SessionID
	values["session_timeout"] = s.Timeout.Milliseconds()
	values["last_operation"] = opName(s.Last.Kind)
	values["last_cxid"] = s.Last.Xid
	values["last_zxid"] = s.Last.Zxid
	values["last_latency"] = s.Last.Latency.Milliseconds()
	values["min_latency"] = s.Own.Min.Milliseconds()
	values["avg_latency"] = int64(s.Own.MeanMillis())
	values["max_latency"] = s.Own.MaxMillis()
	if !s.Last.Sent.IsZero() {
		values["last_response_time"] = s.Last.Sent.UnixMilli()
	}
	return values
}

// dump returns the ephemeral nodes of each session. It returns no expiry times, because only the leader knows them.
func (r *adminReport) dump() map[string]any {
	owners := make(map[string][]string)
	for _, s := range r.sessions {
		if len(s.Ephemerals) > 0 {
			owners[strconv.FormatInt(s.ID, 10)] = s.Ephemerals
		}
	}
	return map[string]any{"expiry_time_to_session_ids": map[string]any{}, "session_id_to_ephemeral_paths": owners}
}

func (r *adminReport) watches() map[string]any {
	sessions := make(map[string][]string)
	for _, s := range r.sessions {
		if len(s.Watches) > 0 {
			sessions[strconv.FormatInt(s.ID, 10)] = watchedPaths(&s)
		}
	}
	return map[string]any{"session_id_to_watched_paths": sessions}
}

func (r *adminReport) watchesByPath() map[string]any {
	return map[string]any{"path_to_session_ids": r.watchers()}
}

func (r *adminReport) watchSummary() map[string]any {
	sessions, paths, watches := r.countWatches()
	return map[string]any{"num_connections": sessions, "num_paths": paths, "num_total_watches": watches}
}
