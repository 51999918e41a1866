package replica

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/grove-coordination/grove/core/replica/batch"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// inBubble runs a test of nodes on virtual time.
func inBubble(t *testing.T, size int, tune func(*Config), test func(t *testing.T, c *testNodes)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { test(t, startNodes(t, size, tune)) })
}

// A single node leads at once, tells its status, and after a restart has all records again before it hears that it leads.
func TestSingleNode(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, nil, func(t *testing.T, c *testNodes) {
		n := c.nodes[0]
		for i := range 1000 {
			n.propose(t, fmt.Sprint(i))
		}
		c.same()
		if s := n.log.Status(); s.ID != "n1" || s.Role != "leader" || s.Leader != "n1" || len(s.Members) != 1 || s.AppliedIndex < 2 || s.FreeBytes == 0 {
			t.Errorf("status %+v", s)
		}
		log := n.log
		c.stop(n)
		if err := log.Propose(nil); !errors.Is(err, ErrNoLeader) {
			t.Errorf("propose after Close: %v, want ErrNoLeader", err)
		}
		if want := []string{"lead", "records may be lost", "no leader"}; !slices.Equal(n.calls, want) {
			t.Errorf("the machine was told %q, want %q", n.calls, want)
		}
		c.start(n)
		for len(read(n.testMachine, func() []string { return n.calls })) == 0 {
			time.Sleep(time.Millisecond)
		}
		if got := n.state(); len(got) != 1000 || got[999] != "999" {
			t.Errorf("the node leads with %d of 1000 records", len(got))
		}
	})
}

// Records that all nodes propose at once are applied in one order everywhere, those of one node in its order, and packed
// into few entries.
func TestEveryNodeAppliesInOneOrder(t *testing.T) {
	t.Parallel()
	const each = 5000
	inBubble(t, 3, func(c *Config) { c.MaxEntry = 4 << 10 }, func(t *testing.T, c *testNodes) {
		for _, n := range c.nodes {
			go func() {
				for i := range each {
					n.propose(t, fmt.Sprintf("%s %d", n.cfg.ID, i))
				}
			}()
		}
		next := make(map[string]int)
		for _, r := range c.same() {
			id, number, _ := strings.Cut(r, " ")
			if number != fmt.Sprint(next[id]) {
				t.Fatalf("record %s of %s was applied where %d belongs", number, id, next[id])
			}
			next[id]++
		}
		if len(next) != 3 || next["n1"] != each {
			t.Errorf("applied %v, want %d of each", next, each)
		}
		if entries := len(c.nodes[0].entries); entries > 3*each/10 {
			t.Errorf("%d records in %d entries", 3*each, entries)
		}
	})
}

func TestLargeRecords(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(c *Config) { c.MaxEntry, c.SegmentSize = 1<<10, 8<<20 }, func(t *testing.T, c *testNodes) {
		_, followers := c.leader()
		large := strings.Repeat("x", 3<<20)
		followers[0].propose(t, "small", large, "after")
		if got := c.same(); !slices.Equal(got, []string{"small", large, "after"}) {
			t.Errorf("%d records, want the three that were proposed", len(got))
		}
		if err := followers[0].log.Propose(make([]byte, batch.MaxLargeRecord+1)); !errors.Is(err, ErrTooLarge) {
			t.Errorf("a record above MaxLargeRecord: %v, want ErrTooLarge", err)
		}
	})
}

// The disk writes the next entry while the machine is busy with the last one.
func TestDiskWorksWhileTheMachineIsBusy(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, nil, func(t *testing.T, c *testNodes) {
		n, busy := c.nodes[0], make(chan struct{})
		read(n.testMachine, func() bool { n.onApply = func(Entry) { <-busy }; return true })
		n.propose(t, "takes long")
		synctest.Wait()
		before, _ := n.log.store.LastIndex()
		n.propose(t, "is written meanwhile")
		synctest.Wait()
		if last, err := n.log.store.LastIndex(); last != before+1 || err != nil {
			t.Errorf("the log ends with entry %d (%v), want %d", last, err, before+1)
		}
		close(busy)
		c.same()
	})
}

