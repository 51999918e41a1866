package embedded

import "github.com/nats-io/nats-server/v2/server"

// MetaGroup is the name of the raft group in which the servers agree on their streams and consumers.
const MetaGroup = "_meta_"

// RaftGroups returns the server's state in the raft groups of an account, by their names.
func (s *Server) RaftGroups(account string) map[string]server.RaftzGroup {
	if all := s.NATS.Raftz(&server.RaftzOptions{AccountFilter: account}); all != nil {
		return (*all)[account]
	}
	return nil
}

// Meta returns the server's state in [MetaGroup], and false if the server is in no cluster.
func (s *Server) Meta() (server.RaftzGroup, bool) {
	meta, ok := s.RaftGroups(server.DEFAULT_SYSTEM_ACCOUNT)[MetaGroup]
	return meta, ok
}

// stopMetaGroup stops the server's node of [MetaGroup], so that Shutdown stores no snapshot of that group. After a start or
// a catch-up, nats-server applies the list of consumers in a batch. A Shutdown during that batch skips the remaining
// consumers, and then stores the incomplete list as a snapshot. After its next start the server would delete those
// consumers, and as the leader it would create them again without their offsets. No exported state shows such a batch.
func (s *Server) stopMetaGroup() {
	err := withPrivateFields(func() {
		for _, pointer := range pointersIn(s.NATS, "rnMu", "raftNodes") {
			if node := pointer.(server.RaftNode); node.Group() == MetaGroup {
				_ = node.StepDown() // fails if the node does not lead
				node.Stop()
			}
		}
	})
	if err != nil {
		s.log.log.Warn("a stop right after a start can lose durable consumers with this version of nats-server", "error", err)
	}
}
