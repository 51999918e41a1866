package core

import (
	"bytes"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// logLines takes what is logged, and passes on the lines that have a word in them.
type logLines struct {
	word  string
	lines chan string
}

func (l *logLines) Write(p []byte) (int, error) {
	if strings.Contains(string(p), l.word) {
		l.lines <- string(p)
	}
	return len(p), nil
}

// TestExpiryIsLogged: the log names the client of a session that expired, whether its connection had ended or not, and
// never the hash of its password.
func TestExpiryIsLogged(t *testing.T) {
	for _, leaves := range []bool{true, false} {
		t.Run(fmt.Sprintf("leaves=%v", leaves), func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				out := &logLines{"expired", make(chan string, 9)}
				n := openNode(t, Config{ID: "n1", MinTimeout: 20 * time.Millisecond, Tick: 5 * time.Millisecond,
					Logger: slog.New(slog.NewTextHandler(out, nil))})
				c := openClient(t, n, sdk.Login{Timeout: 50 * time.Millisecond, Identities: []sdk.Identity{
					{Scheme: "ip", ID: "192.0.2.7"}, {Scheme: "digest", ID: "ann:c2VjcmV0"}, {Scheme: "x509", ID: "CN=ann"}}})
				if leaves {
					_ = c.Close()
				}
				want := fmt.Sprintf(`msg="session expired" room=core session=%#x timeout=50ms client=192.0.2.7 user="digest:ann x509:CN=ann"`+"\n", c.Info().ID)
				select {
				case line := <-out.lines:
					if !strings.HasSuffix(line, want) {
						t.Errorf("logged %s\nwant %s", line, want)
					}
				case <-within(t).Done():
					t.Error("nothing is logged")
				}
			})
		})
	}
}

// TestManyExpiriesAreCounted: a crowd that goes at once does not flood the log.
func TestManyExpiriesAreCounted(t *testing.T) {
	const crowd = 3 * maxExpiredLines
	var out strings.Builder
	n := wired(t, Config{Logger: slog.New(slog.NewTextHandler(&out, nil))}, nil)
	n.leadership.ownTerm.Store(1)
	for id := range int64(crowd) {
		n.chores.expirer.noteExpiry(id, n.sessions.state.Sessions.Open(id, nil, 4000), nil)
	}
	n.chores.expirer.logExpiries()
	n.chores.expirer.logExpiries()
	if lines := strings.Count(out.String(), "\n"); lines != maxExpiredLines+1 || !strings.HasSuffix(out.String(), fmt.Sprintf("count=%d\n", crowd-maxExpiredLines)) {
		t.Errorf("%d lines, the last of %s", lines, out.String())
	}
}

func onLease(kind sdk.OpKind, id int64) sdk.Op { return sdk.Op{Kind: kind, Lease: id} }

// timeLeft returns how long a lease lasts, by the clock of the client's member.
func (c *client) timeLeft(n *Node, id int64) time.Duration {
	r := c.must(onLease(sdk.OpGetLease, id)).Result
	return time.Duration(r.Stat.Mtime+r.Attributes.TTL-n.cfg.now().UnixMilli()) * time.Millisecond
}

func TestEveryMemberRenewsWithoutTheLog(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, nil)
		var clients []*client
		for _, n := range c.nodes {
			clients = append(clients, openClient(t, n, sdk.Login{Timeout: 40 * time.Second}))
		}
		id := clients[0].grantLease(5 * time.Second)
		c.agree()
		before := c.nodes[0].Activity()
		for i, renewer := range clients {
			for _, m := range renewer.pipeline(onLease(sdk.OpRenewLease, id), onLease(sdk.OpRenewLease, id+1), onLease(sdk.OpRenewLease, id)) {
				if known := m.Cookie != 1; known && (m.Code != sdk.OK || m.Result.Attributes.TTL != 5000) || !known && m.Code != sdk.CodeNoLease {
					t.Errorf("renewal %d at member %d: %+v", m.Cookie, i, m)
				}
			}
			time.Sleep(3 * time.Second)
			for j, reader := range clients {
				if left := reader.timeLeft(c.nodes[j], id); left > 2*time.Second || left < 1900*time.Millisecond {
					t.Errorf("3 s after a renewal at member %d, member %d says that %v are left", i, j, left)
				}
			}
		}
		after := c.nodes[0].Activity()
		if records := after.Serial + after.Other - before.Serial - before.Other - int64(len(clients)); records > 0 { // without its reads
			t.Errorf("the log has %d more records", records)
		}
	})
}

