package zoocfg

import "strings"

// keeperAdvice returns the next steps for an XML file of ClickHouse Keeper, and "" for any other.
func keeperAdvice(text string) string {
	if !strings.Contains(text, "<keeper_server") {
		return ""
	}
	return ". For ClickHouse Keeper, set listen.zookeeper to its tcp_port, cluster.members to the servers of raft_configuration, " +
		"node.id to this one, session.max_timeout to session_timeout_ms, and zookeeper.max_frame to 64MiB. " +
		"'grove snapshot restore --keeper HOST:PORT' copies its data"
}
