package zoocfg

import "regexp"

// keeperSection matches the section of Keeper's settings, in XML or YAML.
var keeperSection = regexp.MustCompile(`(?m)<keeper_server|^\s*keeper_server:`)

// keeperAdvice returns the next steps for a file of ClickHouse Keeper, and "" for any other.
func keeperAdvice(text string) string {
	if !keeperSection.MatchString(text) {
		return ""
	}
	return ". For ClickHouse Keeper, set listen.zookeeper to its tcp_port, cluster.members to the servers of raft_configuration, " +
		"node.id to this one, session.max_timeout to session_timeout_ms, and zookeeper.max_frame to 64MiB. " +
		"'grove snapshot restore --keeper HOST:PORT' copies its data"
}