// A renewal keeps its place among the writes and reads of its session.
func TestRenewalsKeepTheirOrder(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openCluster(t, nil)
		for i, n := range c.nodes {
			id, path := int64(7+i), fmt.Sprint("/held", i)
			renew, attach := onLease(sdk.OpRenewLease, id), sdk.Op{Kind: sdk.OpPut, Path: path, Lease: id}
			ops := []sdk.Op{
				renew, {Kind: sdk.OpGrantLease, Lease: id, TTL: 5000}, renew, get(path), renew, attach, renew, get(path),
				onLease(sdk.OpRevokeLease, id), renew, get(path),
			}
			want := map[int]sdk.Code{0: sdk.CodeNoLease, 3: sdk.CodeNoNode, 9: sdk.CodeNoLease, 10: sdk.CodeNoNode}
			for j, m := range openClient(t, n, sdk.Login{}).pipeline(ops...) {
				if m.Cookie != uint64(j) || m.Code != want[j] {
					t.Errorf("member %d, reply %d: %v to request %d", i, j, m.Code, m.Cookie)
				}
			}
		}
	})
}

func TestTimeLeftWithWrongClocks(t *testing.T) {
	simulate(t, func(t *testing.T) {
		listeners, list := members(t, "n1", "n2", "n3")
		var nodes []*Node
		for i, m := range list {
			now := func() time.Time { return time.Now().Add(time.Duration(i) * time.Hour) }
			nodes = append(nodes, openQuiet(t, Config{ID: m.ID, Members: list, PeerListener: listeners[i], Now: now}))
		}
		awaitNewCluster(t, nodes)
		id := openClient(t, nodes[0], sdk.Login{}).grantLease(time.Minute)
		time.Sleep(10 * time.Second)
		for i, n := range nodes {
			if left := openClient(t, n, sdk.Login{}).timeLeft(n, id); left.Round(time.Second) != 50*time.Second {
				t.Errorf("member %d says that %v are left", i, left)
			}
		}
	})
}

func TestLeasesBeyondTheLimitsOfLevelThree(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		awaitLevel(t, n)
		c := openClient(t, n, sdk.Login{})
		if m := c.ask(sdk.Op{Kind: sdk.OpGrantLease, TTL: sdk.MaxLeaseTTLAtLevel4 + 1}); m.Code != sdk.CodeBadArguments {
			t.Errorf("too long a lease: %v", m.Code)
		}
		ttls := map[int64]int64{}
		for _, ttl := range []int64{1<<40 - 1, 1 << 40, 1<<40 + 1, 1<<40 + 2, sdk.MaxLeaseTTLAtLevel4} { // around the marks of a snapshot
			ttls[c.must(sdk.Op{Kind: sdk.OpGrantLease, TTL: ttl}).Result.Attributes.Lease] = ttl
		}
		restored, err := readSnapshot(bytes.NewReader(capture(t, n)))
		if err != nil {
			t.Fatal(err)
		}
		for id, ttl := range ttls {
			if r, code := tree.UseLease(restored.Tree, nil, id); code != sdk.OK || r.Attributes.TTL != ttl {
				t.Errorf("a lease of %d ms comes back as %+v: %v", ttl, r.Attributes, code)
			}
		}

		id := c.grantLease(time.Hour)
		c.must(sdk.Op{Kind: sdk.OpPut, Path: "/" + strings.Repeat("k", sdk.MaxLeasedPath), Lease: id})
		for i := range sdk.MaxLeaseNodes / 1024 {
			multi := sdk.Op{Kind: sdk.OpMulti}
			for j := range 1024 {
				multi.Ops = append(multi.Ops, sdk.Op{Kind: sdk.OpPut, Path: fmt.Sprint("/", i, "-", j), Lease: id})
			}
			c.must(multi)
		}
		if got := len(c.must(onLease(sdk.OpGetLease, id)).Result.Children); got != sdk.MaxLeaseNodes+1 {
			t.Errorf("the lease has %d nodes", got)
		}
	})
}

