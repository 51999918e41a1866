package replica

import (
	"bytes"
	"errors"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/replica/disk/disktest"
	"github.com/grove-coordination/grove/core/replica/membership"
	"github.com/grove-coordination/grove/core/replica/peer"
)

// errorLog collects the lines of level ERROR of one node.
type errorLog struct {
	mu    sync.Mutex
	lines bytes.Buffer
}

func (e *errorLog) Write(p []byte) (int, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.lines.Write(p)
}

// withErrorLogs runs a story on a cluster with simulated disks. errorsOf returns the states of a node's ERROR lines.
func withErrorLogs(t *testing.T, size int, story func(t *testing.T, c *testNodes, errorsOf func(*testNode) string), more ...func(*Config)) {
	logs := make(map[string]*errorLog)
	tune := func(c *Config) {
		for _, tune := range more {
			tune(c)
		}
		logs[c.ID] = new(errorLog)
		c.Disk, c.Logger = disktest.New(), slog.New(slog.NewTextHandler(logs[c.ID], &slog.HandlerOptions{Level: slog.LevelError}))
	}
	inBubble(t, size, tune, func(t *testing.T, c *testNodes) {
		story(t, c, func(n *testNode) string {
			e := logs[n.cfg.ID]
			e.mu.Lock()
			defer e.mu.Unlock()
			var states []string
			for line := range strings.Lines(e.lines.String()) {
				_, rest, _ := strings.Cut(line, "state=")
				state, _, _ := strings.Cut(rest, " ")
				states = append(states, state)
			}
			return strings.Join(states, " ")
		})
	})
}

func (n *testNode) serves() bool { return n.log.proposals.current() != nil }

// wantTrouble checks that a node has a trouble, does not serve, and has logged just that.
func (n *testNode) wantTrouble(t *testing.T, want Trouble, logged string) {
	t.Helper()
	if got := n.log.Trouble(); got != want || n.serves() || logged != string(want) {
		t.Errorf("%s has the trouble %q, serves: %v, and has logged %q; want %s", n.cfg.ID, string(got), n.serves(), logged, string(want))
	}
}

// wantWell checks that all nodes serve without trouble and apply a write.
func (c *testNodes) wantWell(t *testing.T) {
	t.Helper()
	c.settle()
	for _, n := range c.running() {
		if err := n.log.Confirm(soon(t), nil); err != nil || n.log.Trouble() != "" || !n.log.IsRecent() {
			t.Fatalf("%s has the trouble %q: %v", n.cfg.ID, string(n.log.Trouble()), err)
		}
		n.proposeInTurn(t, "well")
	}
	if got := c.same(); got[len(got)-1] != "well" {
		t.Errorf("the nodes have %q", got)
	}
}

func TestOthersWriteWhileTheLeadersDiskHangs(t *testing.T) {
	t.Parallel()
	withErrorLogs(t, 3, func(t *testing.T, c *testNodes, errorsOf func(*testNode) string) {
		leader, others := c.leader()
		leader.disk().Slow(20 * time.Second)
		leader.propose(t, "a")
		pass(3 * time.Second)
		if others[0].proposeInTurn(t, "b"); !others[0].has("b") {
			t.Errorf("after three seconds:\n%s", c.describe())
		}
		leader.wantTrouble(t, DiskHangs, errorsOf(leader))
		if role := leader.log.Status().Role; role == "leader" || errorsOf(others[0]) != "" {
			t.Errorf("the old leader has the role %s, and another node has logged %q", role, errorsOf(others[0]))
		}
		if state := others[0].log.Survey(soon(t), time.Second)[slices.Index(c.nodes, leader)]; state.Err == nil || state.Err.Error() != DiskHangs.Error() {
			t.Errorf("the old leader tells the others: %v", state.Err)
		}
		leader.disk().Slow(0)
		c.settle()
		c.wantWell(t)
	})
}

func TestFollowerWhoseDiskHangsStopsServing(t *testing.T) {
	t.Parallel()
	withErrorLogs(t, 3, func(t *testing.T, c *testNodes, errorsOf func(*testNode) string) {
		leader, others := c.leader()
		term := leader.log.Status().Term
		others[0].disk().Slow(10 * time.Second)
		leader.propose(t, "a")
		pass(3 * time.Second)
		others[0].wantTrouble(t, DiskHangs, errorsOf(others[0]))
		others[0].disk().Slow(0)
		if c.wantWell(t); leader.log.Status().Term != term {
			t.Error("the cluster has had an election")
		}
	})
}

