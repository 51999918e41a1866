package peer

import "github.com/hashicorp/raft"

// SendCommitted sends committed entries, as the leader of a term, to a node to which raft sends nothing. They follow the
// entry after, which is of that term. taken is false when the node lacks that entry, or knows a later term.
func (t *Transport) SendCommitted(term uint64, to raft.Server, after uint64, entries []*raft.Log) (taken bool, err error) {
	req := t.appendHeader(term)
	req.PrevLogEntry, req.PrevLogTerm, req.Entries, req.LeaderCommitIndex = after, term, entries, after+uint64(len(entries))
	var resp raft.AppendEntriesResponse
	err = t.NetworkTransport.AppendEntries(to.ID, to.Address, &req, &resp)
	return resp.Success, err
}