// book is a log that keeps what is proposed until the test applies it.
type book struct {
	log
	records [][]byte
	full    bool
}

func (b *book) ProposeIn(_ uint64, record []byte) error {
	if b.full {
		return replica.ErrBusy
	}
	b.records = append(b.records, record)
	return nil
}

// newSweeper is a leader that nobody drives but the test, with so many nodes whose time has come.
func newSweeper(t testing.TB, due int) (*Node, *book) {
	t.Helper()
	b := new(book)
	n := wired(t, Config{}, b)
	n.sessions.state.Level = feature.First // its entries have no clock records, so their own times count
	n.leadership.ownTerm.Store(7)
	for i := range due {
		op := sdk.Op{Kind: sdk.OpCreateTTL, Path: fmt.Sprintf("/n%05d", i), Mode: sdk.ModeTTL, TTL: 1, ACL: sdk.OpenACL()}
		n.sessions.state.Zxid++
		if _, code, _ := n.sessions.state.Tree.Write(tree.Stamp{Zxid: n.sessions.state.Zxid, Time: n.sessions.state.Time}, tree.Actor{}, &op, nil); code != sdk.OK {
			t.Fatal(code)
		}
	}
	return n, b
}

// apply does what is in the book, at a time.
func (b *book) apply(t testing.TB, n *Node, at time.Time) {
	t.Helper()
	if err := (machine{n}).Apply([]replica.Entry{{Time: at.UnixMilli(), Records: b.records}}); err != nil {
		t.Fatal(err)
	}
	b.records = nil
}

// drive is what keepTime does between two sweeps: it reports how many stretches were looked through.
func drive(n *Node) (stretches int) {
	for ; len(n.chores.sweeper.more) > 0; stretches++ {
		<-n.chores.sweeper.more
		n.chores.sweeper.sweepOn(time.Now().UnixMilli())
	}
	return stretches
}

// TestSweepGoesOnUntilAllAreGone: one sweep removes as many as there are, and no more of them are ever in the log than one
// stretch proposes.
func TestSweepGoesOnUntilAllAreGone(t *testing.T) {
	const due = 5*maxSweep + 1
	n, b := newSweeper(t, due)
	n.chores.sweeper.sweep()
	for rounds := 0; n.sessions.state.Tree.Len() > 4; rounds++ {
		drive(n)
		if got := len(b.records); got == 0 || got > maxSweep || rounds > due {
			t.Fatalf("%d are in the log and %d in the tree", got, n.sessions.state.Tree.Len())
		}
		n.chores.sweeper.sweep() // one that comes too early
		b.apply(t, n, time.Now())
	}
	if drive(n); n.counts.swept.Load() != due || n.chores.sweeper.term != 0 || len(b.records) > 0 {
		t.Errorf("%d were removed, and %d are in the log", n.counts.swept.Load(), len(b.records))
	}
}

// TestSweepOfARunningNode: what one stretch does not see comes with the next.
func TestSweepOfARunningNode(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", Sweep: 5 * time.Millisecond})
		multi := sdk.Op{Kind: sdk.OpMulti}
		for i := range 3 * maxSweep {
			multi.Ops = append(multi.Ops, sdk.Op{
				Kind: sdk.OpCreateTTL, Path: fmt.Sprintf("/n%d", i), Mode: sdk.ModeTTL, TTL: 1, ACL: sdk.OpenACL(),
			})
		}
		openClient(t, n, sdk.Login{}).must(multi)
		await(t, "all are gone", func() bool { return n.Counts().Swept == 3*maxSweep })
	})
}

