package soak

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strings"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/tools/soak/machine"
	"github.com/grove-coordination/grove/cmd/internal/tools/soak/teams"
	"github.com/grove-coordination/grove/core/replica"
)

// whole is what a run with Config.Whole adds to its cluster.
type whole struct {
	*installation
	healthy machine.State
	servers []teams.Server // by the index of the node
	teams   *teams.Teams   // nil until setUp
	report  teams.Report
	memory  *memoryGuard
}

// pluginEntry is what a node's configuration gets in addition to that of "grove init".
const pluginEntry = `frontends:
  - {name: soak, command: %q, args: [frontend, soak], config: {listen: %q}, grant: ["read:/**", "write:/**", "feed:/**"]}
`

// mirrorFrontendEntry follows pluginEntry.
const mirrorFrontendEntry = `  - {name: mirror, command: %q, config: {listen: %q}, grant: ["feed:/**"]}
`

// newWhole writes the files of all nodes, and puts their names into the member list. The caller stops its memory guard.
func newWhole(c *cluster) (*whole, error) {
	in, err := install(c)
	if err != nil {
		return nil, err
	}
	w := &whole{installation: in, healthy: machine.State{Address: netip.MustParseAddr(c.Host())}}
	for _, n := range c.all() {
		plugin, err := n.ReserveAddress()
		if err != nil {
			return nil, err
		}
		server := teams.Server{ID: n.ID, ZooKeeper: n.ZooKeeper, Etcd: n.Etcd, HTTP: n.HTTP, NATS: n.NATS, Plugin: plugin}
		entries := fmt.Appendf(nil, pluginEntry, c.cfg.Binary, plugin)
		if c.cfg.MirrorFrontend != "" {
			server.MirrorFrontend, err = n.ReserveAddress()
			entries = fmt.Appendf(entries, mirrorFrontendEntry, c.cfg.MirrorFrontend, server.MirrorFrontend)
		}
		if err := errors.Join(err, in.deploy(n, "koanf.yaml", entries)); err != nil {
			return nil, err
		}
		_, port, _ := net.SplitHostPort(n.Advertised) // the address is valid
		n.Advertised, n.AdminTLS = net.JoinHostPort(n.hostName(), port), in.tls.Load
		w.servers = append(w.servers, server)
	}
	if err := setMachines(w.healthy, c.all()...); err != nil {
		return nil, err
	}
	w.memory = guardMemory(c.all(), c.cfg.MemoryLimit, &w.report)
	return w, nil
}

// setMachines sets the clock and the name service of nodes.
func setMachines(state machine.State, nodes ...*node) (err error) {
	for _, n := range nodes {
		err = errors.Join(err, state.Write(n.file("machine.json")))
	}
	return err
}

// flags returns the flags that replace the addresses of "grove init", and turn on what it leaves off.
func (w *whole) flags(n *node) []string {
	return []string{"--config=" + n.file("koanf.yaml"), "--" + machine.Flag + "=" + n.file("machine.json"),
		"--listen.zookeeper=off", "--listen.zookeeper_tls=" + n.ZooKeeper, "--cluster.clients=" + n.ZooKeeper,
		"--listen.http=off", "--listen.http_tls=" + n.HTTP, "--etcd.listen=" + n.Etcd, "--etcd.advertise=https://" + n.Etcd,
		"--data.key_file=" + w.keyFile(), fmt.Sprint("--memory.limit=", w.memory.limit),
		"--nats.requests", "--nats.writes=" + teams.Root + "/**", "--cluster.compare=3s", "--log.level=debug"}
}

// bytesPerBulkNode is the part of the memory limit for each node of the largest delete. The nodes then take about a third
// of the capacity.
const bytesPerBulkNode = 2 << 10

// busyStreamsLimit is the memory limit from which the large subtrees go into their team's two streams. NATS needs about
// 20 MB for each busy stream, and at the default limit it has room only for the shared one.
const busyStreamsLimit = 512 << 20

// setUp makes the nodes below the closed root that the clients need, and the teams.
func (w *whole) setUp(ctx context.Context, c *cluster) error {
	paths := []string{"/soak", sharedLockPath, sharedGuardedPath, survivorsPath}
	for i := range leaseClients {
		paths = append(paths, leasesPath(i))
	}
	for _, n := range c.nodes {
		paths = append(paths, guardedPath(n, false), guardedPath(n, true))
	}
	for _, path := range paths {
		if _, err := w.administer("create", "--acl", teams.OpenACL, path); err != nil {
			return err
		}
	}
	_, err := c.position(ctx) // its put makes etcd's root
	if err != nil {
		return err
	}
	w.teams, err = teams.SetUp(teams.Config{Servers: w.servers[:len(c.nodes)], TLS: w.tls.Load, Dir: c.cfg.Dir, Grove: w.administer,
		NATSLogin: w.natsLogin, CAFile: c.nodes[0].file("ca.pem"), Mirrors: c.cfg.Mirrors,
		BulkNodes: int(c.cfg.MemoryLimit / bytesPerBulkNode), BulkInStreams: c.cfg.MemoryLimit >= busyStreamsLimit, Report: &w.report})
	return err
}

// readLogs checks what the servers have logged of their comparisons, and that no process has crashed.
func (w *whole) readLogs() error {
	for _, n := range w.nodes {
		file, err := os.Open(n.LogFile())
		if errors.Is(err, os.ErrNotExist) {
			continue // the spare node has not run
		}
		if err != nil {
			return err
		}
		lines, crash := bufio.NewScanner(file), ""
		lines.Buffer(nil, 16<<20)
		for lines.Scan() {
			switch line := lines.Text(); {
			case strings.Contains(line, "all voting members have the same data"):
				w.report.Note(teams.Digests, true, "")
			case strings.Contains(line, "members have different data"), strings.Contains(line, replica.ErrStateDiffers.Error()):
				w.report.Note(teams.Digests, false, "%s: %s", n.ID, line)
			case strings.Contains(line, "panic: "), strings.Contains(line, "fatal error: "):
				crash = line
			}
		}
		w.report.Note(teams.Panics, crash == "", "%s: %s", n.ID, crash)
		if err := errors.Join(lines.Err(), file.Close()); err != nil {
			return err
		}
	}
	return nil
}

// extraPause returns how much longer the clients beside the teams wait between calls. With Config.Whole every write wakes
// three processes of each member, and five members must fit on two cores.
func (c *Config) extraPause() time.Duration {
	if !c.Whole {
		return 0
	}
	return time.Duration(c.Nodes) * 50 * time.Millisecond
}