// Only the leader of a term gets a record in with ProposeIn, and its loss is not reported.
func TestProposeIn(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		leader, followers := c.leader()
		term := leader.log.Status().Term
		for what, err := range map[string]error{
			"a follower":     followers[0].log.ProposeIn(term, []byte("x")),
			"an older term":  leader.log.ProposeIn(term-1, []byte("x")),
			"a term to come": leader.log.ProposeIn(term+1, []byte("x")),
		} {
			if !errors.Is(err, ErrNoLeader) {
				t.Errorf("%s: %v, want ErrNoLeader", what, err)
			}
		}
		if err := leader.log.ProposeIn(term, []byte("decided")); err != nil {
			t.Fatal(err)
		}
		if got := c.same(); !slices.Equal(got, []string{"decided"}) {
			t.Errorf("records %q", got)
		}
		c.kill(leader)
		if slices.Contains(leader.calls, "records may be lost") {
			t.Errorf("the machine was told %q", leader.calls)
		}
	})
}

// The reports of a node reach the machine of the leader, with the node's id.
func TestReports(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, nil, func(t *testing.T, c *testNodes) {
		leader, _ := c.leader()
		for _, n := range c.nodes {
			if !n.log.Report([]byte("hello")) {
				t.Errorf("%s could not report", n.cfg.ID)
			}
		}
		synctest.Wait()
		c.settle()
		slices.Sort(leader.reports)
		if want := []string{"n1: hello", "n2: hello", "n3: hello"}; !slices.Equal(leader.reports, want) {
			t.Errorf("reports %q, want %q", leader.reports, want)
		}
	})
}