// The followers answer heartbeats with a refusal, so the leader steps down and says that it has no quorum.
func TestLeaderStepsDownWhenTheDisksOfItsFollowersHang(t *testing.T) {
	t.Parallel()
	withErrorLogs(t, 3, func(t *testing.T, c *testNodes, errorsOf func(*testNode) string) {
		leader, others := c.leader()
		for _, n := range others {
			n.disk().Slow(10 * time.Second)
		}
		leader.propose(t, "a")
		pass(7 * time.Second)
		leader.wantTrouble(t, NoQuorum, errorsOf(leader))
		for _, n := range others {
			n.disk().Slow(0)
		}
		c.wantWell(t)
	})
}

// No other node can take over, so the only voter keeps its clients until it has made no commit for the longer timeout.
func TestOnlyVoterWhoseDiskHangs(t *testing.T) {
	t.Parallel()
	withErrorLogs(t, 1, func(t *testing.T, c *testNodes, errorsOf func(*testNode) string) {
		n := c.nodes[0]
		n.disk().Slow(10 * time.Second)
		n.propose(t, "a")
		if pass(3 * time.Second); !n.serves() || n.log.Trouble() != DiskHangs {
			t.Errorf("after three seconds the node serves: %v, with the trouble %q", n.serves(), string(n.log.Trouble()))
		}
		pass(2 * time.Second)
		n.wantTrouble(t, DiskHangs, errorsOf(n))
		n.disk().Slow(0)
		c.wantWell(t)
	})
}

func TestSlowDisksCauseNoElection(t *testing.T) {
	t.Parallel()
	withErrorLogs(t, 3, func(t *testing.T, c *testNodes, errorsOf func(*testNode) string) {
		leader, others := c.leader()
		term := leader.log.Status().Term
		for _, n := range c.nodes {
			n.disk().Slow(700 * time.Millisecond)
		}
		for range 60 {
			others[0].propose(t, "a")
			pass(300 * time.Millisecond)
		}
		if got := c.same(); len(got) != 60 || leader.log.Status().Term != term || errorsOf(leader)+errorsOf(others[0]) != "" {
			t.Errorf("%d of 60 records, and %d elections", len(got), leader.log.Status().Term-term)
		}
	})
}

// Each sync takes half a second, so the term and the vote take a second each, at the candidate and at the voter.
func TestSlowDisksElectALeader(t *testing.T) {
	t.Parallel()
	for _, slow := range []int{1, 2} {
		inBubble(t, 3, func(c *Config) { c.Disk, c.metaStore = disktest.New(), newSlowTerms(0) }, func(t *testing.T, c *testNodes) {
			leader, others := c.leader()
			term := leader.log.Status().Term
			for _, n := range others[:slow] {
				n.disk().Slow(500 * time.Millisecond)
				n.cfg.metaStore.(*slowTerms).delay.Store(int64(time.Second))
			}
			leader.proposeInTurn(t, "a")
			pass(time.Second)
			leader.proposeInTurn(t, "b")
			pass(time.Second)
			c.kill(leader)
			c.settle()
			if next, _ := c.leader(); next.log.Status().Term > term+uint64(5-2*slow) {
				t.Errorf("%d slow disks have needed %d elections", slow, next.log.Status().Term-term)
			}
		})
	}
}

func TestNodeWithoutAMajoritySaysSoOnce(t *testing.T) {
	t.Parallel()
	withErrorLogs(t, 3, func(t *testing.T, c *testNodes, errorsOf func(*testNode) string) {
		leader, others := c.leader()
		c.kill(others[0])
		c.kill(others[1])
		c.settle()
		leader.wantTrouble(t, NoQuorum, errorsOf(leader))
		c.start(others[0])
		c.wantWell(t)
	})
}

// A leader that is cut off confirms nothing, although raft takes a moment to notice.
func TestLeaderWithoutAMajorityConfirmsNothing(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		leader, others := c.leader()
		c.net.Cut(leader.cfg.ID, others[0].cfg.ID)
		c.joinObserver("n4", leader)
		c.net.CutOneWay(leader.cfg.ID, others[1].cfg.ID)
		pass(time.Millisecond)
		if err := leader.log.Confirm(soon(t), []byte("report")); err == nil {
			t.Error("the leader has confirmed a report with the reply of an observer")
		}
	})
}

