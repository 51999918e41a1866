package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/system/network"
	"github.com/grove-coordination/grove/cmd/internal/system/network/networktest"
)

// site is a cluster whose members know each other's client addresses, as after 'grove init'.
type site struct {
	*ensemble
	n1, n2, n3 *serverProcess
	all        string // the client addresses, beginning with n1
}

func newSite(t *testing.T) *site {
	e := newEnsembleWith(t, func(string) []string { return []string{superFlag, "--listen.http=off", "--data.min_free=80MiB"} })
	e.leader()
	for _, s := range e.servers {
		e.kill(s)
		s.flags = append(s.flags, "--cluster.clients="+s.zookeeper)
		e.start(s)
		e.leader()
	}
	c := &site{ensemble: e, n1: e.servers[0], n2: e.servers[1], n3: e.servers[2]}
	c.all = c.n1.zookeeper + "," + c.n2.zookeeper + "," + c.n3.zookeeper
	time.Sleep(20 * time.Second)
	c.expect(c.all, "--auth super:secret user add ann --password a", 0)
	c.expect(c.all, "--auth super:secret space add shop /shop --owner ann", 0)
	return c
}

// cutOff separates n1 from the other members. Clients still reach all members.
func (c *site) cutOff() {
	c.n1.network.drop(c.n2.peer, c.n3.peer)
	c.n2.network.drop(c.n1.peer)
	c.n3.network.drop(c.n1.peer)
	time.Sleep(20 * time.Second)
}

func (c *site) heal() {
	for _, s := range c.servers {
		s.network.drop()
	}
	time.Sleep(30 * time.Second)
}

// expect runs a command, and compares its status and its output. A pattern that begins with "!" must not match.
func (c *site) expect(servers, line string, want int, patterns ...string) string {
	c.t.Helper()
	args := strings.Fields(line)
	if servers != "" {
		args = append(args, "--server", servers)
	}
	out, errs, status := runGrove(c.t, args...)
	if status != want {
		c.t.Fatalf("%s: status %d, want %d:\n%s%s", line, status, want, out, errs)
	}
	for _, pattern := range patterns {
		pattern, absent := strings.CutPrefix(pattern, "!")
		if regexp.MustCompile("(?m)"+pattern).MatchString(out+errs) == absent {
			c.t.Errorf("%s: %q matches: %t\n%s%s", line, pattern, absent, out, errs)
		}
	}
	return out
}

const noFalseAlarm = `!no quorum|no leader|down`

// The first listed member is cut off. An ordinary account learns from every command that the majority serves.
func TestCommandsPreferAMemberThatServes(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		c := newSite(t)
		start := time.Now()
		c.expect(c.all, "status --user ann:a", 0, `^voters: +3 of 3 up`, `reported by n1`)
		if took := time.Since(start); took > 0 {
			t.Errorf("the status of a healthy cluster waits for %v", took)
		}

		c.cutOff()
		for _, servers := range []string{c.all, c.n2.zookeeper} {
			c.expect(servers, "status --user ann:a", 0, noFalseAlarm, `^leader: +n[23]$`, `^voters: +2 of 3 up`, `^n1 +voter +unreachable from n[23] `)
			c.expect(servers, "doctor --user ann:a", 3, noFalseAlarm, `n1 runs, but is unreachable from n[23]`, `it is cut off from the leader n[23]`)
			c.expect(servers, "member list --user ann:a", 0, noFalseAlarm, `^n1 .* unreachable from n[23]: `, `^n[23] .* leads$`)
		}
		c.expect(c.all, "status --json", 0, `"leader":"n[23]"`, `"id":"n1",[^}]*"unreachable_from":"n[23]"`)
		c.expect(c.all, "ready", 0, noFalseAlarm, `^member n1 is unreachable`)
		c.expect(c.all, "usage --user ann:a", 0)

		// With only its address, the commands find the others. They still fail, because that address serves no clients.
		c.expect(c.n1.zookeeper, "status --user ann:a", 4, noFalseAlarm, `^leader: +n[23]$`, `^problem +server +n1 does not serve`)
		c.expect(c.n1.zookeeper, "doctor --admin "+c.n1.admin, 4, noFalseAlarm, `!another server`)
		c.expect(c.n1.zookeeper, "member list", 0, noFalseAlarm, `^n[23] .* leads$`)
		c.expect(c.n1.zookeeper, "ready", 1, `!the cluster has no leader|is down`, `member n2 is unreachable`)
	})
}

func TestStatusWithBrokenLinks(t *testing.T) {
	t.Parallel()
	for name, story := range map[string]func(c *site){
		"n1 cannot call": func(c *site) { c.n1.network.drop(c.n2.peer, c.n3.peer) },
		"n1 cannot be called": func(c *site) {
			c.n2.network.drop(c.n1.peer)
			c.n3.network.drop(c.n1.peer)
		},
		"n1 and n3 are separated": func(c *site) {
			c.n1.network.drop(c.n3.peer)
			c.n3.network.drop(c.n1.peer)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, func(t *testing.T) {
				c := newSite(t)
				c.expect(c.all, "--auth super:secret member move-leader n2", 0)
				story(c)
				time.Sleep(20 * time.Second)
				c.expect(c.all, "status", 0, noFalseAlarm, `^leader: +n2$`, `^warning .*n1`)
			})
		})
	}
}