// TestSweepOfWhatIsNotDue looks through all, a stretch at a time.
func TestSweepOfWhatIsNotDue(t *testing.T) {
	const leases = 20_000
	n, b := newSweeper(t, leases)
	n.leadership.ownTerm.Store(7)
	n.sessions.state.Time = time.Now().Add(time.Hour).UnixMilli()
	for i := range leases {
		op := sdk.Op{Kind: sdk.OpSetData, Path: fmt.Sprintf("/n%05d", i), Version: sdk.AnyVersion}
		n.sessions.state.Tree.Write(tree.Stamp{Zxid: n.sessions.state.Zxid, Time: n.sessions.state.Time}, tree.Actor{}, &op, nil)
	}
	n.chores.sweeper.sweep()
	if stretches := drive(n); stretches < 4 || len(b.records) > 0 || n.chores.sweeper.term != 0 {
		t.Errorf("%d stretches for %d leases, %d are in the log", stretches, leases, len(b.records))
	}
}

// TestSweepAfterALoss: what the log does not take, or loses with the lead, is found again, and what came before it is not
// looked through twice before the rest is.
func TestSweepAfterALoss(t *testing.T) {
	n, b := newSweeper(t, 3*maxSweep)
	n.chores.sweeper.sweep()
	b.apply(t, n, time.UnixMilli(0)) // by a clock for which none is due
	b.full = true
	if drive(n); n.chores.sweeper.term != 0 {
		t.Error("the round goes on though the log takes nothing")
	}
	b.full = false
	n.chores.sweeper.sweep()
	if first := b.first(t); first != fmt.Sprintf("/n%05d", maxSweep) {
		t.Errorf("it goes on at %s", first)
	}
	b.records = nil // lost, and the lead is had back in the same term
	n.chores.sweeper.sweep()
	if drive(n); len(b.records) > 0 {
		t.Error("what may be on its way is not waited for")
	}
	n.chores.sweeper.sweep()
	for len(b.records) > 0 {
		b.apply(t, n, time.Now())
		drive(n)
	}
	n.leadership.ownTerm.Store(9)
	n.chores.sweeper.sweep()
	for len(b.records) > 0 {
		b.apply(t, n, time.Now())
		drive(n)
	}
	if n.sessions.state.Tree.Len() != 4 {
		t.Errorf("%d nodes are left", n.sessions.state.Tree.Len()-4)
	}
}

// first is the path of what is first in the book.
func (b *book) first(t *testing.T) string {
	t.Helper()
	if len(b.records) == 0 {
		return "nothing"
	}
	sweep, err := txn.Decode(b.records[0])
	if err != nil {
		t.Fatal(err)
	}
	return sweep.Op.Path
}

// BenchmarkSweep removes a hundred thousand nodes, and tells for how long a stretch and its application hold the tree.
func BenchmarkSweep(b *testing.B) {
	var look, apply time.Duration
	stretches := 0
	for b.Loop() {
		b.StopTimer()
		n, log := newSweeper(b, 100_000)
		b.StartTimer()
		for n.chores.sweeper.sweep(); n.sessions.state.Tree.Len() > 4; stretches++ {
			start := time.Now()
			drive(n)
			looked := time.Now()
			log.apply(b, n, looked)
			look, apply = look+looked.Sub(start), apply+time.Since(looked)
		}
	}
	b.ReportMetric(float64(look.Nanoseconds())/float64(stretches), "look-ns")
	b.ReportMetric(float64(apply.Nanoseconds())/float64(stretches), "apply-ns")
}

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