func TestFollowerThatCannotReachTheLeaderStopsServing(t *testing.T) {
	t.Parallel()
	withErrorLogs(t, 3, func(t *testing.T, c *testNodes, errorsOf func(*testNode) string) {
		leader, others := c.leader()
		c.net.CutDialed(others[0].cfg.ID, leader.cfg.ID)
		if err := others[0].log.Confirm(soon(t), nil); err == nil {
			t.Error("the leader has confirmed a report that it cannot have got")
		}
		c.settle()
		others[0].wantTrouble(t, CannotReachLeader, errorsOf(others[0]))
		if !leader.serves() || errorsOf(leader) != "" {
			t.Errorf("the leader has logged %q", errorsOf(leader))
		}
		c.net.Heal()
		c.wantWell(t)
	})
}

func TestLeaderThatNobodyCanReachResigns(t *testing.T) {
	t.Parallel()
	withErrorLogs(t, 3, func(t *testing.T, c *testNodes, errorsOf func(*testNode) string) {
		leader, others := c.leader()
		for _, n := range others {
			c.net.CutDialed(n.cfg.ID, leader.cfg.ID)
		}
		pass(5 * time.Second)
		if others[0].proposeInTurn(t, "a"); !others[1].has("a") {
			t.Errorf("after five seconds:\n%s", c.describe())
		}
		c.settle()
		leader.wantTrouble(t, NotReachable, errorsOf(leader))
		c.net.Heal()
		c.wantWell(t)
	})
}

// The follower gets heartbeats and confirmations, and writes fewer bytes than the others commit.
func TestFollowerThatIsBehindStopsServing(t *testing.T) {
	t.Parallel()
	withErrorLogs(t, 3, func(t *testing.T, c *testNodes, errorsOf func(*testNode) string) {
		leader, others := c.leader()
		slow := others[0]
		slow.disk().Slow(1500 * time.Millisecond)
		for range 80 { // the follower writes 2 MiB at a time
			leader.propose(t, strings.Repeat("a", 400<<10))
			pass(100 * time.Millisecond)
		}
		slow.wantTrouble(t, Behind, errorsOf(slow))
		if err := slow.log.Confirm(soon(t), nil); err != nil || slow.log.IsRecent() {
			t.Errorf("the data are recent: %v; confirmation: %v", slow.log.IsRecent(), err)
		}
		slow.disk().Slow(0)
		c.wantWell(t)
	}, defaultCommitTimeout)
}

// The only stream that is dead is the one for records, as after a firewall has forgotten an idle connection.
func TestFollowerReplacesADeadStreamOfRecords(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		leader, others := c.leader()
		p, before := leader.log.leadership.proposer.Load(), others[0].log.proposals.current()
		p.mu.Lock()
		dead := p.streams[others[0].cfg.ID]
		p.streams[others[0].cfg.ID] = &registeredStream{FollowerStream: deadStream(), done: dead.done}
		p.mu.Unlock()
		others[0].propose(t, "a")
		if pass(5 * time.Second); !errors.Is(before.Err(), errRecordsStuck) {
			t.Errorf("the old route has the error %v", before.Err())
		}
		c.wantWell(t)
	})
}

// deadStream returns a stream on which the leader has read nothing.
func deadStream() *peer.FollowerStream {
	near, _ := net.Pipe()
	return peer.NewFollowerStream("", 0, near)
}

// The member has nearly all of the log, but a list of it and the leader could commit nothing.
func TestMemberWhoseDiskHangsCountsForNoRemoval(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, withDisks, func(t *testing.T, c *testNodes) {
		leader, others := c.leader()
		others[0].disk().Slow(10 * time.Second)
		leader.propose(t, "a")
		pass(3 * time.Second)
		if _, err := leader.log.Remove(soon(t), others[1].cfg.ID, 0); !errors.Is(err, membership.ErrNoMajority) {
			t.Errorf("the removal of the healthy follower has ended with %v", err)
		}
		others[0].disk().Slow(0)
		c.wantWell(t)
	})
}

