package peer

import "github.com/hashicorp/raft"

// SendCommitted sends committed entries, as the leader of a term, to a node to which raft sends nothing. They follow the
// entry after, which is of that term. taken is false when the node lacks that entry, or knows a later term.
func (t *Transport) SendCommitted(term uint64, to raft.Server, after uint64, entries []*raft.Log) (taken bool, err error) {
	taken, _, err = t.SendBehind(term, to, &raft.Log{Index: after, Term: term}, entries)
	return taken, err
}

// SendBehind is SendCommitted for entries that follow an entry of any term. It also returns the index of the node's last
// entry before the message.
func (t *Transport) SendBehind(term uint64, to raft.Server, before *raft.Log, entries []*raft.Log) (taken bool, last uint64, err error) {
	req := t.appendHeader(term)
	req.PrevLogEntry, req.PrevLogTerm, req.Entries = before.Index, before.Term, entries
	req.LeaderCommitIndex = before.Index + uint64(len(entries))
	var resp raft.AppendEntriesResponse
	err = t.named.AppendEntries(to.ID, to.Address, &req, &resp)
	return resp.Success, resp.LastLog, err
}