// benchMembers opens a cluster on real sockets and disks, and returns its members by role.
func benchMembers(b *testing.B, size int) map[string]*Node {
	var list []cluster.Member
	var listeners []net.Listener
	for i := range size {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			b.Fatal(err)
		}
		list, listeners = append(list, cluster.Member{ID: fmt.Sprint("n", i), Addr: l.Addr().String()}), append(listeners, l)
	}
	var nodes []*Node
	for i, m := range list {
		n, err := Open(Config{ID: m.ID, Dir: b.TempDir(), Members: list, PeerListener: listeners[i], MaxTimeout: time.Hour, MinFree: 1 << 20})
		if err != nil {
			b.Fatal(err)
		}
		b.Cleanup(func() { _ = n.Close() })
		nodes = append(nodes, n)
	}
	byRole := map[string]*Node{}
	for _, n := range nodes {
		for tick := time.Tick(time.Millisecond); n.Level() < FeatureLevel || n.leadership.NotServing() != nil; <-tick {
		}
		byRole[map[bool]string{true: "leader", false: "follower"}[n.leadership.OwnTerm() != 0]] = n
	}
	return byRole
}

func benchCaller(b *testing.B, n *Node) *sdk.Caller {
	session, err := n.Open(b.Context(), sdk.Login{Timeout: time.Hour})
	if err != nil {
		b.Fatal(err)
	}
	c := sdk.NewCaller(session)
	b.Cleanup(func() { _ = session.Close() })
	return c
}

// BenchmarkWithoutTheLog measures the read index and renewals, with 1 and 32 callers for each processor.
func BenchmarkWithoutTheLog(b *testing.B) {
	for _, size := range []int{1, 3} {
		for role, n := range benchMembers(b, size) {
			c := benchCaller(b, n)
			granted, err := c.Do(b.Context(), sdk.Op{Kind: sdk.OpGrantLease, TTL: time.Hour.Milliseconds()})
			if err != nil {
				b.Fatal(err)
			}
			renew := func() error {
				_, err := c.Do(b.Context(), onLease(sdk.OpRenewLease, granted.Attributes.Lease))
				return err
			}
			for name, call := range map[string]func() error{"sync": func() error { return n.Sync(b.Context()) }, "renew": renew} {
				for _, callers := range []int{1, 32} {
					b.Run(fmt.Sprintf("%s/%s of %d/%d", name, role, size, callers), func(b *testing.B) {
						b.ReportAllocs()
						b.SetParallelism(callers)
						b.RunParallel(func(pb *testing.PB) {
							for pb.Next() {
								if err := call(); err != nil {
									b.Error(err)
								}
							}
						})
					})
				}
			}
		}
	}
}

// BenchmarkLeasesEndAtOnce measures how long after their time 100,000 leases with a node each are gone.
func BenchmarkLeasesEndAtOnce(b *testing.B) {
	const leases, ttl = 100_000, 20 * time.Second
	n := benchMembers(b, 1)["leader"]
	c := benchCaller(b, n)
	for b.Loop() {
		for first := int64(1); first <= leases; first += 500 {
			var ops []sdk.Op
			for id := first; id < first+500; id++ {
				ops = append(ops, sdk.Op{Kind: sdk.OpGrantLease, Lease: id, TTL: ttl.Milliseconds()}, sdk.Op{Kind: sdk.OpPut, Path: fmt.Sprint("/", id), Lease: id})
			}
			if _, err := c.CallAll(b.Context(), ops...); err != nil {
				b.Fatal(err)
			}
		}
		n.store.View(func(s *fsm.State) { n.chores.leases.Start(n.leadership.OwnTerm(), s) }) // as after an election
		due := time.Now().Add(ttl)
		for tick := time.Tick(10 * time.Millisecond); store.Get(n.store, func(s *fsm.State) int { return s.Tree.Timed() }) > 0; <-tick {
		}
		b.ReportMetric(time.Since(due).Seconds(), "s-late")
	}
}
