package peer

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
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
// a newer term, or without entry i. When the follower does not have entry i yet, the leader repeats the notice for some
// milliseconds, and then leaves it to the next entry or the commit timeout. As in raft's own commit rule, i is always an
// entry of the leader's term. The follower answers before raft reads the notice (received.go).
//
// An entry can be committed before a slow follower has replied to the message before it. The notice then has that entry too,
// so that the follower can apply it.

// noticeMark is the content of the field Leader of a notice, and earlyMark that of an early append. Raft does not read it,
// because the header has the address of the leader. A member of the first release treats both like any other message.
const (
	noticeMark = "commit notice"
	earlyMark  = "early append"
)

// MarkNotice makes a message a commit notice.
func MarkNotice(req *raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	req.Leader = []byte(noticeMark) //lint:ignore SA1019 because it is deprecated, raft does not read it
	return req
}

func isNotice(req *raft.AppendEntriesRequest) bool {
	return string(req.Leader) == noticeMark //lint:ignore SA1019 see MarkNotice
}

// isAnnounced reports whether the leader has announced the commit index of a message to all members. That of raft's own
// messages can be newer.
func isAnnounced(req *raft.AppendEntriesRequest) bool {
	return isNotice(req) || string(req.Leader) == earlyMark //lint:ignore SA1019 see MarkNotice
}

// commitNotices announces commits to every other member.
type commitNotices struct {
	term    uint64
	ids     []string // of the members
	members []commitNotifiers
}

// commitNotifiers announce commits to one member. They use separate connections: the second announces an
// entry that is committed while the first waits for a reply.
type commitNotifiers []*commitNotifier

// noticeStreams is how many connections for notices a member gets.
const noticeStreams = 2

// commitNotifier announces commits on one connection: one message at a time, always with the newest index.
//
// The goroutine that has learned of a commit sends the message itself, unless the member still has to reply to the one
// before. Otherwise a client could have the reply to its write before the other members have heard of it, and would often
// not find the write there.
type commitNotifier struct {
	connect func() (noticeStream, error)
	newest  atomic.Uint64
	waits   atomic.Bool     // the goroutine connects, or waits for a reply: it sends the newest index afterwards
	sent    chan sentNotice // of capacity one
	stream  noticeStream
}

// sentNotice is a notice that announce has sent.
type sentNotice struct {
	index uint64
	err   error
}

// noticeStream carries notices to one member.
type noticeStream interface {
	// Send sends a notice. It does not wait, because the member has replied to all before.
	Send(index uint64) error
	// Reply waits for the reply to the notice. taken is false when the member does not have the entry yet.
	Reply(ctx context.Context) (taken bool, err error)
	Close() error
}

// Pauses before a notice is repeated: they double from the first to the last. After an error the member gets no notice for
// a longer time.
const (
	firstRepeat = 500 * time.Microsecond
	lastRepeat  = 8 * time.Millisecond
	afterError  = 100 * time.Millisecond
)

// startCommitNotices starts a goroutine for each of the streams to each member. They end with ctx.
func startCommitNotices(
	ctx context.Context, running *sync.WaitGroup, term uint64, members []raft.Server, streams int,
	connect func(to raft.Server) (noticeStream, error),
) *commitNotices {
	c := &commitNotices{term: term}
	for _, to := range members {
		var all commitNotifiers
		for range streams {
			n := &commitNotifier{sent: make(chan sentNotice, 1), connect: func() (noticeStream, error) { return connect(to) }}
			n.waits.Store(true)
			all = append(all, n)
			running.Go(func() { n.run(ctx) })
		}
		c.members, c.ids = append(c.members, all), append(c.ids, string(to.ID))
	}
	return c
}

// AnnounceCommit tells the other members that an entry of a term is committed, if this node leads in that term. It does not
// wait for their replies. The member whose client waits for the entry, if any, is told last: the client may ask another one
// right after its reply.
func (t *Transport) AnnounceCommit(term, index uint64, last string) {
	if c := t.commits.Load(); c != nil && c.term == term {
		c.announce(index, last)
		t.announced.Store(index)
	}
}