// The leader is told to stop right after its disk has begun to hang, as when its volume is detached.
func TestOthersElectWhileAHungLeaderCloses(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, withDisks, func(t *testing.T, c *testNodes) {
		leader, others := c.leader()
		leader.disk().Slow(20 * time.Second)
		leader.proposeInTurn(t, "a")
		var closing sync.WaitGroup
		defer closing.Wait()
		closing.Go(func() { _ = leader.log.Close() })
		pass(4900 * time.Millisecond)
		if others[0].proposeInTurn(t, "b"); !others[0].has("b") {
			t.Error("the others do not write after five seconds")
		}
		leader.disk().Slow(0)
	})
}

// The leader's entries are committed, and its state machine does not return from one of them.
func TestLeaderThatAppliesNothingResigns(t *testing.T) {
	t.Parallel()
	withErrorLogs(t, 3, func(t *testing.T, c *testNodes, errorsOf func(*testNode) string) {
		leader, others := c.leader()
		free := make(chan struct{})
		leader.mu.Lock()
		leader.onApply = func(Entry) {
			leader.mu.Unlock()
			defer leader.mu.Lock()
			<-free
		}
		leader.mu.Unlock()
		leader.propose(t, "a")
		pass(applyTimeout + 200*time.Millisecond)
		leader.wantTrouble(t, CannotCommit, errorsOf(leader))
		close(free) // before it follows, because a goroutine that waits for a mutex stops the virtual time
		if c.wantWell(t); leader.log.Status().Role == "leader" {
			t.Errorf("%s has not taken over", others[0].cfg.ID)
		}
	})
}

// watch gives a diagnosis the same symptoms for some time, and returns its last verdict.
func watch(d *diagnosis, now *time.Time, s symptoms, during time.Duration) (v verdict) {
	for end := now.Add(during); now.Before(end); {
		*now = now.Add(watchInterval)
		v = d.next(*now, s)
	}
	return v
}

// Heartbeats pass and entries do not, as on a line that drops large packets.
func TestLeaderThatCannotCommit(t *testing.T) {
	for _, othersCanElect := range []bool{false, true} {
		d, now := new(diagnosis), time.Now()
		d.restart(now)
		s := symptoms{leader: leaderInfo{isSelf: true}, commitStalls: true, entryTime: time.Minute, othersCanElect: othersCanElect}
		if v := watch(d, &now, s, time.Minute); v != (verdict{}) {
			t.Errorf("while a large entry is on its way: %+v", v)
		}
		if v := watch(d, &now, s, commitTimeout); v.trouble != CannotCommit || !v.stops || v.condition.Silent != othersCanElect {
			t.Errorf("the others can elect: %v; afterwards: %+v", othersCanElect, v)
		}
		if v := watch(d, &now, symptoms{leader: s.leader}, silenceTime); v != (verdict{}) {
			t.Errorf("after a commit: %+v", v)
		}
	}
}

func TestPausedProcessBlamesNeitherDiskNorLeader(t *testing.T) {
	d, now := new(diagnosis), time.Now()
	d.restart(now)
	s := symptoms{leader: leaderInfo{id: "n1"}, diskStalls: true, confirmed: now, recent: now}
	now = now.Add(time.Hour)
	d.restart(now)
	if v := watch(d, &now, s, time.Second); v != (verdict{}) {
		t.Errorf("a second after the pause: %+v", v)
	}
	if v := watch(d, &now, s, time.Second); v.trouble != DiskHangs {
		t.Errorf("two seconds after the pause: %+v", v)
	}
}

// The last look before a disk stalls is a millisecond late, and the following looks are on time.
func TestLateLookDoesNotDelayAVerdict(t *testing.T) {
	d, now := new(diagnosis), time.Now()
	d.restart(now.Add(time.Millisecond))
	if v := watch(d, &now, symptoms{leader: leaderInfo{isSelf: true}, diskStalls: true}, hangTimeout); v.trouble != DiskHangs {
		t.Errorf("after %v: %+v", hangTimeout, v)
	}
}

func TestFollowerThatIsBehindReturnsWhenItHasCaughtUpWell(t *testing.T) {
	d, now := new(diagnosis), time.Now()
	d.restart(now.Add(-time.Minute))
	for _, step := range []struct {
		age  time.Duration
		want Trouble
	}{{2 * time.Second, ""}, {3 * time.Second, Behind}, {2 * time.Second, Behind}, {time.Second, ""}} {
		if v := d.next(now, symptoms{leader: leaderInfo{id: "n1"}, confirmed: now, recent: now.Add(-step.age)}); v.trouble != step.want {
			t.Errorf("with data of %v ago: %+v", step.age, v)
		}
	}
}
