package replica

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/goleak"

	"github.com/grove-coordination/grove/core/replica/batch"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/disk/disktest"
	"github.com/grove-coordination/grove/core/replica/simnet"
)

var discard = slog.New(slog.DiscardHandler)

// All goroutines have ended when the tests have, except for those that wait for an entry that raft has forgotten
// (hashicorp/raft, issue 498).
func TestMain(m *testing.M) {
	disktest.UseMemory()
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("github.com/grove-coordination/grove/core/replica.(*proposer).awaitOutcomes"))
}

// testNode is one node of a test. The tests run inside testing/synctest, on a network in memory: time is virtual, and files
// are real.
type testNode struct {
	*testMachine
	log      *Log // nil while the node does not run
	cfg      Config
	listener *simnet.Listener
	host     string // its name in the network, if that is not its id
}

// testNodes are the nodes of one cluster.
type testNodes struct {
	t     testing.TB
	net   *simnet.Network
	nodes []*testNode
	tune  func(*Config)
}

// startNodes starts a cluster with the nodes n1, n2 and so on, and waits until it has a leader. tune may change their
// settings.
func startNodes(t testing.TB, size int, tune func(*Config)) *testNodes {
	t.Helper()
	c := &testNodes{t: t, net: simnet.New(1), tune: tune}
	var members []cluster.Member
	for i := range size {
		id := fmt.Sprintf("n%d", i+1)
		members = append(members, cluster.Member{ID: id, Addr: simnet.Addr(id)})
	}
	for _, m := range members {
		c.add(m.ID).cfg.Members = members
	}
	for _, n := range c.nodes {
		c.start(n)
	}
	t.Cleanup(c.close)
	c.settle()
	return c
}

// add makes a node that does not run yet.
func (c *testNodes) add(id string) *testNode {
	n := &testNode{cfg: Config{ID: id, Dir: filepath.Join(c.t.TempDir(), id), Logger: slog.New(slog.DiscardHandler), SegmentSize: 16 << 10}}
	if os.Getenv("GROVE_LONG") == "" { // with the default, the messages of an idle leader take most of the time
		n.cfg.CommitTimeout = 200 * time.Millisecond
	}
	if c.tune != nil {
		c.tune(&n.cfg)
	}
	c.nodes = append(c.nodes, n)
	return n
}

// defaultCommitTimeout lets an idle leader send as often as that of a server does.
func defaultCommitTimeout(c *Config) { c.CommitTimeout = 0 }

// open starts a node, with the data that it has.
func (c *testNodes) open(n *testNode) error {
	n.testMachine, n.listener = new(testMachine), c.net.Listen(cmp.Or(n.host, n.cfg.ID))
	cfg := n.cfg
	cfg.Listener = n.listener
	log, err := Open(cfg, n.testMachine)
	if err == nil {
		n.log = log
	}
	return err
}

func (c *testNodes) start(n *testNode) {
	c.t.Helper()
	if err := c.open(n); err != nil {
		c.t.Fatal(err)
	}
}

// kill ends a node as the end of its process would: it hands nothing over.
func (c *testNodes) kill(n *testNode) {
	c.t.Helper()
	n.listener.Kill()
	c.end(n, func(l *Log) error { return l.close(false) })
}

// stop closes a node in order.
func (c *testNodes) stop(n *testNode) {
	c.t.Helper()
	c.end(n, (*Log).Close)
}

func (c *testNodes) end(n *testNode, how func(*Log) error) {
	c.t.Helper()
	log := n.log
	n.log = nil
	if err := how(log); err != nil {
		c.t.Errorf("close %s: %v", n.cfg.ID, err)
	}
}

// wipe deletes the data of a node that does not run.
func (c *testNodes) wipe(n *testNode) {
	n.cfg.Dir += "-wiped"
	if n.cfg.Disk != nil {
		n.cfg.Disk = disktest.New()
	}
}

func (c *testNodes) close() {
	c.net.Heal()
	for _, n := range c.running() {
		c.kill(n)
	}
	c.net.Wait()
}

func (c *testNodes) running() (list []*testNode) {
	for _, n := range c.nodes {
		if n.log != nil {
			list = append(list, n)
		}
	}
	return list
}

// settle waits until elections, retries and messages are over.
func (c *testNodes) settle() {
	time.Sleep(15 * time.Second) // raft pauses up to ten seconds after messages to a follower have failed
	synctest.Wait()
}

// pass lets virtual time pass, and everything happen that is due then.
func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// leader gives the node that leads, and the others that run.
func (c *testNodes) leader() (leader *testNode, followers []*testNode) {
	c.t.Helper()
	for _, n := range c.running() {
		if n.log.leadership.proposer.Load() != nil {
			leader = n
		} else {
			followers = append(followers, n)
		}
	}
	if leader == nil {
		c.t.Fatal("the cluster has no leader")
	}
	return leader, followers
}

// makeLeader transfers leadership to a node.
func (c *testNodes) makeLeader(n *testNode) {
	c.t.Helper()
	leader, _ := c.leader()
	if leader != n {
		transfer := leader.log.raft.LeadershipTransferToServer(raft.ServerID(n.cfg.ID), raft.ServerAddress(simnet.Addr(n.cfg.ID)))
		if err := transfer.Error(); err != nil {
			c.t.Fatal(err)
		}
		c.settle()
	}
}

func (n *testNode) propose(t testing.TB, records ...string) {
	t.Helper()
	for _, r := range records {
		if err := n.log.Propose([]byte(r)); err != nil {
			t.Fatalf("propose %.20q on %s: %v", r, n.cfg.ID, err)
		}
	}
}