func TestOpenNamesTheWrongSetting(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	member := func(id, addr string) cluster.Member { return cluster.Member{ID: id, Addr: addr} }
	for want, cfg := range map[string]Config{
		"node id":                        {Dir: t.TempDir()},
		"no folder":                      {ID: "n1"},
		"missing in the list of members": {ID: "n1", Dir: t.TempDir(), Members: []cluster.Member{member("n2", "127.0.0.1:1")}},
		"peer port":                      {ID: "n1", Dir: t.TempDir(), Listen: taken.Addr().String()},
		"of another member":              {ID: "n1", Dir: t.TempDir(), Members: []cluster.Member{member("n1", "a:1"), member("n2", "a:1")}},
		file:                             {ID: "n1", Dir: filepath.Join(file, "data"), Listen: "127.0.0.1:0"},
		"LeaderLeaseTimeout":             {ID: "n1", Dir: t.TempDir(), Listen: "127.0.0.1:0", LeaseTimeout: time.Second},
	} {
		cfg.Logger = discard
		if _, err := Open(cfg, new(testMachine)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

// After Open has failed, the folder and the port can be used again.
func TestFailedOpenReleasesEverything(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	cfg := Config{ID: "n1", Dir: t.TempDir(), Listener: listener, Logger: discard, LeaseTimeout: time.Second}
	if _, err := Open(cfg, new(testMachine)); err == nil {
		t.Fatal("opened with a lease that is longer than the heartbeat timeout")
	}
	cfg.Listen, cfg.Listener, cfg.LeaseTimeout = listener.Addr().String(), nil, 0
	log, err := Open(cfg, new(testMachine))
	if err != nil {
		t.Fatal(err)
	}
	if err := log.Close(); err != nil {
		t.Error(err)
	}
}

// Two goroutines that change raft's settings at the same time both get what they want.
func TestSettingsOfRaft(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, nil, func(t *testing.T, c *testNodes) {
		log := c.nodes[0].log
		before, done := log.raft.ReloadableConfig(), make(chan struct{})
		go func() {
			defer close(done)
			for range 2000 {
				log.raft.checkHeartbeat()
			}
		}()
		for i := range uint64(2000) {
			if err := log.raft.tune(func(r *raft.ReloadableConfig) { r.TrailingLogs = i }); err != nil {
				t.Fatal(err)
			}
			if got := log.raft.ReloadableConfig().TrailingLogs; got != i {
				t.Fatalf("TrailingLogs is %d, want %d", got, i)
			}
		}
		<-done
		before.TrailingLogs = 1999
		if after := log.raft.ReloadableConfig(); after != before {
			t.Errorf("in the end the settings are %+v, want %+v", after, before)
		}
	})
}

// patience bounds every wait in these tests.
const patience = 2 * time.Minute

// startOnTCP starts a cluster on ports of the loopback interface, which is simulated in simtest.Run. It waits until
// every node has applied a record of every node.
func startOnTCP(t *testing.T, size int, tune func(*Config)) []*testNode {
	t.Helper()
	var nodes []*testNode
	var members []cluster.Member
	for i := range size {
		l := simtest.Listen(t)
		id := fmt.Sprintf("n%d", i+1)
		members = append(members, cluster.Member{ID: id, Addr: l.Addr().String()})
		cfg := Config{ID: id, Dir: t.TempDir(), Listener: l, Logger: discard, SegmentSize: 64 << 10}
		if tune != nil {
			tune(&cfg)
		}
		nodes = append(nodes, &testNode{testMachine: new(testMachine), cfg: cfg})
	}
	for _, n := range nodes {
		n.cfg.Members = members
		log, err := Open(n.cfg, n.testMachine)
		if err != nil {
			t.Fatal(err)
		}
		n.log = log
		t.Cleanup(func() { _ = log.Close() })
	}
	proposeFromAll(t, nodes, "started")
	return nodes
}

// proposeFromAll proposes a record on each node and waits until all nodes have applied all of them. A node proposes its
// record again only after it was told that records may be lost.
func proposeFromAll(t *testing.T, nodes []*testNode, record string) {
	t.Helper()
	late := time.Now().Add(patience)
	await := func(what string, ok func() bool) {
		t.Helper()
		for tick := time.NewTicker(time.Millisecond); !ok(); <-tick.C {
			if time.Now().After(late) {
				t.Fatalf("not after %v: %s", patience, what)
			}
		}
	}
	for _, from := range nodes {
		own, proposedAt := record+" "+from.cfg.ID, -1 // the number of losses before the last proposal
		await(from.cfg.ID+" applies its record", func() bool {
			if losses := from.losses(); losses > proposedAt && from.log.Propose([]byte(own)) == nil {
				proposedAt = losses
			}
			return slices.Contains(from.state(), own)
		})
		for _, n := range nodes {
			await(n.cfg.ID+" applies the record of "+from.cfg.ID, func() bool { return slices.Contains(n.state(), own) })
		}
	}
}

// sendTo sends bytes to a port and waits until the port closes the connection.
func sendTo(t *testing.T, addr string, data []byte) {
	t.Helper()
	conn := simtest.Dial(t, addr)
	defer conn.Close()
	_, _ = conn.Write(data) // the port may close the connection before it has read everything
	_ = conn.(interface{ CloseWrite() error }).CloseWrite()
	if err := conn.SetReadDeadline(time.Now().Add(patience)); err != nil {
		t.Fatal(err)
	}
	if _, err := io.Copy(io.Discard, conn); err != nil {
		if timeout, ok := err.(net.Error); ok && timeout.Timeout() {
			t.Errorf("the port keeps the connection after %.20q", data)
		}
	}
}

// The leader and the term of a running cluster do not change when programs send garbage to its peer ports.
func TestGarbageOnThePeerPort(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		nodes := startOnTCP(t, 3, nil)
		before := nodes[0].log.Status()
		id, err := strconv.ParseUint(before.Cluster, 16, 64)
		if err != nil {
			t.Fatal(err)
		}
		random := make([]byte, 1000)
		_, _ = rand.Read(random)
		begin := func(kind byte) []byte { return binary.BigEndian.AppendUint64([]byte{kind}, id) }
		hello := func(node string, term uint64) []byte {
			h := binary.BigEndian.AppendUint64(append(begin(0xA2), 1), term)
			return append(append(h, byte(len(node))), node...)
		}
		for _, data := range [][]byte{
			random,
			[]byte("GET / HTTP/1.1\r\n\r\n"),
			append([]byte{0xA1}, random...),
			append(begin(0xA1), random...),
			append(begin(0xA1), 2, 0xc0), // InstallSnapshot without a body
			append(begin(0xA1), 3, 0x80), // TimeoutNow without a sender
			append(begin(0xA2), random...),
			append([]byte{0xA3}, random...),
			append([]byte{0xA3, 2, 99}, make([]byte, 18)...),
			hello("stranger", before.Term),
			hello("n1", before.Term-1),
			append(hello("n1", before.Term), 9, 9, 9), // a member's name, and then no frame
		} {
			for _, addr := range before.Members {
				sendTo(t, addr.Addr, data)
			}
		}
		proposeFromAll(t, nodes, "after")
		if after := nodes[0].log.Status(); after.Term != before.Term || after.Leader != before.Leader {
			t.Errorf("term and leader were %d, %s and are %d, %s", before.Term, before.Leader, after.Term, after.Leader)
		}
	})
}

// logBuffer keeps the messages of a node.
type logBuffer struct {
	mu   sync.Mutex // guards text
	text bytes.Buffer
}

