package peer

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// Raft itself would announce a commit after an hour here. With commit notices the follower applies each entry at once.
// Without them, the follower applies an entry only when the next one arrives.
func TestFollowerAppliesACommittedEntryAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		both := []*server{newServer(t, "n1", members("n1", "n2")), newServer(t, "n2", members("n1", "n2"))}
		for _, s := range both {
			s.start(t, n, func(c *raft.Config, _ *Transport) { c.CommitTimeout = time.Hour })
		}
		leader, followers := leaderOf(t, both...)
		wantApplied := func(want ...string) {
			t.Helper()
			settle()
			if got := followers[0].texts(); !slices.Equal(got, want) {
				t.Errorf("the follower has applied %q, want %q", got, want)
			}
		}
		leader.apply(t, "a")
		wantApplied("a")
		leader.transport.StopLeading()
		leader.apply(t, "b")
		wantApplied("a")
		leader.apply(t, "c")
		wantApplied("a", "b")
	})
}

// noticeLog is a sender that notes which member is told of which commit.
type noticeLog struct {
	to   raft.ServerID
	told *[]string
}

func (n noticeLog) send(req *raft.AppendEntriesRequest) {
	*n.told = append(*n.told, fmt.Sprint(n.to, " ", req.LeaderCommitIndex))
}

// announcer is the leader of term 2, with connections to n2 and n3.
func announcer() (leader *Transport, told *[]string) {
	leader, told = new(Transport), new([]string)
	e := &earlyAppends{term: 2}
	for _, id := range []raft.ServerID{"n2", "n3"} {
		f := newEarlyFollower(id, raft.AppendEntriesRequest{Term: 2})
		f.use(noticeLog{id, told})
		e.followers = append(e.followers, f)
	}
	leader.appends.Store(e)
	return leader, told
}

func wantTold(t *testing.T, told *[]string, want ...string) {
	t.Helper()
	if !slices.Equal(*told, want) {
		t.Errorf("notices %q, want %q", *told, want)
	}
}

// The leader of term 2 applies an entry of term 1, and then one of term 2. It announces only the second: raft's commit rule
// counts entries of the leader's own term.
func TestCommitOfAnEarlierTermIsNotAnnounced(t *testing.T) {
	leader, told := announcer()
	leader.AnnounceCommit(1, 5, "")
	leader.AnnounceCommit(2, 6, "")
	wantTold(t, told, "n2 6", "n3 6")
}

// A client of n2 waits for the entry, and can ask n3 right after its reply. So n3 is told first.
func TestMemberOfTheWaitingClientIsToldLast(t *testing.T) {
	leader, told := announcer()
	leader.AnnounceCommit(2, 6, "n2")
	wantTold(t, told, "n3 6", "n2 6")
}

// Two entries are committed while the leader has no connection to n2. The next connection begins with the newer commit.
func TestNewConnectionBeginsWithTheNewestCommit(t *testing.T) {
	leader, told := announcer()
	n2 := leader.appends.Load().follower("n2")
	n2.use(nil)
	leader.AnnounceCommit(2, 6, "")
	leader.AnnounceCommit(2, 7, "")
	n2.use(noticeLog{"n2", told})
	wantTold(t, told, "n3 6", "n3 7", "n2 7")
}

// The only voter announces an entry when it has written it, and again when raft commits it.
func TestCommitIsAnnouncedOnce(t *testing.T) {
	leader, told := announcer()
	leader.AnnounceCommit(2, 7, "")
	leader.AnnounceCommit(2, 7, "")
	wantTold(t, told, "n2 7", "n3 7")
}
