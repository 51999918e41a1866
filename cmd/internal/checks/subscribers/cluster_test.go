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

// reserveAddress returns an address that the system gives to nobody else during the test, because a connection uses its
// port.
func reserveAddress(t *testing.T) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer listener.Close()
	keep := func(conn net.Conn, err error) {
		must(t, err)
		t.Cleanup(func() { _ = conn.Close() })
	}
	keep(net.Dial("tcp", listener.Addr().String()))
	keep(listener.Accept())
	return listener.Addr().String()
}

// member is one server.
type member struct {
	id                  string
	peer, clients, nats string
	joins               []string  // the flags that name its cluster
	process             *exec.Cmd // nil while it does not run
}

// cluster runs servers. Only the test's goroutine changes it.
type cluster struct {
	t          *testing.T
	grove      string
	data, logs string

	mu      sync.Mutex // guards members against the writer
	members []*member
	count   int // of the members that it has ever had
}

// newCluster starts a cluster, and returns when the servers have opened their ports for NATS.
func newCluster(t *testing.T, size int) *cluster {
	c := &cluster{t: t, grove: *groveFlag, data: t.TempDir()}
	if c.logs = c.data; *logsFlag != "" {
		c.logs = filepath.Join(*logsFlag, t.Name())
		must(t, errors.Join(os.RemoveAll(c.logs), os.MkdirAll(c.logs, 0o700)))
	}
	if c.grove == "" {
		c.grove = filepath.Join(c.data, "grove")
		if out, err := exec.Command("go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", c.grove, "../../../grove").CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}
	var founders []string
	for range size {
		m := c.newMember()
		founders = append(founders, m.id+"="+m.peer)
	}
	for _, m := range c.members {
		if size > 1 {
			m.joins = []string{"--cluster.members", strings.Join(founders, ",")}
		}
		c.start(m)
	}
	for _, m := range c.members {
		until(t, func() error {
			conn, err := net.Dial("tcp", m.nats)
			if err == nil {
				_ = conn.Close()
			}
			return err
		})
	}
	return c
}

func (c *cluster) newMember() *member {
	c.count++
	m := &member{id: fmt.Sprint("n", c.count), peer: reserveAddress(c.t), clients: reserveAddress(c.t), nats: reserveAddress(c.t)}
	c.t.Cleanup(func() {
		c.stop(m, syscall.SIGKILL)
		if text, err := os.ReadFile(filepath.Join(c.logs, m.id+".log")); err == nil && c.t.Failed() && *logsFlag == "" {
			c.t.Logf("the log of %s ends with:\n%s", m.id, text[max(0, len(text)-4096):])
		}
	})
	c.mu.Lock()
	defer c.mu.Unlock()
	c.members = append(c.members, m)
	return m
}

// start starts the server of a member in a process group, which its plugins share.
func (c *cluster) start(m *member) {
	log, err := os.OpenFile(filepath.Join(c.logs, m.id+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	must(c.t, err)
	defer log.Close()
	m.process = exec.Command(c.grove, append([]string{
		"serve", "--node.id", m.id, "--data.dir", filepath.Join(c.data, m.id), "--listen.peer", m.peer, "--listen.zookeeper", m.clients,
		"--listen.admin", "127.0.0.1:0", "--listen.http", "off", "--nats.listen", m.nats,
		"--auth.super", "digest:super:lK75jTNcA+U9vtVEw5vB51mj/w4=",
	}, m.joins...)...)
	m.process.Stdout, m.process.Stderr, m.process.SysProcAttr = log, log, &syscall.SysProcAttr{Setpgid: true}
	m.process.Dir = c.data // which has no koanf.yaml
	must(c.t, m.process.Start())
}

// stop sends a signal to a server, and waits for its end.
func (c *cluster) stop(m *member, signal syscall.Signal) {
	if m.process != nil {
		_ = syscall.Kill(-m.process.Process.Pid, signal) // it may have ended
		_ = m.process.Wait()                             // the signal is its error
		m.process = nil
	}
}

// grow adds members up to a size.
func (c *cluster) grow(size int) {
	for len(c.members) < size {
		m := c.newMember()
		m.joins = []string{"--cluster.join", c.members[0].peer}
		c.start(m)
		c.command("member", "promote", m.id)
	}
}

// remove removes a member from the cluster. Its server still runs.
func (c *cluster) remove(m *member) {
	c.mu.Lock()
	c.members = slices.DeleteFunc(c.members, func(other *member) bool { return other == m })
	c.mu.Unlock()
	c.command("member", "remove", m.id)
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

func clientsOf(m *member) string { return m.clients }
func natsOf(m *member) string    { return "nats://" + m.nats }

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
		}) || !slices.ContainsFunc(c.members, func(m *member) bool { return m.id == group.Leader || len(c.members) == 1 }) {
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
