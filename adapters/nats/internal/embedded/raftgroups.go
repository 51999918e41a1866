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