func (b *logBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

// A connection in another version of the protocol is refused with one line in the log, however often it comes.
func TestOtherVersionsAreLogged(t *testing.T) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		for want, data := range map[string][]byte{
			"request has version 7":                 {0xA3, 7, 1, 0, 0},
			"one of another version":                {0xBF},
			"this node has no tls.peer_certificate": {0x16, 3, 1},
		} {
			var out logBuffer
			n := startOnTCP(t, 1, func(c *Config) { c.Logger = slog.New(slog.NewTextHandler(&out, nil)) })[0]
			addr := n.log.port.Addr()
			sendTo(t, addr, data)
			sendTo(t, addr, data)
			if err := n.log.Close(); err != nil {
				t.Error(err)
			}
			if got := out.text.String(); strings.Count(got, "refused") != 1 || !strings.Contains(got, want) {
				t.Errorf("want one line with %q, got\n%s", want, got)
			}
		}
	})
}

// With TLS, nodes that have a certificate form a cluster, and a program without one is refused.
func TestMutualTLS(t *testing.T) {
	t.Parallel()
	config := mutualTLS(t)
	nodes := startOnTCP(t, 3, func(c *Config) { c.TLS = config })
	_, err := tls.Dial("tcp", nodes[0].log.port.Addr(), &tls.Config{RootCAs: config.RootCAs, ServerName: "127.0.0.1", MaxVersion: tls.VersionTLS12})
	if err == nil {
		t.Error("connected without a certificate")
	}
}

// mutualTLS is for nodes that share one self-signed certificate.
func mutualTLS(t *testing.T) *tls.Config {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	pool := x509.NewCertPool()
	pool.AddCert(cert)
	return &tls.Config{
		Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}},
		RootCAs:      pool, ClientCAs: pool, ClientAuth: tls.RequireAndVerifyClientCert,
	}
}

// A node starts from its snapshot and the log behind it.
func TestRestartFromASnapshot(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, keepNoLog, func(t *testing.T, c *testNodes) {
		n := stoppedNode(t, c)
		want := n.state()
		c.start(n)
		if got := c.same(); !slices.Equal(got, want) || n.restored != 1 {
			t.Errorf("%d records of %d after %d restored snapshots", len(got), len(want), n.restored)
		}
	})
}

// A log that grows by a number of bytes makes a snapshot, long before raft counts enough entries, and becomes short.
func TestBytesMakeASnapshot(t *testing.T) {
	t.Parallel()
	const records, size = 64, 16 << 10
	tune := func(c *Config) {
		c.SnapshotInterval, c.SnapshotBytes, c.SegmentSize, c.MaxEntry = time.Hour, 8*size, 64<<10, size
	}
	inBubble(t, 1, tune, func(t *testing.T, c *testNodes) {
		n := c.nodes[0]
		for range records {
			n.propose(t, strings.Repeat("x", size))
			c.settle()
		}
		if first, err := n.log.store.FirstIndex(); first < records/2 || err != nil {
			t.Errorf("the log still begins with entry %d, %v", first, err)
		}
		c.kill(n)
		c.start(n)
		if got := c.same(); len(got) != records || n.restored != 1 {
			t.Errorf("%d of %d records after %d restored snapshots", len(got), records, n.restored)
		}
	})
}

// A snapshot is due once when the log has grown by the limit, and again only after a snapshot.
func TestLogSize(t *testing.T) {
	s := newLogSize(100)
	for range 5 {
		s.add(1, 30)
	}
	<-s.due
	if got := s.fitting(); got != 4 {
		t.Errorf("due after %d entries, want 4", got)
	}
	for range 100 {
		s.add(1, 30)
	}
	if len(s.due) != 0 {
		t.Error("due again before a snapshot was captured")
	}
	s.reset()
	s.add(1, 100)
	if len(s.due) != 1 {
		t.Error("not due after the log has grown again")
	}
}

func TestNoSnapshotIsDueWhileTheLogIsReplayed(t *testing.T) {
	s := newLogSize(100)
	s.replayed = 20
	for index := range s.replayed {
		s.add(index, 30)
	}
	if len(s.due) != 0 {
		t.Fatal("a snapshot is due before the last entry")
	}
	if s.add(s.replayed, 30); len(s.due) != 1 || s.fitting() != 4 {
		t.Error("after the last entry, want a snapshot that keeps four entries behind it")
	}
}