func (c *commitNotices) announce(index uint64, last string) {
	for i, n := range c.members {
		if c.ids[i] != last {
			n.announce(index)
		}
	}
	for i, n := range c.members {
		if c.ids[i] == last {
			n.announce(index)
		}
	}
}

func (all commitNotifiers) announce(index uint64) {
	for _, n := range all {
		if n.announce(index) {
			return
		}
	}
}

// announce sends a notice, or leaves that to the goroutine that waits for a reply.
func (n *commitNotifier) announce(index uint64) (sent bool) {
	n.newest.Store(index)
	if !n.waits.CompareAndSwap(false, true) {
		return false
	}
	n.sent <- sentNotice{index, n.stream.Send(index)}
	return true
}

// run connects to the member again and again until ctx ends.
func (n *commitNotifier) run(ctx context.Context) {
	for {
		if stream, err := n.connect(); err == nil {
			n.stream = stream
			n.serve(ctx)
			_ = stream.Close()
		}
		if !Sleep(ctx, afterError) {
			return
		}
	}
}

// serve waits for the reply to each notice, until the connection breaks. It sends the next notice itself when there is a
// newer index by then.
func (n *commitNotifier) serve(ctx context.Context) {
	for told := uint64(0); ; {
		if newest := n.newest.Load(); newest > told {
			if !n.repeat(ctx, n.stream.Send(newest)) {
				return
			}
			told = newest
			continue
		}
		n.waits.Store(false)
		if n.newest.Load() > told && n.waits.CompareAndSwap(false, true) {
			continue
		}
		select {
		case notice := <-n.sent:
			told = notice.index
			if !n.repeat(ctx, notice.err) {
				return
			}
		case <-ctx.Done():
			return
		}
	}
}

// repeat waits for the reply to a notice, and repeats the notice until the member takes it or the repeats are used up. It is
// false when the connection broke.
func (n *commitNotifier) repeat(ctx context.Context, sent error) (works bool) {
	for pause := firstRepeat; sent == nil; pause *= 2 {
		taken, err := n.stream.Reply(ctx)
		if err != nil {
			return false
		}
		if taken || pause == lastRepeat {
			return true
		}
		if !Sleep(ctx, pause) {
			return false
		}
		sent = n.stream.Send(n.newest.Load())
	}
	return false
}

func (t *Transport) notice(term uint64, to raft.ServerID, index uint64) *raft.AppendEntriesRequest {
	req := t.appendHeader(term)
	req.PrevLogEntry, req.PrevLogTerm, req.LeaderCommitIndex = index, term, index
	if before, entries := t.appends.Load().unsent(to, index); len(entries) > 0 {
		req.PrevLogEntry, req.PrevLogTerm, req.Entries = before.index, before.term, entries
	}
	return MarkNotice(&req)
}

// noticePipeline is a noticeStream on a connection of raft's transport.
type noticePipeline struct {
	raft.AppendPipeline
	notice func(index uint64) *raft.AppendEntriesRequest
}

// connectNotices connects to a member for the notices of a term.
func (t *Transport) connectNotices(term uint64, to raft.Server) (noticeStream, error) {
	p, err := t.NetworkTransport.AppendEntriesPipeline(to.ID, to.Address)
	if err != nil {
		return nil, err
	}
	return &noticePipeline{p, func(index uint64) *raft.AppendEntriesRequest { return t.notice(term, to.ID, index) }}, nil
}

// Send implements noticeStream.
func (p *noticePipeline) Send(index uint64) error {
	_, err := p.AppendEntries(p.notice(index), new(raft.AppendEntriesResponse))
	return err
}

// Reply implements noticeStream.
func (p *noticePipeline) Reply(ctx context.Context) (taken bool, err error) {
	select {
	case f := <-p.Consumer():
		return f.Response().Success, f.Error()
	case <-ctx.Done():
		return false, ctx.Err()
	}
}
