package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/disk/disktest"
	"github.com/grove-coordination/grove/core/replica/simnet"
)

// TestScenarios plays the files in testdata/scenarios. Each is the life of one cluster, on virtual time and real timeouts. A
// directive does something, waits until the cluster is quiet, and prints the state of all running nodes:
//
//	cluster N                     start the nodes n1 to nN, which know each other
//	propose NODE RECORD...        propose records on a node
//	leader NODE                   transfer leadership to a node
//	kill | stop | start NODE...   end processes as kill -9 does, close nodes in order, start them with their data
//	wipe NODE                     delete the data of a node that does not run
//	cut NODE | heal               cut a node off from all others; end all cuts
//	fail-disk NODE                from now on the disk fails to sync
//	fix-disk NODE                 the disk works again, and has lost what it failed to sync; the node must not run
//	fill NODE N                   propose N records of a kilobyte
//	snapshot NODE                 write a snapshot and delete the log behind it
//	join NODE via NODE [observer] start a new node that asks a member to add it
//	add | promote | remove NODE via NODE     ask a member for a change of the members
//	vote NODE via NODE            give an observer a vote if it has the log by now
//	damage NODE                   change the data of a node in memory; it notices that when it applies the record check
//	outdate NODE                  from now on the node cannot read the record check, which a newer version has written
//	first NODE                    the index of the first entry in a node's log
//	restored NODE                 how often a node has restored a snapshot
//
// An error is printed before the state. go test ./core/replica -run Scenarios -rewrite writes the results of changed
// scenarios; read the difference.
func TestScenarios(t *testing.T) {
	t.Parallel()
	datadriven.Walk(t, "testdata/scenarios", func(t *testing.T, path string) {
		synctest.Test(t, func(t *testing.T) {
			s := &scenario{t: t}
			datadriven.RunTest(t, path, func(_ *testing.T, d *datadriven.TestData) string { return s.run(d) })
		})
	})
}

type scenario struct {
	*testNodes
	t *testing.T
}

func (s *scenario) run(d *datadriven.TestData) string {
	var args []string
	for _, a := range d.CmdArgs {
		args = append(args, a.Key)
	}
	if d.Cmd == "cluster" {
		var size int
		d.ScanArgs(s.t, "nodes", &size)
		s.testNodes = startNodes(s.t, size, func(c *Config) { c.TrailingLogs, c.Disk = 1, disktest.New() })
		return s.describe()
	}
	var out string
	if err := s.do(d.Cmd, args, &out); err != nil {
		out = "error: " + err.Error() + "\n"
	}
	if d.Cmd == "restored" || d.Cmd == "first" {
		return out
	}
	s.settle()
	return out + s.describe()
}

func (s *scenario) node(id string) *testNode {
	i := slices.IndexFunc(s.nodes, func(n *testNode) bool { return n.cfg.ID == id })
	if i < 0 {
		s.t.Fatalf("there is no node %q", id)
	}
	return s.nodes[i]
}

func (s *scenario) do(command string, args []string, out *string) error {
	if slices.Contains(args, "via") {
		return s.change(command, args)
	}
	for _, id := range args[:min(len(args), 1)] {
		switch n := s.node(id); command {
		case "propose":
			for _, r := range args[1:] {
				if err := n.log.Propose([]byte(r)); err != nil {
					return err
				}
			}
			return nil
		case "leader":
			s.makeLeader(n)
			return nil
		case "snapshot":
			return n.log.Snapshot()
		case "wipe":
			s.wipe(n)
			return nil
		case "cut":
			for _, other := range s.nodes {
				s.net.Cut(id, other.cfg.ID)
			}
			return nil
		case "fail-disk":
			n.cfg.Disk.(*disktest.Disk).Fail(disktest.Sync)
			return nil
		case "fix-disk":
			n.cfg.Disk.(*disktest.Disk).PowerCut(0)
			return nil
		case "fill":
			return s.fill(n, args[1])
		case "damage":
			read(n.testMachine, func() int { n.records[0], n.halt = "damaged", ErrStateDiffers; return 0 })
			return nil
		case "outdate":
			read(n.testMachine, func() int { n.halt = ErrNewerVersion; return 0 })
			return nil
		case "first":
			first, err := n.log.store.FirstIndex()
			*out = fmt.Sprintln(first)
			return err
		case "restored":
			*out = fmt.Sprintln(read(n.testMachine, func() int { return n.restored }))
			return nil
		}
	}
	if command == "heal" {
		s.net.Heal()
		return nil
	}
	return s.eachNode(command, args)
}

// fill waits for each record, so that each gets an entry.
func (s *scenario) fill(n *testNode, count string) error {
	many, err := strconv.Atoi(count)
	for i := 0; i < many && err == nil; i++ {
		err = n.log.Propose(fmt.Appendf(nil, "%01000d", i))
		time.Sleep(10 * time.Millisecond)
	}
	return err
}

func (s *scenario) eachNode(command string, ids []string) error {
	for _, id := range ids {
		switch n := s.node(id); command {
		case "kill":
			s.kill(n)
		case "stop":
			s.stop(n)
		case "start":
			if err := s.open(n); err != nil {
				return err
			}
		default:
			s.t.Fatalf("unknown directive %q", command)
		}
	}
	return nil
}

// change asks a member for a change. The time limit is virtual.
func (s *scenario) change(command string, args []string) error {
	ctx, cancel := context.WithTimeout(s.t.Context(), 20*time.Second)
	defer cancel()
	id, via := args[0], s.node(args[2])
	var err error
	switch command {
	case "join":
		n := s.add(id)
		n.cfg.Join, n.cfg.Observer = []string{simnet.Addr(via.cfg.ID)}, slices.Contains(args, "observer")
		err = s.open(n)
	case "add":
		_, err = via.log.AddObserver(ctx, cluster.Member{ID: id, Addr: simnet.Addr(id)}, 0)
	case "promote":
		_, err = via.log.Promote(ctx, id, 0)
	case "vote":
		_, err = via.log.GiveVote(ctx, cluster.Member{ID: id, Addr: simnet.Addr(id)}, via.log.Status().MembersIndex)
	case "remove":
		_, err = via.log.Remove(ctx, id, 0)
	default:
		err = errors.New("unknown directive " + command)
	}
	return err
}
