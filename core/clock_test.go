package core

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/txn"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

const year = 365 * 24 * time.Hour

// wallClock is a clock that somebody sets.
type wallClock struct{ ahead atomic.Int64 }

func (c *wallClock) now() time.Time          { return time.Now().Add(time.Duration(c.ahead.Load())) }
func (c *wallClock) set(ahead time.Duration) { c.ahead.Store(int64(ahead)) }

func createTTL(path string, ttl time.Duration) sdk.Op {
	return sdk.Op{Kind: sdk.OpCreateTTL, Path: path, Mode: sdk.ModeTTL, TTL: ttl.Milliseconds(), ACL: sdk.OpenACL()}
}

// A server was started with a clock that is 20 years ahead. After the clock has been corrected, nodes expire on time: also
// those that were created before. Clients see the corrected time at once. No jump deletes a node early, shortens the change
// log, or ends a session.
func TestClockIsCorrected(t *testing.T) {
	simulate(t, func(t *testing.T) {
		clock := new(wallClock)
		cfg := Config{ID: "n1", Dir: t.TempDir(), Now: clock.now, Sweep: 10 * time.Millisecond}
		clock.set(20 * year)
		n := openNode(t, cfg)
		awaitLevel(t, n)
		c := openClient(t, n, sdk.Login{})
		c.must(createTTL("/lasting", time.Hour))
		c.must(createTTL("/short", time.Second))
		first := c.must(create("/first", "")).Zxid
		if err := n.Close(); err != nil {
			t.Fatal(err)
		}
		clock.set(0)
		n = openNode(t, cfg)
		c = openClient(t, n, sdk.Login{})
		for i, ahead := range []time.Duration{0, year, -year, -40 * year, 0} {
			clock.set(ahead)
			path := fmt.Sprintf("/at%d", i)
			stat := c.must(createTTL(path, time.Second)).Result.Stat
			if off := time.UnixMilli(stat.Ctime).Sub(clock.now()).Abs(); off > patience {
				t.Errorf("with a clock that is %v ahead, a new node has a time that is wrong by %v", ahead, off)
			}
		}
		there := func(path string) bool { return c.ask(sdk.Op{Kind: sdk.OpExists, Path: path}).Code == sdk.OK }
		if !there("/at4") {
			t.Error("a node expired early")
		}
		for _, path := range []string{"/short", "/at0", "/at1", "/at2", "/at3", "/at4"} {
			await(t, path+" expires", func() bool { return !there(path) })
		}
		if !there("/lasting") {
			t.Error("a node with a time to live of an hour is gone")
		}
		if _, err := n.Follow(t.Context(), sdk.Following{From: first}); err != nil {
			t.Errorf("the change log has lost its beginning: %v", err)
		}
		if s, _ := n.Status(t.Context()); s.Sessions != 2 {
			t.Errorf("%d sessions, want 2", s.Sessions)
		}
	})
}

// A new leader's clock may differ from that of the last one, and a follower may apply an entry late. Ages go on from the
// last entry.
func TestAgesOverLeaders(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		awaitLevel(t, n)
		c := openClient(t, n, sdk.Login{})
		c.must(createTTL("/held", time.Minute))
		n.sessions.lock.RLock()
		steady := n.sessions.state.Steady
		n.sessions.lock.RUnlock()
		sweep := txn.Append(nil, &txn.Txn{Kind: txn.Sweep, Op: sdk.Op{Path: "/held"}})
		exists := func() bool { return c.ask(sdk.Op{Kind: sdk.OpExists, Path: "/held"}).Code == sdk.OK }
		for _, e := range []struct {
			wall, passed time.Duration // since the node was created
			want         bool
		}{
			{year, time.Second, true}, {-year, 30 * time.Second, true}, {0, 59 * time.Second, true},
			{2 * time.Minute, 0, true}, // proposed by a leader that did not know of the feature level
			{-year, 62 * time.Second, false},
		} {
			entry := replica.Entry{Term: 1, Time: time.Now().Add(e.wall).UnixMilli(), Records: [][]byte{sweep}}
			if e.passed > 0 {
				stamp := txn.Txn{Kind: txn.Clock, Steady: steady + e.passed.Milliseconds()}
				entry.Records = append(entry.Records, txn.Append(nil, &stamp))
			}
			if err := (machine{n}).Apply([]replica.Entry{entry}); err != nil {
				t.Fatal(err)
			}
			if got := exists(); got != e.want {
				t.Errorf("after %v, with a clock that is %v ahead: the node exists: %v, want %v", e.passed, e.wall, got, e.want)
			}
		}
	})
}

