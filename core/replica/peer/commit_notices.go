package peer

import (
	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/coretest/probe"
)

// Every entry of a leader with followers goes through this file: as soon as the entry is committed, the leader tells the
// other members.
//
// Raft alone tells followers that an entry is committed with the next entry that it sends, or after one to two commit
// timeouts (hashicorp/raft, issue 28). A client of a follower would wait that long for each write. Delete this file when
// raft announces commits at once.
//
// The notice is an ordinary AppendEntries message without entries: "in term t, the entry before is i of term t, and
// everything up to i is committed". That is true when the leader sends it, and raft's rules make it safe: raft ignores it in
// a newer term, or without entry i. As in raft's own commit rule, i is always an entry of the leader's term.
//
// The notice follows the entry on the append stream, and needs no reply. A follower that is behind remembers the commit
// until raft has sent the entry (received.go).

// noticeMark is the content of the field Leader of a notice, and earlyMark that of an early append. Raft does not read it,
// because the header has the address of the leader.
const (
	noticeMark = "commit notice"
	earlyMark  = "early append"
)

// mark notes in a message what kind it is.
func mark(req *raft.AppendEntriesRequest, kind string) *raft.AppendEntriesRequest {
	req.Leader = []byte(kind) //lint:ignore SA1019 because it is deprecated, raft does not read it
	return req
}

func hasMark(req *raft.AppendEntriesRequest, kind string) bool {
	return string(req.Leader) == kind //lint:ignore SA1019 see mark
}

// MarkNotice makes a message a commit notice.
func MarkNotice(req *raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	return mark(req, noticeMark)
}

func isNotice(req *raft.AppendEntriesRequest) bool { return hasMark(req, noticeMark) }

// isAnnounced reports whether the leader has announced the commit index of a message to all members. That of raft's own
// messages can be newer.
func isAnnounced(req *raft.AppendEntriesRequest) bool {
	return isNotice(req) || hasMark(req, earlyMark)
}

func markEarly(header raft.AppendEntriesRequest) raft.AppendEntriesRequest {
	return *mark(&header, earlyMark)
}

// commitMessage says that an entry of the leader's term is committed.
func commitMessage(header raft.AppendEntriesRequest, index uint64) *raft.AppendEntriesRequest {
	header.PrevLogEntry, header.PrevLogTerm, header.LeaderCommitIndex = index, header.Term, index
	return &header
}

// AnnounceCommit tells the other members that an entry of a term is committed, if this node leads in that term. It does not
// wait for them. The member whose client waits for the entry, if any, is told last: the client may ask another one right
// after its reply. After a stored notice, that member may know of the commit already.
func (t *Transport) AnnounceCommit(term, index uint64, last string) {
	t.announced.Store(&position{index, term})
	t.appends.Load().announce(position{index, term}, last)
}

func (e *earlyAppends) announce(entry position, last string) {
	if e == nil || e.term != entry.term {
		return
	}
	for _, f := range e.followers {
		if string(f.id) != last {
			f.announce(entry.index)
		}
	}
	if f := e.follower(raft.ServerID(last)); f != nil {
		f.announce(entry.index)
	}
}

func (f *earlyFollower) announce(index uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if index > f.commit {
		f.commit = index
		f.sendNotice()
	}
}

// sendNotice sends the newest commit, if there is a connection. The caller holds mu.
func (f *earlyFollower) sendNotice() {
	if f.out != nil && f.commit > 0 {
		probe.Count(probe.CommitNotice)
		f.out.send(MarkNotice(commitMessage(f.header, f.commit)))
	}
}

// NotifyCommit tells one member, as the leader of a term, that an entry of that term is committed. taken is false when the
// member does not have the entry yet. This is not a commit notice: raft itself answers, when it knows of the commit.
func (t *Transport) NotifyCommit(term uint64, to raft.Server, index uint64) (taken bool, err error) {
	return t.SendCommitted(term, to, index, nil)
}
