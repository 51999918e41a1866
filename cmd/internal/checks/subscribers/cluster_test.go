//go:build slow

package subscribers

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/cmd/internal/checks/program"
	"github.com/grove-coordination/grove/cmd/internal/testcluster"
)

var (
	groveFlag = flag.String("grove", "", "the `program` of the servers; by default it is built")
	logsFlag  = flag.String("logs", "", "keep the logs in this `folder`")
)

// hangTimeout ends a wait that would never end.
const hangTimeout = 2 * time.Minute

// until waits until check has no complaint.
func until(t *testing.T, check func() error) {
	t.Helper()
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(hangTimeout); ; <-tick.C {
		if err := check(); t.Failed() {
			t.FailNow()
		} else if err == nil {
			return
		} else if time.Now().After(end) {
			t.Fatalf("waited too long: %v", err)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// mostServers is the number of servers that the longest story needs.
const mostServers = 5

// member is one server.
type member struct {
	*testcluster.Server
	joins []string // the flags that name its cluster
}

// cluster runs servers. Only the test's goroutine changes it.
type cluster struct {
	t      *testing.T
	grove  string                // the program; "" in a cluster of nats-servers
	unused []*testcluster.Server // have never been members

	mu      sync.Mutex // guards members against the writer
	members []*member
}

// reserve returns servers that do not run yet. The end of the test kills them.
func reserve(t *testing.T, program string, count int) []*testcluster.Server {
	all, err := testcluster.New(testcluster.Options{Program: program, Dir: t.TempDir(), Servers: count})
	must(t, err)
	t.Cleanup(all.Close)
	keepLogs(t, all.Servers)
	return all.Servers
}

// newCluster starts a cluster, and returns when the servers have opened their ports for NATS.
func newCluster(t *testing.T, size int) *cluster {
	c := &cluster{t: t, grove: *groveFlag}
	if c.grove == "" {
		c.grove = program.Grove(t)
	}
	all := reserve(t, c.grove, mostServers)
	c.unused = all
	for range size {
		m := c.newMember()
		if size > 1 {
			m.joins = []string{"--cluster.members", testcluster.Members(all[:size])}
		}
		c.start(m)
	}
	for _, m := range c.members {
		until(t, func() error {
			conn, err := net.Dial("tcp", m.NATS)
			if err == nil {
				_ = conn.Close()
			}
			return err
		})
	}
	return c
}

// keepLogs lets the servers log to the folder of -logs. Without that flag, a test that fails prints each log.
func keepLogs(t *testing.T, servers []*testcluster.Server) {
	if *logsFlag != "" {
		logs, err := filepath.Abs(filepath.Join(*logsFlag, t.Name()))
		must(t, err)
		must(t, errors.Join(os.RemoveAll(logs), os.MkdirAll(logs, 0o700)))
		for _, s := range servers {
			must(t, os.Symlink(filepath.Join(logs, s.ID+".log"), s.LogFile()))
		}
		return
	}
	t.Cleanup(func() {
		for _, s := range servers {
			program.ShowLog(t, s.LogFile())
		}
	})
}

func (c *cluster) newMember() *member {
	m := &member{Server: c.unused[0]}
	c.unused = c.unused[1:]
	c.mu.Lock()
	defer c.mu.Unlock()
	c.members = append(c.members, m)
	return m
}

func (c *cluster) isGrove() bool { return c.grove != "" }

func (c *cluster) start(m *member) {
	if !c.isGrove() {
		must(c.t, m.Run(m.joins...))
		return
	}
	flags := []string{"--listen.http=off", "--nats.listen=" + m.NATS, "--auth.super=digest:super:lK75jTNcA+U9vtVEw5vB51mj/w4="}
	must(c.t, m.Start(append(flags, m.joins...)...))
}

// stop sends a signal to a server, and waits for its end.
func (c *cluster) stop(m *member, signal syscall.Signal) {
	_ = m.Signal(signal) // a removed member may have ended
	c.awaitEnd(m)
}

func (c *cluster) awaitEnd(m *member) {
	err := m.Wait()
	if m.Running() {
		c.t.Fatal(err)
	}
}

// grow adds members up to a size.
func (c *cluster) grow(size int) {
	for len(c.members) < size {
		m := c.newMember()
		m.joins = []string{"--cluster.join", c.members[0].Peer}
		c.start(m)
		c.command("member", "promote", m.ID)
	}
}

// remove removes a member from the cluster. Its server still runs.
func (c *cluster) remove(m *member) {
	c.mu.Lock()
	c.members = slices.DeleteFunc(c.members, func(other *member) bool { return other == m })
	c.mu.Unlock()
	c.command("member", "remove", m.ID)
}

// command runs the program as the superuser, again and again until it succeeds.
func (c *cluster) command(args ...string) {
	until(c.t, func() error {
		login := []string{"--server", strings.Join(c.addresses(clientsOf), ","), "--auth", "super:secret"}
		out, err := exec.Command(c.grove, append(login, args...)...).CombinedOutput()
		if err != nil && !(args[1] == "remove" && strings.Contains(string(out), "not a member")) {
			return fmt.Errorf("%v: %w: %s", args, err, out)
		}
		return nil
	})
}

func clientsOf(m *member) string { return m.ZooKeeper }
func natsOf(m *member) string    { return "nats://" + m.NATS }

// addresses returns one address of each member.
func (c *cluster) addresses(of func(*member) string) (addresses []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, m := range c.members {
		addresses = append(addresses, of(m))
	}
	return addresses
}

// ask passes the stream and its durable consumers to a function.
func (c *cluster) ask(use func(stream *jetstream.StreamInfo, durables []*jetstream.ConsumerInfo) error) error {
	conn, err := nats.Connect(strings.Join(c.addresses(natsOf), ","))
	if err != nil {
		return err
	}
	defer conn.Close()
	js, err := jetstream.New(conn)
	must(c.t, err)
	ctx, cancel := context.WithTimeout(c.t.Context(), 5*time.Second)
	defer cancel()
	stream, err := js.Stream(ctx, "GROVE")
	if err != nil {
		return fmt.Errorf("the stream: %w", err)
	}
	var durables []*jetstream.ConsumerInfo
	names := stream.ConsumerNames(ctx)
	for name := range names.Name() {
		if strings.Contains(name, "-durable") {
			consumer, err := stream.Consumer(ctx, name)
			if err != nil {
				return fmt.Errorf("consumer %s: %w", name, err)
			}
			durables = append(durables, consumer.CachedInfo())
		}
	}
	return errors.Join(names.Err(), use(stream.CachedInfo(), durables))
}

// awaitCopies waits until every member has a current copy of the stream and of each durable consumer.
func (c *cluster) awaitCopies() {
	c.t.Helper()
	done := map[string]bool{} // while events are written, not all copies are current at the same moment
	complete := func(name string, group *jetstream.ClusterInfo) error {
		if done[name] || group == nil && len(c.members) == 1 {
			return nil
		}
		if group == nil || len(group.Replicas) != len(c.members)-1 || slices.ContainsFunc(group.Replicas, func(p *jetstream.PeerInfo) bool {
			return !p.Current && (p.Lag == 0 || p.Lag > 10) || p.Offline || p.Active > 2*time.Second
		}) || !slices.ContainsFunc(c.members, func(m *member) bool { return m.ID == group.Leader || len(c.members) == 1 }) {
			return fmt.Errorf("%s is not current at all %d members", name, len(c.members))
		}
		done[name] = true
		return nil
	}
	until(c.t, func() error {
		return c.ask(func(stream *jetstream.StreamInfo, durables []*jetstream.ConsumerInfo) error {
			err := complete("the stream", stream.Cluster)
			for _, info := range durables {
				err = errors.Join(err, complete(info.Name, info.Cluster))
			}
			return err
		})
	})
}