// Without writes the leader still notes how time passes, for the next start.
func TestIdleClusterKeepsTime(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", Sweep: 20 * time.Millisecond})
		awaitLevel(t, n)
		openClient(t, n, sdk.Login{}).must(createTTL("/held", time.Hour))
		steady := func() int64 {
			n.sessions.lock.RLock()
			defer n.sessions.lock.RUnlock()
			return n.sessions.state.Steady
		}
		before := steady()
		await(t, "the log has a later time", func() bool { return steady() >= before+50 })
	})
}

// A cluster of the first release has one clock, which never goes back. All nodes must apply its entries alike.
func TestClockOfTheFirstRelease(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		awaitLevel(t, n)
		n.sessions.lock.Lock()
		n.sessions.state.Level = 1
		n.sessions.lock.Unlock()
		c := openClient(t, n, sdk.Login{})
		c.must(sdk.Op{Kind: sdk.OpCreate, Path: "/held", Mode: sdk.ModeEphemeral, ACL: sdk.OpenACL()})
		jump := func(by time.Duration) { // an entry that changes nothing but tells the time
			record := txn.Append(nil, &txn.Txn{Kind: txn.Sweep, Op: sdk.Op{Path: "/none"}})
			machine{n}.Apply([]replica.Entry{{Time: time.Now().Add(by).UnixMilli(), Records: [][]byte{record}}})
			n.chores.expirer.expire()
		}
		var last int64
		for i, by := range []time.Duration{24 * time.Hour, -24 * time.Hour, 0} {
			jump(by)
			m := c.must(sdk.Op{Kind: sdk.OpSetData, Path: "/held", Version: int32(i)})
			if m.Result.Stat.Mtime < last {
				t.Errorf("after a jump of %v the time of a node went back by %v", by, time.Duration(last-m.Result.Stat.Mtime)*time.Millisecond)
			}
			last = m.Result.Stat.Mtime
		}
		if s, _ := n.Status(t.Context()); s.Sessions != 1 || s.Ephemerals != 1 {
			t.Errorf("%d sessions, %d ephemerals", s.Sessions, s.Ephemerals)
		}
	})
}

// A clock that is ahead ends the connections of a token and an old password, and both work at once when it is corrected. A
// token that was made meanwhile lasts no longer than it should.
func TestCredentialsSurviveAWrongClock(t *testing.T) {
	simulate(t, func(t *testing.T) {
		clock := new(wallClock)
		n := openNode(t, Config{ID: "n1", Now: clock.now})
		token := withTeam(t, n)
		mustAccess(t, n, access.Request{Do: access.ChangeAccount, Name: "ann", Password: hashed(t, "ann", "second"), KeepOld: 3_600_000})
		for _, secret := range []string{token, "ann:first"} {
			before := loggedInWith(t, n, secret)
			clock.set(year)
			before.isRevokedWithin(2 * time.Second)
			short, _ := newTokenOf(t, n, "ben", access.Request{TTL: 2000})
			clock.set(0)
			loggedInWith(t, n, secret).must(get("/"))
			loggedInWith(t, n, short).isRevokedWithin(4 * time.Second)
		}
	})
}

func TestChangesOnDiskAgeOnTheSteadyClock(t *testing.T) {
	simulate(t, func(t *testing.T) {
		clock, cfg := new(wallClock), withFiles(t)
		cfg.Now, cfg.FeedDiskAge = clock.now, time.Minute
		n := openNode(t, cfg)
		awaitLevel(t, n)
		fill(t, n, "/a", 200)
		floor := floorOf(t, n)
		clock.set(year)
		ahead := openClient(t, n, sdk.Login{}).must(create("/ahead", "")).Zxid
		fill(t, n, "/b", 200)
		time.Sleep(20 * time.Second)
		if floorOf(t, n) != floor {
			t.Error("the clock that is ahead has deleted changes")
		}
		clock.set(0)
		time.Sleep(time.Minute)
		if floorOf(t, n) < ahead {
			t.Error("the changes with a time in the future stay")
		}
	})
}