// same waits until all running nodes have applied the same, and gives the records.
func (c *testNodes) same() []string {
	c.t.Helper()
	c.settle()
	running := c.running()
	first := running[0].state()
	for _, n := range running[1:] {
		if got := n.state(); !slices.Equal(got, first) {
			c.t.Fatalf("%s has %d records and %s %d, or others", n.cfg.ID, len(got), running[0].cfg.ID, len(first))
		}
	}
	return first
}

// summary lists records, or tells their number when they are many.
func summary(records []string) string {
	switch {
	case len(records) == 0:
		return "no records"
	case len(records) > 10:
		return fmt.Sprintf("%d records, the last is %.20s", len(records), records[len(records)-1])
	}
	return "records: " + strings.Join(records, " ")
}

// describe tells the state of all running nodes, one line for all that have the same.
func (c *testNodes) describe() string {
	var lines []string
	nodesOf := make(map[string][]string)
	for _, n := range c.running() {
		s := n.log.Status()
		leader := "has a leader"
		if n.log.proposals.current() == nil {
			leader = "has no leader"
		}
		if s.NoLeader != nil {
			leader += ": " + s.NoLeader.Error()
		}
		if s.DiskError != nil {
			leader += ": " + s.DiskError.Error()
		}
		if s.Halted != nil {
			leader += ": " + s.Halted.Error()
		}
		line := leader + "; members: " + cmp.Or(idsOf(s.Members), "none") + "; " + summary(n.state())
		line = strings.ReplaceAll(line, n.cfg.Dir, "DIR")
		if nodesOf[line] == nil {
			lines = append(lines, line)
		}
		nodesOf[line] = append(nodesOf[line], n.cfg.ID)
	}
	for i, line := range lines {
		lines[i] = strings.Join(nodesOf[line], " ") + ": " + line + "\n"
	}
	return strings.Join(lines, "")
}

// testMachine is a Machine whose state is the list of all records. It remembers every call.
type testMachine struct {
	mu       sync.Mutex // guards all below
	records  []string
	entries  []Entry  // without their records
	calls    []string // of Lead, Follow and Lost, in order
	members  []string // the index of the entry before, and the member list, for each call of Members
	reports  []string
	restored int // how often a snapshot was restored

	halt              error       // returned by Apply for a record "check"; nil: none
	onApply           func(Entry) // called for each entry; nil: nothing
	onCapture, onSave func()      // called when a snapshot is captured, and when it is written; nil: nothing
}

func (m *testMachine) Apply(batch []Entry) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, e := range batch {
		if m.halt != nil && slices.ContainsFunc(e.Records, func(r []byte) bool { return string(r) == "check" }) {
			return m.halt
		}
		for _, r := range e.Records {
			m.records = append(m.records, string(r))
		}
		if m.onApply != nil {
			m.onApply(e)
		}
		e.Records = nil
		m.entries = append(m.entries, e)
	}
	return nil
}

func (m *testMachine) Members(members []cluster.Member) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.members = append(m.members, fmt.Sprintf("%d: %s", m.entries[len(m.entries)-1].Index, idsOf(members)))
}

// idsOf lists the ids of members, those of observers with a star.
func idsOf(members []cluster.Member) string {
	var ids []string
	for _, m := range members {
		if m.Observer {
			m.ID += "*"
		}
		ids = append(ids, m.ID)
	}
	return strings.Join(ids, " ")
}

func (m *testMachine) Lead(uint64) { m.call("lead") }

func (m *testMachine) Follow(leader string, _ uint64) {
	if leader == "" {
		m.call("no leader")
	} else {
		m.call("follow " + leader)
	}
}

func (m *testMachine) Lost(error) { m.call("records may be lost") }

// losses returns how often Lost was called.
func (m *testMachine) losses() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return strings.Count(strings.Join(m.calls, "\n"), "records may be lost")
}

func (m *testMachine) call(c string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.calls = append(m.calls, c)
}

func (m *testMachine) Report(from string, data []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.reports = append(m.reports, from+": "+string(data))
}

func (m *testMachine) Snapshot() (Snapshot, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.onCapture != nil {
		m.onCapture()
	}
	return testSnapshot{slices.Clone(m.records), m.onSave}, nil
}

func (m *testMachine) Restore(r io.Reader) error {
	var records []string
	for in := bufio.NewReader(r); ; {
		length, err := binary.ReadUvarint(in)
		if errors.Is(err, io.EOF) {
			m.mu.Lock()
			defer m.mu.Unlock()
			m.records, m.halt = records, nil
			m.restored++
			return nil
		}
		record := make([]byte, length)
		if _, err := io.ReadFull(in, record); err != nil {
			return err
		}
		records = append(records, string(record))
	}
}

func (m *testMachine) state() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.records)
}

// read gives what f reads of the machine while nothing changes it.
func read[T any](m *testMachine, f func() T) T {
	m.mu.Lock()
	defer m.mu.Unlock()
	return f()
}

type testSnapshot struct {
	records []string
	onSave  func()
}

func (s testSnapshot) WriteTo(w io.Writer) (int64, error) {
	if s.onSave != nil {
		s.onSave()
	}
	var out []byte
	for _, r := range s.records {
		out = batch.AppendRecord(out, []byte(r))
	}
	n, err := w.Write(out)
	return int64(n), err
}

func (testSnapshot) Release() {}