// The commands say "no quorum" only after they have asked all members, and name the addresses that are silent.
func TestStatusWhileMembersHang(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		c := newSite(t)
		hang := func(s *serverProcess) {
			c.kill(s)
			for _, address := range []string{s.zookeeper, s.peer, s.admin} {
				silent, err := network.Listen(networktest.Context(t), address)
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() { _ = silent.Close() })
			}
			time.Sleep(20 * time.Second)
		}
		hang(c.n1)
		c.expect(c.all, "status", 0, `^leader: +n[23]$`, `^n1 +voter +down `, `^no answer: +`+c.n1.zookeeper+`$`)
		c.expect(c.all, "--auth super:secret top --once", 0)
		c.expect(c.all, "--auth super:secret member upgrade", 0, `^feature level`)

		hang(c.n2)
		silent := "no answer from " + c.n1.zookeeper + ", " + c.n2.zookeeper
		for _, servers := range []string{c.all, c.n3.zookeeper} {
			c.expect(servers, "status", 4, `^problem +quorum +no quorum within reach: .*`+silent, `^n2 +voter +unreachable from n3 `)
			c.expect(servers, "member list", 0, "^"+silent)
		}
	})
}

// An operator rescues a member that is only cut off, and then follows the manual's way back.
func TestUndoingAMistakenRescue(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		c := newSite(t)
		rescue := func(s *serverProcess, flags string, want int, patterns ...string) {
			t.Helper()
			c.expect("", fmt.Sprintf("backup rescue --node.id %s --data.dir %s --cluster.members %s %s", s.id, filepath.Join(c.dir, s.id), c.members, flags),
				want, patterns...)
		}
		c.expect(c.n1.zookeeper, "create /early", 0)
		lastWrite := time.Now().UTC().Format(time.RFC3339)
		time.Sleep(time.Minute)
		c.expect(c.n1.zookeeper, "get /early", 0) // a session that only reads is no write
		c.cutOff()
		var acknowledged []string
		write := func() {
			for range 20 {
				acknowledged = append(acknowledged, fmt.Sprint("w", len(acknowledged)))
				c.expect(c.n2.zookeeper+","+c.n3.zookeeper, "create /early/"+acknowledged[len(acknowledged)-1], 0)
			}
		}
		write()

		c.kill(c.n1)
		rescue(c.n1, "--force", 0, "^the last write of n1 is from "+lastWrite) // a real partition would hide the other members
		c.startBehindPartition(c.n1, c.n2.peer, c.n3.peer)
		c.expect(c.n1.zookeeper, "create /mistake", 0)
		write()
		for _, servers := range []string{c.all, c.n2.zookeeper} {
			c.expect(servers, "status", 4, `two clusters serve clients`)
		}

		c.heal()
		c.expect(c.n2.zookeeper+","+c.all, "status", 0, `^leader: +n1$`, `n2 does not serve clients: the cluster is retired`)
		c.expect(c.n2.zookeeper, "status", 4, `^leader: +n1$`, `^problem +server +n2 does not serve clients: the cluster is retired`)

		c.kill(c.n2)
		c.kill(c.n3)
		c.expect("", "doctor --data "+filepath.Join(c.dir, c.n2.id), 3, `^warning +data .* is retired: .* only copy of later writes`)
		c.expect("", "backup verify "+filepath.Join(c.dir, c.n2.id), 0, `^retired .* only copy`)
		rescue(c.n2, "", 5, `belongs to a retired cluster`)
		rescue(c.n2, "--retired", 1, `another member is running: n1`)
		c.expect(c.n2.zookeeper+","+c.n1.zookeeper, "get /early/w0", 1, "does not exist")
		c.kill(c.n1)
		rescue(c.n2, "--retired", 0)
		c.start(c.n2)
		c.start(c.n3) // a forgotten member stays retired
		time.Sleep(20 * time.Second)
		c.expect(c.n3.zookeeper, "ready", 1, "retired")
		c.kill(c.n3)
		for _, s := range []*serverProcess{c.n1, c.n3} {
			if err := os.Rename(filepath.Join(c.dir, s.id), filepath.Join(c.dir, s.id+"-old")); err != nil {
				t.Fatal(err)
			}
			s.flags = append(s.flags, "--cluster.members="+s.id+"="+s.peer, "--cluster.join="+c.n2.peer)
			c.start(s)
			time.Sleep(20 * time.Second)
		}

		c.expect(c.n1.zookeeper, "create /late", 0)
		slices.Sort(acknowledged)
		for _, s := range c.servers {
			c.expect(s.zookeeper, "status", 0, `^leader: +n2$`, `^voters: +3 of 3 up`)
			c.expect(s.zookeeper, "ls /", 0, "late", "!mistake")
			if got := strings.Fields(c.expect(s.zookeeper, "ls /early", 0)); !slices.Equal(got, acknowledged) {
				t.Errorf("%s has %v, want %v", s.id, got, acknowledged)
			}
		}
		abandoned := filepath.Join(c.dir, "abandoned.grove")
		c.expect("", "backup save --data "+filepath.Join(c.dir, "n1-old")+" "+abandoned, 0)
		c.expect(c.all, "--auth super:secret backup restore --path /mistake "+abandoned, 0)
		c.expect(c.all, "get /mistake", 0)
	})
}

func (c *site) startBehindPartition(s *serverProcess, dropped ...string) {
	c.start(s)
	s.network.drop(dropped...)
	time.Sleep(20 * time.Second)
}
